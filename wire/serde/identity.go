package serde

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Identity returns bytes that stay the same when a client parses the schema and prints it again. They cover what an
// Avro schema references. With normalize, the order of properties, imports and Protobuf fields does not matter either.
// Two Protobuf schemas never have the same identity if only one counts the entry of a map before a nested message.
func (s *Schema) Identity(normalize bool) []byte {
	switch l := s.language.(type) {
	case *protoFile:
		return l.identity(normalize)
	case *jsonSchema:
		return respelled(l.document, false).append(nil, normalize)
	}
	text := s.Resolved(normalize)
	v, err := parseJSON(text)
	if err != nil { // inlined references nest too deeply
		return []byte(text)
	}
	return respelled(v, true).append(nil, normalize)
}

// respelled returns a copy with one spelling for each number, and with one member for each key. Clients keep a number
// that is not written as an integer in a double. With avro, it also applies what Avro's Java library does to a schema.
func respelled(v *value, avro bool) *value {
	out := &value{kind: v.kind, key: v.key, text: v.text}
	if v.kind == numberValue {
		if f, err := strconv.ParseFloat(v.text, 64); err == nil && strings.ContainsAny(v.text, ".eE") || v.text == "-0" {
			out.text = spellingOf(f)
		}
	}
	positions := map[string]int{}
	for _, m := range v.members {
		member := respelled(m, avro && m.key != "default") // a default is data, whatever its keys are
		if at, again := positions[m.key]; again && v.kind == objectValue {
			out.members[at] = member
			continue
		}
		positions[m.key] = len(out.members)
		out.members = append(out.members, member)
	}
	if !avro {
		return out
	}
	if v.key == "aliases" { // they are a set
		seen := map[string]bool{}
		out.members = slices.DeleteFunc(out.members, func(alias *value) bool {
			again := seen[alias.text] && v.is(arrayValue) && alias.is(stringValue)
			seen[alias.text] = true
			return again
		})
	}
	if kind, fallback := out.get("type").string(), out.get("default"); fallback.is(stringValue) &&
		(kind == "float" || kind == "double") { // such a default becomes a number
		if f, err := strconv.ParseFloat(fallback.text, 64); err == nil && !math.IsNaN(f) && !math.IsInf(f, 0) {
			fallback.kind, fallback.text = numberValue, spellingOf(f)
		}
	}
	return out
}

// spellingOf uses an exponent only where all clients do, so 1e3 equals 1000, and 1e300 stays short.
func spellingOf(f float64) string {
	if size := math.Abs(f); size >= 1e21 || size < 1e-6 {
		return strconv.FormatFloat(cmp.Or(f, 0), 'g', -1, 64) // -0 is 0
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// identity is the descriptor in the order in which Java prints it, followed by the numbering of its messages.
func (f *protoFile) identity(normalize bool) []byte {
	file := &descriptorpb.FileDescriptorProto{}
	raw := marshalDescriptor(f.served())
	merging := proto.UnmarshalOptions{Resolver: f.resolver, AllowPartial: true} // protoc can write an option in parts
	if merging.Unmarshal(raw, file) == nil {
		raw = marshalDescriptor(file)
	}
	_ = proto.Unmarshal(raw, file) // it was just marshaled
	var numbering []byte
	position := 0
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		numbering = appendNumbering(numbering, position, m)
		position++
		sortDeclarations(m, normalize)
	})
	sortImports(file, normalize)
	tidy(file.ProtoReflect(), normalize)
	return append(canonicalDescriptor(file, normalize), numbering...)
}

// appendNumbering lists the nested messages whose index counts the entry of a map. position identifies m, whose name
// may occur in several scopes.
func appendNumbering(dst []byte, position int, m *descriptorpb.DescriptorProto) []byte {
	entries := 0
	for _, nested := range m.NestedType {
		if entryName(nested) != "" {
			entries++
		} else if entries > 0 {
			dst = fmt.Appendf(dst, "\x00%d.%s+%d", position, nested.GetName(), entries)
		}
	}
	return dst
}

