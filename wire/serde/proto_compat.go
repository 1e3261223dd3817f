package serde

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// problems matches messages by name and fields by number, as Confluent's registry does.
func (f *protoFile) problems(writer language, c *comparison) {
	now, old := f.main, writer.(*protoFile).main
	if old.Package() != now.Package() {
		c.report("package", "PACKAGE_CHANGED: the writer has %q, the reader %q", old.Package(), now.Package())
		return
	}
	protoComparison{c, map[[2]protoreflect.FullName]bool{}}.messages(now.Messages(), old.Messages())
}

type protoComparison struct {
	*comparison
	seen map[[2]protoreflect.FullName]bool
}

func (c protoComparison) messages(readers, writers protoreflect.MessageDescriptors) {
	byName := make(map[protoreflect.Name]protoreflect.MessageDescriptor, readers.Len())
	for i := range readers.Len() {
		byName[readers.Get(i).Name()] = readers.Get(i)
	}
	for i := range writers.Len() {
		writer := writers.Get(i)
		switch reader := byName[writer.Name()]; {
		case writer.IsMapEntry(): // compared with its field
		case reader == nil:
			c.report(string(writer.FullName()), "MESSAGE_REMOVED: the reader lacks this message")
		default:
			c.message(reader, writer)
		}
	}
}

func fieldsByNumber(m protoreflect.MessageDescriptor) map[protoreflect.FieldNumber]protoreflect.FieldDescriptor {
	fields := make(map[protoreflect.FieldNumber]protoreflect.FieldDescriptor, m.Fields().Len())
	for i := range m.Fields().Len() {
		fields[m.Fields().Get(i).Number()] = m.Fields().Get(i)
	}
	return fields
}

func (c protoComparison) message(reader, writer protoreflect.MessageDescriptor) {
	pair := [2]protoreflect.FullName{reader.FullName(), writer.FullName()}
	if c.seen[pair] || !c.spend(1+reader.Fields().Len()+writer.Fields().Len()) {
		return
	}
	c.seen[pair] = true
	read, written := fieldsByNumber(reader), fieldsByNumber(writer)
	kept := map[protoreflect.OneofDescriptor]bool{} // the writer's oneofs that the reader has, under any name
	for number, old := range written {
		if o, now := oneofOf(old), read[number]; o != nil && !kept[o] {
			kept[o] = now != nil && oneofOf(now) != nil || reader.Oneofs().ByName(o.Name()) != nil
		}
	}
	for i := range writer.Fields().Len() {
		old := writer.Fields().Get(i)
		switch path, now := string(old.FullName()), read[old.Number()]; {
		case now != nil:
			c.field(now, old)
		case old.Cardinality() == protoreflect.Required:
			c.report(path, "REQUIRED_FIELD_REMOVED: the reader lacks this required field")
		case kept[oneofOf(old)]:
			c.report(path, "ONEOF_FIELD_REMOVED: the reader's oneof lacks this field")
		}
	}
	for i := range reader.Fields().Len() {
		now := reader.Fields().Get(i)
		old := written[now.Number()]
		if now.Cardinality() == protoreflect.Required && (old == nil || old.Cardinality() != protoreflect.Required) {
			c.report(string(now.FullName()), "REQUIRED_FIELD_ADDED: the writer may leave this field out")
		}
	}
	for i := range reader.Oneofs().Len() {
		c.oneof(reader.Oneofs().Get(i), writer, written)
	}
	c.messages(reader.Messages(), writer.Messages())
}

// oneofOf ignores the oneof that stands for an optional field of proto3.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// oneof rejects a oneof with fields that a writer can set together, because the reader would keep only one.
func (c protoComparison) oneof(
	reader protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor,
	written map[protoreflect.FieldNumber]protoreflect.FieldDescriptor,
) {
	origins, moved := map[protoreflect.Descriptor]bool{}, false
	for i := range reader.Fields().Len() {
		old := written[reader.Fields().Get(i).Number()]
		switch {
		case old == nil:
		case oneofOf(old) == nil:
			origins[old], moved = true, true
		default:
			origins[oneofOf(old)] = true
		}
	}
	path := string(reader.FullName())
	if moved && !reader.IsSynthetic() && writer.Oneofs().ByName(reader.Name()) != nil {
		c.report(path, "FIELD_MOVED_TO_EXISTING_ONEOF: the writer has a field of this oneof outside of it")
	} else if len(origins) > 1 {
		c.report(path, "MULTIPLE_FIELDS_MOVED_TO_ONEOF: the writer can set several fields of this oneof")
	}
}

func (c protoComparison) field(reader, writer protoreflect.FieldDescriptor) {
	path, group := string(writer.FullName()), wireGroup(writer.Kind())
	repeated := func(f protoreflect.FieldDescriptor) bool { return f.Cardinality() == protoreflect.Repeated }
	switch {
	case wireGroup(reader.Kind()) != group || reader.IsMap() != writer.IsMap():
		c.report(path, "FIELD_KIND_CHANGED: the writer has %s, the reader %s", describeField(writer), describeField(reader))
	case writer.IsMap():
		c.field(reader.MapKey(), writer.MapKey())
		c.field(reader.MapValue(), writer.MapValue())
	case writer.Message() != nil && localName(reader.Message()) != localName(writer.Message()):
		c.report(path, "FIELD_NAMED_TYPE_CHANGED: the writer has %s, the reader %s",
			describeField(writer), describeField(reader))
	case writer.Message() != nil:
		c.message(reader.Message(), writer.Message()) // it may be from a reference
	case repeated(reader) && !writer.HasOptionalKeyword() && writer.Syntax() == protoreflect.Proto3:
	case repeated(reader) != repeated(writer) && group != protoreflect.BytesKind:
		c.report(path, "FIELD_NUMERIC_LABEL_CHANGED: only one of the two is repeated")
	}
}

// localName leaves out the package, because a message may move to another one.
func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func describeField(f protoreflect.FieldDescriptor) string {
	if f.IsMap() {
		return "a map"
	} else if f.Message() != nil {
		return string(f.Message().FullName())
	}
	return f.Kind().String()
}

// wireGroup returns one kind for all that can read each other.
func wireGroup(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind,
		protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	}
	return kind
}
