package serde

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// encode reads Protobuf's JSON mapping, and also what the walker writes where that differs: decimals as numbers, and
// the fields of an Any, a Timestamp, a Duration or a FieldMask. It leaves unusual scalars to protojson.
func (f *protoFile) encode(dst []byte, v *value, name string) ([]byte, error) {
	m, indexes := f.messageNamed(name)
	own, content := f.unwrap(v)
	if typed := v.get("@type"); own == nil && typed != nil && m != nil && m.shape == asObject {
		own, _ = f.messageNamed(cmp.Or(typed.text[strings.LastIndexByte(typed.text, '/')+1:], "@type"))
		content = withoutType(v)
		if own == nil {
			return nil, fmt.Errorf("%w: %q", errMessageIndex, typed.text)
		}
	}
	if own != nil && name != "" && m != own {
		return nil, fmt.Errorf("its @type is %s, not %s", own.descriptor.FullName(), name)
	} else if own != nil {
		name, v = string(own.descriptor.FullName()), content
		m, indexes = f.messageNamed(name)
	}
	if m == nil {
		return nil, fmt.Errorf("%w: %q", errMessageIndex, name)
	}
	if name == "" && m.shape == asObject && !m.hasFieldsOf(v) { // the decoder omits @type if only one message has them
		if other := rivalOf(m, f.messages, v); other != nil && rivalOf(other, f.messages, v) != nil {
			return nil, fmt.Errorf(`its fields fit several messages; name one, as in "@type":%q`, other.descriptor.FullName())
		} else if other != nil {
			m, indexes = f.messageNamed(string(other.descriptor.FullName()))
		}
	}
	payload, err := f.marshal(m, v)
	return append(appendIndexes(dst, indexes), payload...), err
}

// unwrap returns the message of this file whose full name is the "@type" of an object, and its content, or nil. A type
// with a JSON form of its own has that in "value", as in an Any.
func (f *protoFile) unwrap(v *value) (*protoMessage, *value) {
	m, _ := findMessage(f.messages, v.get("@type").string())
	content := v.get("value")
	switch {
	case m != nil && m.shape == asObject:
		return m, withoutType(v)
	case m == nil || content == nil || len(v.members) != 2 || m.shape == asDecimal && content.is(stringValue):
		return nil, nil // a Decimal has a field of that name
	}
	return m, content
}

func withoutType(v *value) *value {
	members := slices.DeleteFunc(slices.Clone(v.members), func(m *value) bool { return m.key == "@type" })
	return &value{kind: objectValue, members: members}
}

func (m *protoMessage) hasFieldsOf(v *value) bool {
	return v.is(objectValue) && !slices.ContainsFunc(v.members, func(member *value) bool { return m.fieldNamed(member.key) == nil })
}

// rivalOf returns a message other than m that has all the fields of an object, or nil.
func rivalOf(m *protoMessage, among []*protoMessage, v *value) *protoMessage {
	for _, other := range among {
		if other != m && !other.mapEntry && other.hasFieldsOf(v) {
			return other
		} else if nested := rivalOf(m, other.nested, v); nested != nil {
			return nested
		}
	}
	return nil
}

// messageNamed is findMessage for a name with or without the package. An empty one stands for the first message.
func (f *protoFile) messageNamed(name string) (*protoMessage, []int64) {
	if name == "" && len(f.messages) > 0 {
		name = string(f.messages[0].descriptor.FullName())
	}
	if m, indexes := findMessage(f.messages, name); m != nil {
		return m, indexes
	}
	return findMessage(f.messages, string(f.main.Package())+"."+name)
}

// protoEncoder encodes one message.
type protoEncoder struct {
	*protoFile
	irregular bool // the bytes so far may not be those that Protobuf's library writes, or may lack a required field
}