// sortDeclarations moves groups and the entries of maps to the end, because a text has no position for their messages.
func sortDeclarations(m *descriptorpb.DescriptorProto, normalize bool) {
	groups := map[string]bool{}
	isGroup := func(f *descriptorpb.FieldDescriptorProto) bool {
		return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
	}
	for _, f := range m.Field {
		if isGroup(f) {
			groups[string(protoreflect.FullName(f.GetTypeName()).Name())] = true
		}
	}
	moveLast(m.Field, isGroup)
	moveLast(m.NestedType, func(n *descriptorpb.DescriptorProto) bool { return groups[n.GetName()] })
	moveLast(m.NestedType, func(n *descriptorpb.DescriptorProto) bool { return entryName(n) != "" })
	if normalize {
		sortBy(m.ReservedRange, (*descriptorpb.DescriptorProto_ReservedRange).GetStart)
		sortBy(m.ExtensionRange, (*descriptorpb.DescriptorProto_ExtensionRange).GetStart)
		sortBy(m.Extension, (*descriptorpb.FieldDescriptorProto).GetNumber)
		slices.Sort(m.ReservedName)
	}
}

func sortBy[T any, K cmp.Ordered](list []T, key func(T) K) {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}

func moveLast[T any](list []T, moves func(T) bool) {
	sortBy(list, func(element T) int {
		if moves(element) {
			return 1
		}
		return 0
	})
}

// sortImports puts the public imports last. It drops the weak ones, which Java does not print.
func sortImports(file *descriptorpb.FileDescriptorProto, normalize bool) {
	var plain, public []string
	for i, name := range file.Dependency {
		if slices.Contains(file.PublicDependency, int32(i)) {
			public = append(public, name)
		} else if !slices.Contains(file.WeakDependency, int32(i)) {
			plain = append(plain, name)
		}
	}
	if normalize {
		slices.Sort(plain)
		slices.Sort(public)
	}
	file.Dependency, file.PublicDependency, file.WeakDependency = slices.Concat(plain, public), nil, nil
	for i := range public {
		file.PublicDependency = append(file.PublicDependency, int32(len(plain)+i))
	}
}

// tidy removes the differences in spelling from all parts of a descriptor.
func tidy(m protoreflect.Message, normalize bool) {
	switch part := m.Interface().(type) {
	case *descriptorpb.UninterpretedOption:
		if part.AggregateValue != nil {
			part.AggregateValue = new(canonicalAggregate(part.GetAggregateValue()))
		}
	case *descriptorpb.MethodDescriptorProto:
		part.ClientStreaming, part.ServerStreaming = new(part.GetClientStreaming()), new(part.GetServerStreaming())
	case *descriptorpb.FileDescriptorProto:
		if normalize {
			sortBy(part.Extension, (*descriptorpb.FieldDescriptorProto).GetNumber)
		}
	case *descriptorpb.EnumDescriptorProto:
		if normalize {
			sortBy(part.Value, (*descriptorpb.EnumValueDescriptorProto).GetName)
			sortBy(part.Value, (*descriptorpb.EnumValueDescriptorProto).GetNumber)
			sortBy(part.ReservedRange, (*descriptorpb.EnumDescriptorProto_EnumReservedRange).GetStart)
			slices.Sort(part.ReservedName)
		}
	}
	options := m.Descriptor().Fields().ByName("options")
	if options != nil && proto.Size(m.Get(options).Message().Interface()) == 0 { // as for an rpc with {}
		m.Clear(options)
	}
	eachChild(m, func(child protoreflect.Message) { tidy(child, normalize) })
}

// canonicalAggregate rewrites the value in braces of an option whose definition is unknown.
func canonicalAggregate(text string) string {
	text = "option x = {" + text + "};"
	if checkProtoDepth(text) != nil {
		return text
	}
	tree, err := parser.Parse("", strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil || len(tree.Decls) != 1 {
		return text
	}
	return strings.Join(optionValues(tree.Decls[0].(*ast.OptionNode).Val), "")
}

// optionValues returns the elements of a list, or the one value. A field that is given twice is the same as a list.
func optionValues(node ast.ValueNode) (values []string) {
	switch v := node.Value().(type) {
	case []ast.ValueNode:
		for _, element := range v {
			values = append(values, optionValues(element)...)
		}
		return values
	case []*ast.MessageFieldNode:
		fields, text := map[string][]string{}, []byte("{")
		for _, field := range v {
			fields[field.Name.Value()] = append(fields[field.Name.Value()], optionValues(field.Val)...)
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			text = fmt.Appendf(text, "%s:[%s]", name, strings.Join(fields[name], ","))
		}
		return []string{string(text) + "}"}
	case string:
		return []string{strconv.Quote(v)}
	}
	return []string{fmt.Sprint(node.Value())}
}
