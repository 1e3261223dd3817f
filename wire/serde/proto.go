package serde

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoFile is a Protobuf schema.
type protoFile struct {
	text     string // .proto, or a FileDescriptorProto in base64
	file     linker.File
	main     protoreflect.FileDescriptor // see mainFile
	resolver linker.Resolver             // of file and all that it imports
	messages []*protoMessage             // at the top level of main
	implicit nameSet                     // see protoLinker
	printed  func() (string, error)
}

// rootFile is the name under which a schema is compiled, as in Confluent's registry.
const rootFile = "default"

func parseProto(src Source) (*protoFile, error) {
	l := protoLinker{texts: map[string]string{}, linked: map[string]linker.File{}, implicit: nameSet{}}
	for _, r := range src.References {
		if !strings.HasPrefix(r.Name, wellKnownFiles) {
			l.texts[r.Name] = r.Text
		}
	}
	l.texts[rootFile], l.names, l.strict = src.Text, newNameBudget(src), src.Strict
	file, err := l.link(rootFile)
	if err != nil {
		return nil, cmp.Or(l.missing, protoError(err))
	}
	f := &protoFile{text: src.Text, file: file, resolver: l.files.AsResolver(), implicit: l.implicit}
	f.main = mainFile(file, map[string]bool{})
	if f.main == nil {
		f.main = file
	}
	if isDescriptor(src.Text) || src.Strict && strings.Contains(src.Text, "map_entry") { // the compiler validates only syntax trees
		if _, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), linker.ResolverFromFile(file)); err != nil {
			return nil, err
		}
	}
	f.messages = planProto(f.main, l.files, l.implicit)
	f.printed = sync.OnceValues(func() (string, error) { return f.print(true) })
	return f, nil
}

// mainFile returns the file that a record's message indexes refer to. That is this file if it has messages, and
// otherwise its first public import that has some. It returns nil if there is none.
func mainFile(file protoreflect.FileDescriptor, seen map[string]bool) protoreflect.FileDescriptor {
	if file.Messages().Len() > 0 {
		return file
	}
	seen[file.Path()] = true
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); imported.IsPublic && !seen[imported.Path()] {
			if main := mainFile(imported.FileDescriptor, seen); main != nil {
				return main
			}
		}
	}
	return nil
}

type nameSet map[protoreflect.FullName]bool

// protoLinker compiles a schema and its imports. Unlike protoc it leaves the options that it cannot resolve
// uninterpreted: Confluent's registry does not compile options, so Connect and ksqlDB do not import their definitions.
type protoLinker struct {
	texts    map[string]string
	linked   map[string]linker.File // nil while its imports are linked
	files    linker.Files
	symbols  linker.Symbols
	names    nameBudget
	implicit nameSet // the entry messages of fields that were written as map<>
	strict   bool
	missing  error // about the first import that was read as an empty file
}

// tolerated returns the phrases of the errors that a file may have. References are registered already.
func (l *protoLinker) tolerated(name string, always ...string) []string {
	if l.strict && name == rootFile {
		return always
	}
	return slices.Concat(always, toleratedMistakes)
}

var errNotListed = errors.New("is not listed under references")

// standardFiles has the files under google/protobuf.
var standardFiles = protocompile.WithStandardImports(protocompile.CompositeResolver{})

func (l *protoLinker) link(name string) (file linker.File, err error) {
	file, started := l.linked[name]
	if file != nil {
		return file, nil
	} else if started {
		return nil, fmt.Errorf("%.200q imports itself", name)
	}
	l.linked[name] = nil
	if text, ok := l.texts[name]; ok {
		file, err = l.compile(name, text)
	} else if text, ok := builtinProto(name); ok {
		file, err = l.compile(name, text)
	} else if standard, missing := standardFiles.FindFileByPath(name); missing == nil {
		file, err = linker.NewFileRecursive(standard.Desc)
	} else {
		err = fmt.Errorf("import %.200q %w", name, errNotListed)
	}
	if err != nil {
		return nil, err
	}
	l.linked[name], l.files = file, append(l.files, file)
	return file, nil
}

func (l *protoLinker) compile(name, text string) (linker.File, error) {
	parsed, err := l.read(name, text)
	if err != nil {
		return nil, err
	}
	var imports linker.Files
	for _, path := range parsed.FileDescriptorProto().Dependency {
		imported, err := l.link(path)
		if errors.Is(err, errNotListed) && l.tolerated(name) != nil { // Confluent's registry skips it too
			l.missing, l.texts[path] = cmp.Or(l.missing, err), `syntax = "proto3";`
			delete(l.linked, path)
			imported, err = l.link(path)
		}
		if err != nil {
			return nil, err
		}
		imports = append(imports, imported)
	}
	restore := func() {}
	if l.tolerated(name) != nil {
		restore = hideEnumValues(parsed.FileDescriptorProto())
	}
	file, err := linker.Link(parsed, imports, &l.symbols, ignoring("unknown extension ", "invalid extension: "))
	if err != nil && (file == nil || !errors.Is(err, reporter.ErrInvalidSource)) {
		return nil, err
	}
	restore()
	if _, err := options.InterpretOptionsLenient(file); err != nil {
		return nil, err
	}
	err = file.ValidateOptions(ignoring(l.tolerated(name)...), &l.symbols)
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	file.RemoveAST()
	return file, checkEntries(file.Messages())
}

// ignoring returns a handler that skips the errors with one of some phrases. If there were no others, the result is
// complete and comes with reporter.ErrInvalidSource.
func ignoring(phrases ...string) *reporter.Handler {
	return reporter.NewHandler(reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(err.Unwrap().Error(), p) }) {
			return nil
		}
		return err
	}, nil))
}

