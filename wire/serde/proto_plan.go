package serde

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math"
	"strings"

	"github.com/bufbuild/protocompile/linker"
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
	implicit   bool // an entry that the text of the schema does not declare
	group      bool // the type of a group field
	required   int
	shape      protoShape
	known      map[string]*protoMessage // of an Any: the types that it can be expanded to
}

// protoShape is how a message is shown.
type protoShape uint8

const (
	asObject    protoShape = iota
	asOnlyField            // the value of the one field that is set: wrappers, Struct and ListValue
	asValue                // the same for google.protobuf.Value, unless JSON has no such value
	asTimestamp
	asDuration
	asDecimal
	asAny
	asFieldMask
)

type protoField struct {
	descriptor protoreflect.FieldDescriptor

	key      string // the name as JSON
	number   protowire.Number
	kind     protoreflect.Kind
	wireType protowire.Type // of one value
	oneof    int            // -1 for none
	message  *protoMessage
	enum     map[int32]string // as JSON

	repeated, required bool
	optional           bool // the field has presence, so it is omitted unless it is set
}

type protoPlanner struct {
	main       protoreflect.FileDescriptor
	messages   map[string]*protoMessage // the messages that have a plan; they may be recursive
	enums      map[protoreflect.FullName]map[int32]string
	extensions map[protoreflect.FullName][]protoreflect.FieldDescriptor // by the message that they extend
	implicit   nameSet
}

// planProto returns the top-level messages of main, which is one of files.
func planProto(main protoreflect.FileDescriptor, files linker.Files, implicit nameSet) []*protoMessage {
	p := protoPlanner{
		messages: map[string]*protoMessage{}, enums: map[protoreflect.FullName]map[int32]string{},
		extensions: map[protoreflect.FullName][]protoreflect.FieldDescriptor{}, implicit: implicit, main: main,
	}
	for _, file := range files {
		p.findExtensions(file.Extensions(), file.Messages())
	}
	top := p.all(main.Messages())
	if m := p.messages["google.protobuf.Any"]; m != nil {
		m.known = p.messages
		for _, file := range files {
			p.all(file.Messages())
		}
		for _, name := range []string{"duration", "empty", "field_mask", "struct", "timestamp", "wrappers"} {
			if standard, err := standardFiles.FindFileByPath(wellKnownFiles + name + ".proto"); err == nil {
				p.all(standard.Desc.Messages()) // packing a value needs no import
			}
		}
	}
	return top
}

func (p protoPlanner) findExtensions(own protoreflect.ExtensionDescriptors, messages protoreflect.MessageDescriptors) {
	for i := range own.Len() {
		extended := own.Get(i).ContainingMessage().FullName()
		p.extensions[extended] = append(p.extensions[extended], own.Get(i))
	}
	for i := range messages.Len() {
		p.findExtensions(messages.Get(i).Extensions(), messages.Get(i).Messages())
	}
}

func (p protoPlanner) all(messages protoreflect.MessageDescriptors) (list []*protoMessage) {
	for i := range messages.Len() {
		list = append(list, p.message(messages.Get(i)))
	}
	return list
}

func (p protoPlanner) message(d protoreflect.MessageDescriptor) *protoMessage {
	if m, ok := p.messages[string(d.FullName())]; ok {
		return m
	}
	m := &protoMessage{
		descriptor: d, byNumber: map[protowire.Number]int32{}, oneofs: d.Oneofs().Len(), mapEntry: d.IsMapEntry(),
		implicit: p.implicit[d.FullName()],
	}
	p.messages[string(d.FullName())] = m
	for i := range d.Fields().Len() {
		m.fields = append(m.fields, p.field(d.Fields().Get(i)))
	}
	for _, extension := range p.extensions[d.FullName()] {
		m.fields = append(m.fields, p.field(extension))
	}
	for i, f := range m.fields {
		m.byNumber[f.number] = int32(i)
		if f.required {
			m.required++
		}
		if f.kind == protoreflect.GroupKind && f.descriptor.Syntax() == protoreflect.Proto2 {
			f.message.group = true
		}
	}
	m.mapEntry = m.mapEntry && len(m.fields) == 2
	m.nested, m.shape = p.all(d.Messages()), shapeOf(m, p.main)
	return m
}

