package serde

import "google.golang.org/protobuf/reflect/protoreflect"

// QuoteNumbers returns a JSON object with quotes around the numbers in fields that take a string and no number. It is
// for input without types, such as CSV. Anything else is returned as it is. message is as in Encode.
func (s *Schema) QuoteNumbers(text []byte, message string) []byte {
	v, err := parseJSON(string(text), false)
	if err != nil || !v.is(objectValue) {
		return text
	}
	for _, m := range v.members {
		if m.is(numberValue) && s.wantsString(message, m.key) {
			m.kind = stringValue
		}
	}
	return v.append(nil, false)
}

func (f *protoFile) wantsString(message, name string) bool {
	m, _ := f.messageNamed(message)
	if m == nil || m.fieldNamed(name) == nil {
		return false
	}
	field := m.fieldNamed(name)
	return field.kind == protoreflect.StringKind ||
		field.message != nil && field.message.descriptor.FullName() == "google.protobuf.StringValue"
}

func (s *jsonSchema) wantsString(_, name string) bool {
	property := referenced(s.root).Properties[name]
	if property == nil {
		return false
	}
	property = referenced(property)
	types, alternatives := typesOf(property), typeSet(0)
	for _, branches := range [][]*subschema{property.AnyOf, property.OneOf} {
		for _, branch := range branches {
			alternatives |= typesOf(referenced(branch))
		}
	}
	if alternatives != 0 {
		types &= alternatives
	}
	return types&(stringType|numberTypes) == stringType
}

func (t *avroType) wantsString(_, name string) (wants bool) {
	for _, f := range t.fields {
		if f.name != name {
			continue
		}
		for _, b := range append([]*avroType{f.typ}, f.typ.branches...) {
			if b.decimal || b.kind >= avroInt && b.kind <= avroDouble {
				return false
			}
			wants = wants || b.kind == avroString
		}
	}
	return wants
}