// marshal returns the fields in their usual order, so that equal keys have equal bytes.
func (f *protoFile) marshal(m *protoMessage, v *value) ([]byte, error) {
	e := &protoEncoder{protoFile: f}
	raw, err := e.encodeMessage(m, v)
	if err != nil || !e.irregular {
		return raw, err
	}
	message := dynamicpb.NewMessage(m.descriptor)
	if err := (proto.UnmarshalOptions{Resolver: f.resolver}).Unmarshal(raw, message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(message)
}

// specialJSON matches the messages that protojson recognizes by their names, in whichever file they are defined.
var specialJSON = regexp.MustCompile(`^google\.protobuf\.(Any|Duration|FieldMask|Struct|Timestamp|(List|Bool|Bytes|Double|Float|String|U?Int(32|64))?Value)$`)

func (f *protoEncoder) encodeMessage(m *protoMessage, v *value) ([]byte, error) {
	f.irregular = f.irregular || m.required > 0
	switch {
	case m.shape == asDecimal && v.is(numberValue):
		f.irregular = true
		return encodeProtoDecimal(m, v.text), nil
	case m.shape == asValue:
		return f.encodeValue(m, v)
	case m.shape == asOnlyField && m.fields[0].message != nil: // Struct and ListValue
		return f.encodeField(&m.fields[0], v)
	case m.shape == asOnlyField || !v.is(objectValue):
		return f.encodeStandard(m, v)
	case m.shape == asAny && v.get("@type") != nil:
		return f.encodeAny(m, v)
	case m.shape != asObject && m.shape != asDecimal:
		return f.encodeWellKnownFields(m, v)
	case strings.HasPrefix(string(m.descriptor.FullName()), "google.") && specialJSON.MatchString(string(m.descriptor.FullName())):
		// the walker has written it as an ordinary message
		return nil, fmt.Errorf("%s cannot be encoded from its fields, because the schema has its own definition of it; "+
			"copy such records without decoding them", m.descriptor.FullName())
	}
	return f.encodeObject(m, v)
}

func (f *protoEncoder) encodeObject(m *protoMessage, v *value) (dst []byte, _ error) {
	type setField struct {
		*protoField
		value *value
	}
	set, taken := make([]setField, 0, len(v.members)), make([]bool, len(m.fields)+m.descriptor.Oneofs().Len())
	for _, member := range v.members {
		at := m.fieldIndex(member.key)
		if at < 0 {
			return nil, fmt.Errorf("%s has no field %.100q", m.descriptor.FullName(), member.key)
		}
		field := &m.fields[at]
		absent := member.is(nullValue) && (field.repeated || !field.takesNull())
		var slot protoreflect.Descriptor = field.descriptor
		if o := field.descriptor.ContainingOneof(); o != nil && !absent {
			slot, at = o, len(m.fields)+o.Index()
		}
		if taken[at] {
			return nil, fmt.Errorf("%s is set twice", slot.FullName())
		}
		taken[at] = true
		if !absent {
			set = append(set, setField{field, member})
		}
	}
	f.irregular = f.irregular || m.mapEntry && len(set) != 2
	slices.SortFunc(set, func(a, b setField) int { return cmp.Compare(a.order(), b.order()) })
	for _, field := range set {
		f.irregular = f.irregular || field.descriptor.IsExtension()
		if field.message != nil {
			raw, err := f.encodeField(field.protoField, field.value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", field.value.key, err)
			}
			dst = append(dst, raw...)
		} else if longer, ok := field.appendPlain(dst, field.value, m.mapEntry); ok {
			dst = longer
		} else {
			raw, err := f.encodeStandard(m, &value{kind: objectValue, members: []*value{field.value}})
			if err != nil {
				return nil, err
			}
			dst, f.irregular = append(dst, raw...), f.irregular || m.mapEntry
		}
	}
	return dst, nil
}

// encodeValue is the reverse of walker.value.
func (f *protoEncoder) encodeValue(m *protoMessage, v *value) ([]byte, error) {
	switch {
	case v.is(arrayValue):
		return f.encodeField(m.fieldNamed("list_value"), v)
	case !v.is(objectValue):
		return f.encodeStandard(m, v)
	case len(v.members) == 0 || v.members[0].key != "@type" || v.members[0].string() != valueType:
		return f.encodeField(m.fieldNamed("struct_value"), v)
	case len(v.members) > 2:
		return nil, errors.New("a Value has only one of its fields")
	}
	return f.encodeWellKnownFields(m, withoutType(v))
}

// bitsOf returns the bits of a double, with the NaN that Java and Python write.
func bitsOf(x float64) uint64 {
	if math.IsNaN(x) {
		return 0x7ff8 << 48
	}
	return math.Float64bits(x)
}

// takesNull reports whether null is a value of the field, and not its absence.
func (f *protoField) takesNull() bool {
	return f.enum[0] == "null" || f.message != nil && f.message.descriptor.FullName() == valueType
}

func (m *protoMessage) fieldNamed(name string) *protoField {
	if at := m.fieldIndex(name); at >= 0 {
		return &m.fields[at]
	}
	return nil
}

// fieldIndex returns the index of a field in m.fields, or -1.
func (m *protoMessage) fieldIndex(name string) int {
	fields := m.descriptor.Fields()
	d := fields.ByName(protoreflect.Name(name))
	if d == nil {
		d = fields.ByJSONName(name)
	}
	if d != nil {
		return d.Index()
	}
	for i := fields.Len(); i < len(m.fields); i++ {
		if extensionKey(m.fields[i].descriptor) == name {
			return i
		}
	}
	return -1
}

func (f *protoEncoder) encodeStandard(m *protoMessage, v *value) ([]byte, error) {
	message := dynamicpb.NewMessage(m.descriptor)
	reader := protojson.UnmarshalOptions{Resolver: f.resolver, AllowPartial: true}
	if err := reader.Unmarshal(v.append(nil, false), message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(message)
}

// encodeField encodes a field whose type is a message or a map.
func (f *protoEncoder) encodeField(field *protoField, v *value) (dst []byte, _ error) {
	elements := v.members
	switch {
	case field.message.mapEntry && v.is(objectValue):
		elements = f.inKeyOrder(field, elements)
	case !field.repeated:
		elements = []*value{v}
	case field.message.mapEntry:
		return nil, errors.New("expected an object")
	case !v.is(arrayValue):
		return nil, errors.New("expected an array")
	}
	for _, element := range elements {
		if field.message.mapEntry {
			key, content := &value{kind: stringValue, key: "key", text: element.key}, *element
			if field.message.fields[0].kind == protoreflect.BoolKind && (key.text == "true" || key.text == "false") {
				key.kind = boolValue
			}
			content.key = "value"
			element = &value{kind: objectValue, members: []*value{key, &content}}
		}
		raw, err := f.encodeMessage(field.message, element)
		if err != nil {
			return nil, err
		}
		dst = protowire.AppendTag(dst, field.number, field.wireType)
		if field.wireType == protowire.StartGroupType {
			dst = protowire.AppendGroup(dst, field.number, raw)
		} else {
			dst = protowire.AppendBytes(dst, raw)
		}
	}
	return dst, nil
}

// inKeyOrder sorts the entries of a map.
func (f *protoEncoder) inKeyOrder(field *protoField, entries []*value) []*value {
	if field.message.fields[0].kind != protoreflect.StringKind {
		f.irregular = true
		return entries
	}
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, func(a, b *value) int { return strings.Compare(a.key, b.key) })
	for i, entry := range entries {
		f.irregular = f.irregular || i > 0 && entries[i-1].key == entry.key
	}
	return entries
}

func (f *protoEncoder) encodeAny(m *protoMessage, v *value) ([]byte, error) {
	f.irregular = true
	url := v.get("@type").string()
	packed := m.packedType([]byte(url))
	if packed == nil {
		return nil, fmt.Errorf("the schema and its references lack the type %.200q; give type_url, and value in base64", url)
	}
	content := withoutType(v)
	wrapped := packed.shape != asObject || packed.descriptor.FullName() == "google.protobuf.Empty"
	if inner := content.get("value"); wrapped && inner != nil && len(content.members) == 1 &&
		(packed.shape != asDecimal || !inner.is(stringValue)) { // a Decimal has a field of that name
		content = inner
	}
	raw, err := f.marshal(packed, content)
	return appendBytesField(appendBytesField(nil, 1, []byte(url)), 2, raw), err
}

func appendBytesField(dst []byte, number protowire.Number, b []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), b)
}

