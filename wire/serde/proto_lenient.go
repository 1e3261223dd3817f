package serde

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry parses a .proto file with Wire and links it with protobuf-java. Both accept more than protoc, so
// this file has what an imported schema may break. None of it changes how a record is decoded.

// toleratedMistakes are phrases of the compiler's errors.
var toleratedMistakes = []string{
	"first value", "same numeric value", "allow_alias", "reserved", "ranges overlap", "overlaps", "JSON name",
	"camel-case name", "has no label", "was already imported", "default values are not allowed", "packed",
	"closed enum", "non-zero first value", "cannot be defined more than once",
}

func isDefault(o *descriptorpb.UninterpretedOption) bool {
	return len(o.Name) == 1 && o.Name[0].GetNamePart() == "default" && !o.Name[0].GetIsExtension()
}

// expandOptionLists rewrites an option whose value is a list, which only Wire reads, as one option for each element.
func expandOptionLists(text string) (string, error) {
	var out strings.Builder
	var again string // what stands between two elements
	copied, start, depth := 0, 0, 0
	replace := func(at int, with string) {
		out.WriteString(text[copied:at] + with)
		copied = at + 1
	}
	separator, equals, last := ";", 0, byte(0)
	for at, c := range protoSymbols(text) {
		switch {
		case depth == 0 && c == '[' && last == '=':
			depth, again = 1, separator+text[start:equals+1]
			replace(at, " ")
		case depth == 0 && c == '=':
			equals = at
		case depth == 0 && (c == '[' || c == ','):
			start, separator = at+1, ","
		case depth == 0 && (c == ';' || c == '{' || c == '}'):
			start, separator = at+1, ";"
		case depth == 0:
		case depth == 1 && c == ',' && !strings.HasPrefix(strings.TrimSpace(text[at+1:]), "]"):
			replace(at, again)
		case depth == 1 && c == ']' && last == '[':
			depth = 0
			replace(at, "{}")
		case depth == 1 && c == ']':
			depth = 0
			replace(at, " ")
		case depth == 1 && c == ',':
			replace(at, " ")
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
		if out.Len() > 2*MaxTextBytes {
			return "", fmt.Errorf("%w: the lists in its options are too long", ErrTooLarge)
		}
		last = c
	}
	return out.String() + text[copied:], nil
}

// hideEnumValues renames the values that two enums of one scope share, and returns a function that restores them. Java
// scopes a value by its enum.
func hideEnumValues(file *descriptorpb.FileDescriptorProto) (restore func()) {
	names := map[*descriptorpb.EnumValueDescriptorProto]*string{}
	hide := func(enums []*descriptorpb.EnumDescriptorProto, messages []*descriptorpb.DescriptorProto,
		fields []*descriptorpb.FieldDescriptorProto,
	) {
		taken := map[string]bool{}
		for _, m := range messages {
			taken[m.GetName()] = true
		}
		for _, f := range fields {
			taken[f.GetName()] = true
		}
		for _, e := range enums {
			taken[e.GetName()] = true
		}
		for _, e := range enums {
			for _, v := range e.Value {
				if taken[v.GetName()] {
					names[v] = v.Name
					v.Name = new(fmt.Sprintf("%s__%d", v.GetName(), len(names)))
				}
				taken[v.GetName()] = true
			}
		}
	}
	hide(file.EnumType, file.MessageType, nil)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) { hide(m.EnumType, m.NestedType, m.Field) })
	return func() {
		for v, name := range names {
			v.Name = name
		}
	}
}

// checkEntries rejects a message with the option map_entry that the walker cannot write as a member of an object.
func checkEntries(messages protoreflect.MessageDescriptors) error {
	for i := range messages.Len() {
		m := messages.Get(i)
		fields := m.Fields()
		valid := fields.Len() == 2 && m.Oneofs().Len() == 0
		for j := 0; valid && j < 2; j++ {
			valid = int(fields.Get(j).Number()) == j+1 && fields.Get(j).Cardinality() == protoreflect.Optional
		}
		if valid {
			switch fields.Get(0).Kind() {
			case protoreflect.FloatKind, protoreflect.DoubleKind, protoreflect.BytesKind, protoreflect.EnumKind,
				protoreflect.MessageKind, protoreflect.GroupKind:
				valid = false
			}
		}
		if m.IsMapEntry() && !valid {
			return fmt.Errorf("%s is not a valid map entry", m.FullName())
		}
		for j := range fields.Len() {
			if f := fields.Get(j); f.Message() != nil && f.Message().IsMapEntry() && f.Cardinality() != protoreflect.Repeated {
				return fmt.Errorf("%s has the type of a map entry, but is not repeated", f.FullName())
			}
		}
		if err := checkEntries(m.Messages()); err != nil {
			return err
		}
	}
	return nil
}
