package serde

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/chronik-stream/chronik/internal/schemaid"
)

// protoFile is a Protobuf schema.
type protoFile struct {
	text     string // .proto, or a FileDescriptorProto in base64
	file     linker.File
	messages []*protoMessage // at the top level
	printed  func() (string, error)
}

// rootFile is the name under which a schema is compiled, as in Confluent's registry.
const rootFile = "default"

func parseProto(src Source) (*protoFile, error) {
	texts := map[string]string{}
	for _, r := range src.References {
		if !strings.HasPrefix(r.Name, wellKnownFiles) {
			texts[r.Name] = r.Text
		}
	}
	texts[rootFile] = src.Text
	resolve := protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
		text, ok := texts[name]
		if !ok {
			if text, ok = builtinProto(name); !ok {
				return protocompile.SearchResult{}, fmt.Errorf("import %.200q is not listed under references", name)
			}
		}
		return readProto(name, text)
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolve), MaxParallelism: 1}
	files, err := compiler.Compile(context.Background(), rootFile)
	if err != nil {
		return nil, protoError(err)
	}
	f := &protoFile{text: src.Text, file: files[0]}
	if isDescriptor(src.Text) || strings.Contains(src.Text, "map_entry") { // the compiler validates only syntax trees
		if _, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(f.file), linker.ResolverFromFile(f.file)); err != nil {
			return nil, err
		}
	}
	f.messages, f.printed = protoPlanner{}.all(f.file.Messages()), sync.OnceValues(f.print)
	return f, nil
}

func protoError(err error) error {
	at, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		return err
	}
	position := at.GetPosition()
	if err = at.Unwrap(); position.Line > 0 {
		err = fmt.Errorf("line %d, column %d: %w", position.Line, position.Col, err)
	}
	if position.Filename != rootFile {
		err = fmt.Errorf("reference %.200q: %w", position.Filename, err)
	}
	return err
}

// isDescriptor reports whether a text is base64. Every .proto file has a semicolon or a brace.
func isDescriptor(text string) bool { return text != "" && !strings.ContainsAny(text, ";{ ") }

func readProto(name, text string) (protocompile.SearchResult, error) {
	if !isDescriptor(text) {
		return readProtoText(name, text)
	}
	file := &descriptorpb.FileDescriptorProto{}
	raw, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		err = proto.UnmarshalOptions{RecursionLimit: maxDepth}.Unmarshal(raw, file)
	}
	if err != nil {
		return protocompile.SearchResult{}, fmt.Errorf("neither a .proto file nor a descriptor in base64: %w", err)
	}
	file.Name = &name
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		for _, f := range m.Field { // Python leaves the default out, and the compiler takes that for an empty name
			f.JsonName = new(cmp.Or(f.GetJsonName(), defaultJSONName(f.GetName())))
		}
	})
	return protocompile.SearchResult{Proto: file}, nil
}

// readProtoText accepts messages with an explicit map_entry option, which older Java serializers send.
func readProtoText(name, text string) (protocompile.SearchResult, error) {
	if err := checkProtoDepth(text); err != nil {
		return protocompile.SearchResult{}, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return protocompile.SearchResult{}, err
	}
	result, err := parser.ResultFromAST(tree, true, reporter.NewHandler(reporter.NewReporter(
		func(err reporter.ErrorWithPos) error {
			if strings.Contains(err.Error(), "map_entry option should not be set explicitly") {
				return nil
			}
			return err
		}, nil)))
	if !errors.Is(err, reporter.ErrInvalidSource) { // which says that the only errors were those ignored above
		return protocompile.SearchResult{ParseResult: result}, err
	}
	file := result.FileDescriptorProto()
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		for i, o := range m.GetOptions().GetUninterpretedOption() {
			if len(o.Name) == 1 && o.Name[0].GetNamePart() == "map_entry" {
				m.Options.MapEntry = new(o.GetIdentifierValue() == "true")
				m.Options.UninterpretedOption = slices.Delete(m.Options.UninterpretedOption, i, i+1)
				return
			}
		}
	})
	return protocompile.SearchResult{Proto: file}, nil
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}

// checkProtoDepth counts brackets outside of strings and comments, before a recursive parser sees them.
func checkProtoDepth(text string) error {
	for at, depth := 0, 0; at < len(text); at++ {
		switch c := text[at]; c {
		case '/':
			at += max(commentBytes(text[at:])-1, 0)
		case '"', '\'':
			for at++; at < len(text) && text[at] != c && text[at] != '\n'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		case '{', '[', '<':
			if depth++; depth > maxDepth {
				return errorAt(text, at, "%w: nested deeper than %d levels", ErrTooLarge, maxDepth)
			}
		case '}', ']', '>':
			depth = max(depth-1, 0)
		}
	}
	return nil
}

var errMessageIndex = errors.New("the schema has no such message")

// message returns the message that the indexes of a frame select, and the payload after them.
func (f *protoFile) message(frame *schemaid.Frame) (m *protoMessage, payload []byte, err error) {
	w := walker{in: frame.Payload}
	if frame.InHeader {
		w.in = frame.Indexes
	}
	count, err := w.long()
	if frame.InHeader && len(frame.Indexes) == 0 {
		err = nil
	}
	if err != nil || count < 0 || count > maxDepth {
		return nil, nil, cmp.Or(err, errMessageIndex)
	}
	for among := f.messages; m == nil || count > 0; among, count = m.nested, count-1 {
		index := int64(0) // a count of 0 stands for the first message
		if count > 0 {
			if index, err = w.long(); err != nil {
				return nil, nil, err
			}
		}
		if m = pickMessage(among, index); m == nil {
			return nil, nil, errMessageIndex
		}
	}
	if frame.InHeader {
		return m, frame.Payload, nil
	}
	return m, w.in, nil
}

// pickMessage counts the entries of maps among nested messages, as Python does. An index that lands on one is from a
// client that does not count them.
func pickMessage(among []*protoMessage, index int64) *protoMessage {
	if index < 0 || index >= int64(len(among)) {
		return nil
	}
	if !among[index].mapEntry {
		return among[index]
	}
	for _, m := range among {
		if !m.mapEntry {
			if index--; index < 0 {
				return m
			}
		}
	}
	return nil
}

func (f *protoFile) recordName(frame *schemaid.Frame) string {
	m, _, err := f.message(frame)
	if err != nil {
		return ""
	}
	return string(m.descriptor.FullName())
}

// encode reads Protobuf's JSON mapping.
func (f *protoFile) encode(dst []byte, v *value, name string) ([]byte, error) {
	found := f.file.FindDescriptorByName(protoreflect.FullName(name))
	if found == nil {
		found = f.file.FindDescriptorByName(protoreflect.FullName(string(f.file.Package()) + "." + name))
	}
	if name == "" && len(f.messages) > 0 {
		found = f.messages[0].descriptor
	}
	descriptor, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, fmt.Errorf("%w: %q", errMessageIndex, name)
	}
	var indexes []int
	for d := found; d.Parent() != nil; d = d.Parent() {
		indexes = append(indexes, d.Index())
	}
	if slices.Equal(indexes, []int{0}) {
		indexes = nil
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, index := range slices.Backward(indexes) {
		dst = binary.AppendVarint(dst, int64(index))
	}
	message := dynamicpb.NewMessage(descriptor)
	reader := protojson.UnmarshalOptions{Resolver: linker.ResolverFromFile(f.file)}
	if err := reader.Unmarshal(v.append(nil, false), message); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, message)
}
