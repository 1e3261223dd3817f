package serde

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// forms stores a schema as it was sent.
func (f *protoFile) forms(normalize bool) (string, []byte) {
	return f.text, canonicalDescriptor(f.descriptor(), normalize)
}

// canonicalDescriptor is the same for a .proto file and for the descriptor that a serializer sends. It changes file.
func canonicalDescriptor(file *descriptorpb.FileDescriptorProto, normalize bool) []byte {
	file.Name, file.SourceCodeInfo = nil, nil
	if file.GetSyntax() == "proto2" {
		file.Syntax = nil
	}
	dropDefaultJSONNames(file.Extension)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		dropDefaultJSONNames(m.Field)
		dropDefaultJSONNames(m.Extension)
		sortFields(m, normalize)
		if normalize { // the position of a map<> among nested messages is lost when Java prints the schema
			slices.SortStableFunc(m.NestedType, func(a, b *descriptorpb.DescriptorProto) int {
				return strings.Compare(entryName(a), entryName(b))
			})
		}
	})
	sortUninterpreted(file.ProtoReflect())
	if normalize && len(file.PublicDependency)+len(file.WeakDependency) == 0 { // those go by position
		slices.Sort(file.Dependency)
	}
	return marshalDescriptor(file)
}

// sortFields puts oneofs after the other fields, where Java prints them. With normalize, fields go by their numbers,
// and oneofs by their first fields.
func sortFields(m *descriptorpb.DescriptorProto, normalize bool) {
	rank := func(f *descriptorpb.FieldDescriptorProto) int32 {
		if normalize {
			return f.GetNumber()
		} else if f.OneofIndex == nil || f.GetProto3Optional() {
			return -1
		}
		return f.GetOneofIndex()
	}
	slices.SortStableFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Compare(rank(a), rank(b))
	})
	if !normalize {
		return
	}
	declared, moved := m.OneofDecl, map[int32]*int32{}
	m.OneofDecl = nil
	for _, f := range m.Field {
		if old := f.GetOneofIndex(); f.OneofIndex != nil {
			if moved[old] == nil {
				moved[old], m.OneofDecl = new(int32(len(m.OneofDecl))), append(m.OneofDecl, declared[old])
			}
			f.OneofIndex = moved[old]
		}
	}
}

// entryName is empty unless a message is the entry of a map.
func entryName(m *descriptorpb.DescriptorProto) string {
	if m.GetOptions().GetMapEntry() {
		return m.GetName()
	}
	return ""
}

// sortUninterpreted sorts the uninterpreted options, so that their order is irrelevant, as it is for interpreted
// options.
func sortUninterpreted(m protoreflect.Message) {
	if options, ok := m.Interface().(interface {
		GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	}); ok {
		name := func(o *descriptorpb.UninterpretedOption) (text string) {
			if len(o.Name) > 0 {
				text = o.Name[0].GetNamePart()
			}
			return text
		}
		slices.SortStableFunc(options.GetUninterpretedOption(), func(a, b *descriptorpb.UninterpretedOption) int {
			return strings.Compare(name(a), name(b))
		})
		return
	}
	eachChild(m, sortUninterpreted)
}

// descriptor returns a copy whose custom options are bytes, however they were written.
func (f *protoFile) descriptor() *descriptorpb.FileDescriptorProto {
	file := &descriptorpb.FileDescriptorProto{}
	_ = proto.Unmarshal(marshalDescriptor(protodesc.ToFileDescriptorProto(f.file)), file) // it was just marshaled
	return file
}