func (p protoPlanner) field(d protoreflect.FieldDescriptor) protoField {
	f := protoField{
		key: jsonKey(string(d.Name())), number: d.Number(), kind: d.Kind(), wireType: wireTypeOf(d.Kind()), oneof: -1,
		repeated: d.Cardinality() == protoreflect.Repeated, required: d.Cardinality() == protoreflect.Required,
		optional: d.HasPresence(), descriptor: d,
	}
	if d.IsExtension() {
		f.key, f.optional = jsonKey(extensionKey(d)), true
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

// extensionKey returns the name of an extension in Protobuf's JSON mapping.
func extensionKey(d protoreflect.FieldDescriptor) string { return "[" + string(d.FullName()) + "]" }

func (p protoPlanner) enum(d protoreflect.EnumDescriptor) map[int32]string {
	if names, ok := p.enums[d.FullName()]; ok {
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
	p.enums[d.FullName()] = names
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

// wellKnownShapes has the shapes of the messages in the files under google/protobuf.
var wellKnownShapes = map[string]protoShape{
	"any.proto": asAny, "field_mask.proto": asFieldMask, "timestamp.proto": asTimestamp, "duration.proto": asDuration,
	"wrappers.proto": asOnlyField, "struct.proto": asOnlyField,
}

func shapeOf(m *protoMessage, main protoreflect.FileDescriptor) protoShape {
	d := m.descriptor
	if d.FullName() == "confluent.type.Decimal" && len(m.fields) == 3 &&
		m.fields[0].kind == protoreflect.BytesKind && m.fields[2].kind == protoreflect.Int32Kind {
		return asDecimal
	}
	file, standard := strings.CutPrefix(d.ParentFile().Path(), wellKnownFiles)
	if !standard && d.ParentFile().Path() == main.Path() {
		file = standardFileOf(m)
	} else if !standard {
		return asObject
	}
	if file == "struct.proto" && d.FullName() == valueType {
		return asValue
	}
	return wellKnownShapes[file]
}

const valueType = "google.protobuf.Value"

// standardFileOf returns the file under google/protobuf that declares the same message, or "". If the type of a record
// is itself well-known, a serializer registers a copy of that file as the schema.
func standardFileOf(m *protoMessage) string {
	if m.descriptor.FullName().Parent() != "google.protobuf" {
		return ""
	}
	for file := range wellKnownShapes {
		standard, _ := standardFiles.FindFileByPath(wellKnownFiles + file) // the compiler has them all
		d := standard.Desc.Messages().ByName(m.descriptor.Name())
		same := d != nil && d.Fields().Len() == len(m.fields)
		for i := 0; same && i < len(m.fields); i++ {
			same = signatureOf(m.fields[i].descriptor) == signatureOf(d.Fields().Get(i))
		}
		if same {
			return file
		}
	}
	return ""
}

func signatureOf(d protoreflect.FieldDescriptor) string {
	var typeName protoreflect.FullName
	if d.Message() != nil {
		typeName = d.Message().FullName()
	} else if d.Enum() != nil {
		typeName = d.Enum().FullName()
	}
	return fmt.Sprintln(d.Name(), d.Number(), d.Kind(), d.Cardinality(), typeName, d.IsMap(), d.HasPresence(), d.ContainingOneof() != nil)
}

// Revised reports whether release 0.3 may have decoded the records of a schema to other JSON, so that its indexes of
// them must be rebuilt. That release showed the fields of a well-known type that the schema itself declares.
func Revised(schemaType, text string) bool {
	if schemaType != Protobuf {
		return false
	}
	const enough = 400 // a descriptor starts with its file name and its package
	if start := text[:min(len(text), enough)]; isDescriptor(start) {
		raw, _ := base64.StdEncoding.DecodeString(start)
		if bytes.Contains(raw, []byte("\x12\x0fgoogle.protobuf")) {
			return true
		}
	}
	return strings.Contains(text, "google.protobuf;")
}

// noEntry ends a chain of entries.
const noEntry = math.MinInt32
