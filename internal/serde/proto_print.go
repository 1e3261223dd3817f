package serde

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/jhump/protoreflect/v2/protoprint"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

// forms stores a schema as it was sent. Its descriptor identifies it, so a .proto file and the descriptor that a
// serializer sends for it are one schema.
func (f *protoFile) forms(normalize bool) (string, []byte) {
	file := f.descriptor()
	file.Name, file.SourceCodeInfo = nil, nil
	if file.GetSyntax() == "proto2" {
		file.Syntax = nil
	}
	dropDefaultJSONNames(file.Extension)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		dropDefaultJSONNames(m.Field)
		if dropDefaultJSONNames(m.Extension); normalize {
			slices.SortFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int {
				return cmp.Compare(a.GetNumber(), b.GetNumber())
			})
		}
	})
	if normalize && len(file.PublicDependency)+len(file.WeakDependency) == 0 { // those go by position
		slices.Sort(file.Dependency)
	}
	return f.text, marshalDescriptor(file)
}

// descriptor returns a copy whose custom options are bytes, however they were written.
func (f *protoFile) descriptor() *descriptorpb.FileDescriptorProto {
	file := &descriptorpb.FileDescriptorProto{}
	_ = proto.Unmarshal(marshalDescriptor(protodesc.ToFileDescriptorProto(f.file)), file) // it was just marshaled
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

func (f *protoFile) print() (text string, err error) {
	defer func() { // as in Parse
		if p := recover(); p != nil {
			err = fmt.Errorf("the descriptor cannot be printed: %v", p)
		}
	}()
	return (&protoprint.Printer{Compact: true}).PrintProtoToString(f.file)
}

// NeedsFormatting reports whether a stored text differs from what Format returns.
func NeedsFormatting(schemaType, text string, serialized bool) bool {
	return schemaType == Protobuf && isDescriptor(text) != serialized
}

// Format returns a Protobuf schema as a .proto file without comments, or as a descriptor in base64.
func (s *Schema) Format(serialized bool) (string, error) {
	f := s.language.(*protoFile)
	if serialized {
		return base64.StdEncoding.EncodeToString(marshalDescriptor(f.descriptor())), nil
	}
	return f.printed()
}
