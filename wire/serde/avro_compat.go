package serde

import "slices"

// problems follows the rules of schema resolution in the Avro specification. Logical types do not count, as in Java.
func (t *avroType) problems(writer language, c *comparison) {
	r := avroResolution{comparison: c, assumed: map[[2]*avroType]bool{}}
	r.read(t, writer.(*avroType), t.String())
}

type avroResolution struct {
	*comparison
	// assumed holds the pairs of records that are being compared or were found compatible. trail lists them in order, so
	// that conclusions from a failed assumption can be dropped with it.
	assumed map[[2]*avroType]bool
	trail   [][2]*avroType
	quiet   int // above 0 while branches of a union are tried
}

func (r *avroResolution) fail(path, format string, args ...any) bool {
	if r.quiet == 0 {
		r.report(path, format, args...)
	}
	return false
}

// read reports whether reader can read all that writer can write.
func (r *avroResolution) read(reader, writer *avroType, path string) bool {
	switch {
	case !r.spend(1):
		return false
	case writer.kind == avroUnion:
		ok := true
		for _, branch := range writer.branches {
			ok = r.read(reader, branch, path) && ok
		}
		return ok
	case reader.kind == avroUnion:
		return r.readByBranch(reader, writer, path)
	case reader.kind != writer.kind:
		return promotes(writer.kind, reader.kind) ||
			r.fail(path, "TYPE_MISMATCH: the reader's %s cannot read the writer's %s", reader, writer)
	case reader.named() && !r.answersTo(reader, writer):
		return r.fail(path, "NAME_MISMATCH: the reader's %s needs the alias %s", reader, writer)
	case reader.size != writer.size:
		return r.fail(path, "FIXED_SIZE_MISMATCH: the reader has %d bytes, the writer %d", reader.size, writer.size)
	case reader.element != nil:
		return r.read(reader.element, writer.element, path)
	case reader.kind == avroEnum:
		return r.readEnum(reader, writer, path)
	case reader.kind == avroRecord:
		return r.readRecord(reader, writer)
	}
	return true
}

func (r *avroResolution) answersTo(reader, writer *avroType) bool {
	return reader.name == writer.name || r.spend(len(reader.aliases)) && slices.Contains(reader.aliases, writer.fullName())
}

func promotes(from, to avroKind) bool {
	return from >= avroInt && from < to && to <= avroDouble ||
		from == avroString && to == avroBytes || from == avroBytes && to == avroString
}

func (r *avroResolution) readByBranch(reader, writer *avroType, path string) bool {
	r.quiet++
	ok := slices.ContainsFunc(reader.branches, func(branch *avroType) bool { return r.read(branch, writer, path) })
	r.quiet--
	if ok || r.quiet > 0 {
		return ok
	}
	for _, branch := range reader.branches {
		if branch.String() == writer.String() { // this gives a more specific message
			return r.read(branch, writer, path)
		}
	}
	return r.fail(path, "MISSING_UNION_BRANCH: the reader's union cannot read the writer's %s", writer)
}

func (r *avroResolution) readEnum(reader, writer *avroType, path string) bool {
	known := make(map[string]bool, len(reader.symbols))
	for _, symbol := range reader.symbols {
		known[symbol] = true
	}
	r.spend(len(reader.symbols) + len(writer.symbols))
	for _, symbol := range writer.symbols {
		if !known[symbol] && !known[reader.definition.get("default").string()] {
			return r.fail(path, "MISSING_ENUM_SYMBOLS: the reader's %s has neither the symbol %s nor a default",
				reader, symbol)
		}
	}
	return true
}

func (r *avroResolution) readRecord(reader, writer *avroType) bool {
	pair, mark := [2]*avroType{reader, writer}, len(r.trail)
	if r.assumed[pair] {
		return true
	}
	r.assumed[pair], r.trail = true, append(r.trail, pair)
	written := make(map[string]*avroField, len(writer.fields))
	for _, f := range writer.fields {
		written[f.name] = f
	}
	r.spend(len(reader.fields) + len(writer.fields))
	ok := true
	for _, f := range reader.fields {
		path, source := reader.name+"."+f.name, written[f.name]
		for i := 0; source == nil && i < len(f.aliases); i++ {
			source = written[f.aliases[i]]
		}
		if source != nil {
			ok = r.read(f.typ, source.typ, path) && ok
		} else if f.fallback == nil {
			ok = r.fail(path, "READER_FIELD_MISSING_DEFAULT_VALUE: the writer lacks this field, so it needs a default")
		}
	}
	if !ok && r.quiet > 0 { // otherwise the verdict is final, and one report for each pair is enough
		for _, p := range r.trail[mark:] {
			delete(r.assumed, p)
		}
		r.trail = r.trail[:mark]
	}
	return ok
}