func protoError(err error) error {
	at, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		return err
	}
	position := at.GetPosition()
	err = at.Unwrap()
	if position.Line > 0 {
		err = fmt.Errorf("line %d, column %d: %w", position.Line, position.Col, err)
	}
	if position.Filename != rootFile {
		err = fmt.Errorf("reference %.200q: %w", position.Filename, err)
	}
	return err
}

// isDescriptor reports whether a text is base64. Every .proto file has a semicolon or a brace.
func isDescriptor(text string) bool { return text != "" && !strings.ContainsAny(text, ";{ ") }

func (l *protoLinker) read(name, text string) (parser.Result, error) {
	if !isDescriptor(text) {
		return l.readText(name, text)
	}
	file := &descriptorpb.FileDescriptorProto{}
	raw, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		err = proto.UnmarshalOptions{RecursionLimit: maxDepth}.Unmarshal(raw, file)
	}
	if err != nil {
		return nil, fmt.Errorf("neither a .proto file nor a descriptor in base64: %w", err)
	}
	file.Name, file.SourceCodeInfo = &name, nil
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		for _, f := range m.Field { // Python leaves the default out, and the compiler takes that for an empty name
			f.JsonName = new(cmp.Or(f.GetJsonName(), defaultJSONName(f.GetName())))
		}
	})
	return parser.ResultWithoutAST(file), l.countNames(file)
}

// readText accepts messages with an explicit map_entry option, which older Java serializers send.
func (l *protoLinker) readText(name, text string) (parser.Result, error) {
	if err := checkProtoDepth(text); err != nil {
		return nil, err
	}
	text, err := expandOptionLists(text)
	if err != nil {
		return nil, err
	}
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	unchecked, _ := parser.ResultFromAST(tree, false, ignoring("")) // validating it already builds the full names
	if err := l.countNames(unchecked.FileDescriptorProto()); err != nil {
		return nil, err
	}
	result, err := parser.ResultFromAST(tree, true,
		ignoring(l.tolerated(name, "map_entry option should not be set explicitly")...))
	if err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, err
	}
	file := result.FileDescriptorProto()
	l.noteImplicit(protoreflect.FullName(file.GetPackage()), file.MessageType)
	if err == nil {
		return result, nil
	}
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		for _, f := range m.Field {
			if f.Options != nil && file.GetSyntax() == "proto3" {
				f.Options.UninterpretedOption = slices.DeleteFunc(f.Options.UninterpretedOption, isDefault)
			}
		}
		for i, o := range m.GetOptions().GetUninterpretedOption() {
			if len(o.Name) == 1 && o.Name[0].GetNamePart() == "map_entry" {
				m.Options.MapEntry = new(o.GetIdentifierValue() == "true")
				m.Options.UninterpretedOption = slices.Delete(m.Options.UninterpretedOption, i, i+1)
				return
			}
		}
	})
	return parser.ResultWithoutAST(file), nil
}

// countNames spends the lengths of the full names in a file.
func (l *protoLinker) countNames(file *descriptorpb.FileDescriptorProto) error {
	if strings.Count(file.GetPackage(), ".") >= maxDepth {
		return fmt.Errorf("%w: its package is nested deeper than %d levels", ErrTooLarge, maxDepth)
	}
	l.countChildren(file.ProtoReflect(), len(file.GetPackage()))
	return l.names.check("full names")
}

func (l *protoLinker) countChildren(parent protoreflect.Message, scope int) {
	if named, ok := parent.Interface().(interface{ GetName() string }); ok {
		scope += 1 + len(named.GetName())
	}
	l.names.spend(scope)
	eachChild(parent, func(child protoreflect.Message) { l.countChildren(child, scope) })
}

// eachChild visits the parts of a descriptor.
func eachChild(m protoreflect.Message, visit func(protoreflect.Message)) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if f.Message() != nil && f.IsList() {
			for i := range v.List().Len() {
				visit(v.List().Get(i).Message())
			}
		} else if f.Message() != nil && !f.IsMap() {
			visit(v.Message())
		}
		return true
	})
}

func (l *protoLinker) noteImplicit(scope protoreflect.FullName, messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		name := scope.Append(protoreflect.Name(m.GetName()))
		if m.GetOptions().GetMapEntry() {
			l.implicit[name] = true
		}
		l.noteImplicit(name, m.NestedType)
	}
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}

// protoSymbols yields the characters of a .proto file that are neither white space nor in a comment, with their
// positions. Of a string it yields only the opening quote.
func protoSymbols(text string) iter.Seq2[int, byte] {
	return func(yield func(int, byte) bool) {
		for at := 0; at < len(text); at++ {
			c := text[at]
			if comment := commentBytes(text[at:]); comment > 0 {
				at += comment - 1
				continue
			} else if c > ' ' && !yield(at, c) {
				return
			} else if c != '"' && c != '\'' {
				continue
			}
			for at++; at < len(text) && text[at] != c && text[at] != '\n'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		}
	}
}

// checkProtoDepth counts brackets before a recursive parser sees them.
func checkProtoDepth(text string) error {
	depth := 0
	for at, c := range protoSymbols(text) {
		switch c {
		case '{', '[', '<':
			depth++
			if depth > maxDepth {
				return errorAt(text, at, "%w: nested deeper than %d levels", ErrTooLarge, maxDepth)
			}
		case '}', ']', '>':
			depth = max(depth-1, 0)
		}
	}
	return nil
}