// served returns a descriptor in which each message has the index that it has in the stored form. A text does not
// count the entry of a map<>, so that goes after its siblings.
func (f *protoFile) served() *descriptorpb.FileDescriptorProto {
	file := f.descriptor()
	var visit func(scope protoreflect.FullName, messages []*descriptorpb.DescriptorProto)
	visit = func(scope protoreflect.FullName, messages []*descriptorpb.DescriptorProto) {
		nameOf := func(m *descriptorpb.DescriptorProto) protoreflect.FullName {
			return scope.Append(protoreflect.Name(m.GetName()))
		}
		moveLast(messages, func(m *descriptorpb.DescriptorProto) bool { return f.implicit[nameOf(m)] })
		for _, m := range messages {
			visit(nameOf(m), m.NestedType)
		}
	}
	visit(f.file.Package(), file.MessageType)
	return file
}

func marshalDescriptor(file *descriptorpb.FileDescriptorProto) []byte {
	raw, _ := proto.MarshalOptions{Deterministic: true, AllowPartial: true}.Marshal(file) // only required fields can fail
	return raw
}

func dropDefaultJSONNames(fields []*descriptorpb.FieldDescriptorProto) {
	for _, f := range fields {
		if f.GetJsonName() == defaultJSONName(f.GetName()) {
			f.JsonName = nil
		}
	}
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i := 1; i < len(words); i++ {
		if words[i] != "" {
			words[i] = strings.ToUpper(words[i][:1]) + words[i][1:]
		}
	}
	return strings.Join(words, "")
}

// print writes a .proto file. With keepIndexes it declares a map entry as an explicit message if it has sibling
// messages, so that the messages get the same indexes in the text as in the descriptor.
func (f *protoFile) print(keepIndexes bool) (text string, err error) {
	defer func() { // as in Parse
		if p := recover(); p != nil {
			err = fmt.Errorf("the descriptor cannot be printed: %v", p)
		}
	}()
	name := &descriptorpb.UninterpretedOption_NamePart{NamePart: new("map_entry"), IsExtension: new(false)}
	file, changed := f.descriptor(), false
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		if !keepIndexes || !slices.ContainsFunc(m.NestedType, func(n *descriptorpb.DescriptorProto) bool { return entryName(n) == "" }) {
			return
		}
		for _, n := range m.NestedType {
			if entryName(n) != "" { // the printer omits a message that it recognizes as a map entry
				n.Options.MapEntry, changed = nil, true
				n.Options.UninterpretedOption = append(n.Options.UninterpretedOption, &descriptorpb.UninterpretedOption{
					Name: []*descriptorpb.UninterpretedOption_NamePart{name}, IdentifierValue: new("true"),
				})
			}
		}
	})
	var printed protoreflect.FileDescriptor = f.file
	if changed {
		printed, err = protodesc.NewFile(file, linker.ResolverFromFile(f.file))
		if err != nil {
			return "", err
		}
	}
	return (&protoprint.Printer{Compact: true}).PrintProtoToString(printed)
}

// WithoutEntries returns the .proto file with map<> in place of its explicit map entries, or "" if it has none or is a
// descriptor. Java's serializer sends such entries as text, and does not count them if it asks for normalization. The
// serializers that send descriptors count in the same way with and without normalization.
func (s *Schema) WithoutEntries() (string, error) {
	f, ok := s.language.(*protoFile)
	if !ok || isDescriptor(f.text) || !f.declaresEntries(f.file.Messages()) {
		return "", nil
	}
	return f.print(false)
}

func (f *protoFile) declaresEntries(messages protoreflect.MessageDescriptors) bool {
	for i := range messages.Len() {
		if m := messages.Get(i); m.IsMapEntry() && !f.implicit[m.FullName()] || f.declaresEntries(m.Messages()) {
			return true
		}
	}
	return false
}

// NeedsFormatting reports whether a stored text differs from what Format returns.
func NeedsFormatting(schemaType, text string, serialized bool) bool {
	return schemaType == Protobuf && isDescriptor(text) != serialized
}

// Format returns a Protobuf schema as a .proto file without comments, or as a descriptor in base64.
func (s *Schema) Format(serialized bool) (string, error) {
	f := s.language.(*protoFile)
	if serialized {
		return base64.StdEncoding.EncodeToString(marshalDescriptor(f.served())), nil
	}
	return f.printed()
}
