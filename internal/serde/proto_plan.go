package serde

import (
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protoMessage is what the walker needs of a message, without the cost of reflection.
type protoMessage struct {
	descriptor protoreflect.MessageDescriptor
	fields     []protoField
	byNumber   map[protowire.Number]int32
	oneofs     int
	nested     []*protoMessage
	mapEntry   bool
	shape      protoShape
}

// protoShape is how a message is shown.
type protoShape uint8

const (
	asObject    protoShape = iota
	asOnlyField            // the value of the one field that is set: wrappers, Struct, ListValue and Value
	asTimestamp
	asDuration
	asDecimal
)

type protoField struct {
	key      string // the name as JSON
	number   protowire.Number
	kind     protoreflect.Kind
	wireType protowire.Type // of one value
	oneof    int            // -1 for none
	message  *protoMessage
	enum     map[int32]string // as JSON

	repeated, required bool
	optional           bool // it has presence, so it is left out unless it is set
}

// protoPlanner has the messages that are planned. They may be recursive.
type protoPlanner map[protoreflect.FullName]any

func (p protoPlanner) all(messages protoreflect.MessageDescriptors) (list []*protoMessage) {
	for i := range messages.Len() {
		list = append(list, p.message(messages.Get(i)))
	}
	return list
}

func (p protoPlanner) message(d protoreflect.MessageDescriptor) *protoMessage {
	if m, ok := p[d.FullName()].(*protoMessage); ok {
		return m
	}
	m := &protoMessage{
		descriptor: d, byNumber: map[protowire.Number]int32{}, oneofs: d.Oneofs().Len(), mapEntry: d.IsMapEntry(),
	}
	p[d.FullName()] = m
	for i := range d.Fields().Len() {
		m.fields = append(m.fields, p.field(d.Fields().Get(i)))
		m.byNumber[m.fields[i].number] = int32(i)
	}
	m.mapEntry = m.mapEntry && len(m.fields) == 2
	m.nested, m.shape = p.all(d.Messages()), shapeOf(m)
	return m
}

func (p protoPlanner) field(d protoreflect.FieldDescriptor) protoField {
	f := protoField{
		key: jsonKey(string(d.Name())), number: d.Number(), kind: d.Kind(), wireType: wireTypeOf(d.Kind()), oneof: -1,
		repeated: d.Cardinality() == protoreflect.Repeated, required: d.Cardinality() == protoreflect.Required,
		optional: d.HasPresence(),
	}
	if o := d.ContainingOneof(); o != nil {
		f.oneof = o.Index()
	}
	if d.Message() != nil {
		f.message = p.message(d.Message())
	}
	if d.Enum() != nil {
		f.enum = p.enum(d.Enum())
	}
	return f
}

func (p protoPlanner) enum(d protoreflect.EnumDescriptor) map[int32]string {
	if names, ok := p[d.FullName()].(map[int32]string); ok {
		return names
	}
	names := map[int32]string{}
	for i := d.Values().Len() - 1; i >= 0; i-- { // the first of several aliases wins
		v := d.Values().Get(i)
		names[int32(v.Number())] = string(appendString(nil, string(v.Name())))
	}
	if d.FullName() == "google.protobuf.NullValue" {
		names[0] = "null"
	}
	p[d.FullName()] = names
	return names
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch wireGroup(kind) {
	case protoreflect.Int64Kind, protoreflect.Sint64Kind:
		return protowire.VarintType
	case protoreflect.Fixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.BytesType
}

func shapeOf(m *protoMessage) protoShape {
	d := m.descriptor
	if d.FullName() == "confluent.type.Decimal" && len(m.fields) == 3 &&
		m.fields[0].kind == protoreflect.BytesKind && m.fields[2].kind == protoreflect.Int32Kind {
		return asDecimal
	}
	switch strings.TrimPrefix(d.ParentFile().Path(), wellKnownFiles) {
	case d.ParentFile().Path():
	case "timestamp.proto":
		return asTimestamp
	case "duration.proto":
		return asDuration
	case "wrappers.proto", "struct.proto":
		return asOnlyField
	}
	return asObject
}

// noEntry ends a chain of entries.
const noEntry = math.MinInt32