// encodeWellKnownFields encodes a message for which protojson accepts only its special form.
func (f *protoEncoder) encodeWellKnownFields(m *protoMessage, v *value) (dst []byte, _ error) {
	f.irregular = true
	for _, member := range v.members {
		field, elements := m.fieldNamed(member.key), []*value{member}
		if field == nil {
			return nil, fmt.Errorf("%s has no field %.100q", m.descriptor.FullName(), member.key)
		} else if field.repeated && member.is(arrayValue) {
			elements = member.members
		}
		for _, element := range elements {
			n, notInteger := strconv.ParseInt(element.text, 10, 64)
			raw, notBase64 := base64.StdEncoding.DecodeString(element.text)
			x, notNumber := strconv.ParseFloat(element.text, 64)
			switch {
			case field.message != nil:
				raw, err := f.encodeField(field, element)
				if err != nil {
					return nil, err
				}
				dst = append(dst, raw...)
			case field.kind == protoreflect.DoubleKind && notNumber == nil:
				dst = protowire.AppendFixed64(protowire.AppendTag(dst, field.number, field.wireType), bitsOf(x))
			case field.wireType == protowire.VarintType && notInteger == nil:
				dst = protowire.AppendVarint(protowire.AppendTag(dst, field.number, field.wireType), uint64(n))
			case field.kind == protoreflect.StringKind && element.is(stringValue):
				dst = appendBytesField(dst, field.number, []byte(element.text))
			case field.kind == protoreflect.BytesKind && element.is(stringValue) && notBase64 == nil:
				dst = appendBytesField(dst, field.number, raw)
			default:
				return nil, fmt.Errorf("%s: invalid value for %s", member.key, field.kind)
			}
		}
	}
	return dst, nil
}

// encodeProtoDecimal encodes a JSON number as a confluent.type.Decimal, with the scale that it is written with.
func encodeProtoDecimal(m *protoMessage, number string) []byte {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	power, _ := strconv.Atoi(exponent) // 0 if there is none
	n, _ := new(big.Int).SetString(whole+fraction, 10)
	size := n.BitLen()/8 + 1
	if n.Sign() < 0 { // two's complement
		size = new(big.Int).Not(n).BitLen()/8 + 1
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	dst := appendBytesField(nil, m.fields[0].number, n.FillBytes(make([]byte, size)))
	dst = protowire.AppendTag(dst, m.fields[2].number, protowire.VarintType)
	return protowire.AppendVarint(dst, uint64(len(fraction)-power))
}
