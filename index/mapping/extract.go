package mapping

import (
	"slices"
	"strings"
	"time"
)

// Extractor reads field values from records, as a document would hold them. It serves highlights, docvalue_fields,
// phrase checks, and fields that a chunk does not index. It is for one goroutine.
type Extractor struct {
	builder *Builder
	named   map[string]Field
	counted int64  // bytes of the record read last; see Within
	term    []byte // a buffer of Each
}

// NewExtractor returns an Extractor for the named fields of m. Names that are not fields are ignored, since records
// have no such values.
func (m *Mapping) NewExtractor(paths ...string) *Extractor {
	named := map[string]Field{}
	var fields []Field
	for _, path := range paths {
		if f, ok := m.ResolveText(path); ok {
			named[path], fields = f, append(fields, f)
		}
	}
	x := m.NewFieldExtractor(fields)
	x.named = named
	return x
}

// NewFieldExtractor makes an Extractor of fields, whose values Each yields.
func (m *Mapping) NewFieldExtractor(fields []Field) *Extractor {
	only := Config{Format: m.config.Format, Disabled: m.config.Disabled, ParseRules: m.config.ParseRules}
	var headers, paths []Field
	for _, f := range fields {
		switch {
		case f.Path == KeyField:
			only.Key = true
		case f.isKey():
			only.Headers = true
			headers = append(headers, f)
		case f.Path != TimestampField && f.Path != IgnoredField:
			paths = append(paths, f.extracted())
		}
	}
	b := newBuilder(only.mapping(headers)) // MaxFields is 0, so it learns no other header
	b.keyFields, b.hidesTime = m.config.Key && m.config.readsJSON(), m.HidesTime()
	for _, f := range paths {
		if !slices.ContainsFunc(b.plans, func(p plan) bool { return p.Field == f }) {
			b.addMapped(f)
		}
	}
	return &Extractor{builder: b}
}

// extracted returns the field under which an Extractor collects the values of f.
func (f Field) extracted() Field {
	if values, is := f.ValuesField(); is {
		return values
	}
	return f
}

// Whole makes x return keywords, keys and headers as they are in the record, and not as terms, which may be truncated.
func (x *Extractor) Whole() *Extractor {
	x.builder.whole = true
	return x
}

// Read reads r. Texts and Values then return its values.
func (x *Extractor) Read(r *Record) {
	memory := x.builder.memory
	memory.Sub(x.counted)
	before := memory.Used()
	x.builder.collect(r)
	x.counted = memory.Used() - before
}

// Each calls take for the values of f in record order. For a Text, text and term are both the text to analyze. For a
// Dynamic field, text is the value as written. For other kinds, both are the term.
func (x *Extractor) Each(f Field, take func(text, term string)) {
	b, collected := x.builder, f.extracted()
	for _, v := range b.values {
		p := &b.plans[v.plan]
		if p.Path != f.Path || (p.Kind == Dynamic || f.Kind == Dynamic || f.View != 0) && p.Field != collected {
			continue
		}
		raw := b.buf[v.start:v.end]
		text := string(raw)
		if p.Kind != Dynamic {
			take(text, text)
			continue
		}
		var kind Kind
		x.term, kind = f.appendTerm(x.term[:0], v.leaf, raw)
		switch {
		case f.View != wordView:
			take(text, string(x.term))
		case hasWords(kind):
			take(text, text)
		}
	}
}

// Texts returns the values of the field path in record order: the texts to analyze for a Text, and the terms for other
// kinds.
func (x *Extractor) Texts(path string) (texts []string) {
	if f, ok := x.named[path]; ok {
		x.Each(f, func(text, _ string) { texts = append(texts, text) })
	}
	return texts
}

// Values returns the values of the field path as Field.Value does, in the order of the record. The dates of a Dynamic
// field are DateValues, and those of a field with Nanos are time.Times.
func (x *Extractor) Values(path string) (values []any) {
	f, ok := x.named[path]
	if !ok {
		return nil
	}
	x.Each(f, func(text, term string) { values = append(values, f.shown(text, term)) })
	return values
}

// DocValues is like Values, but sorted and without duplicate strings, as Elasticsearch's docvalue_fields.
func (x *Extractor) DocValues(path string) (values []any) {
	f, ok := x.named[path]
	if !ok || f.Kind == Text {
		return x.Values(path)
	}
	type entry struct {
		order string
		value any
	}
	var all []entry
	x.Each(f, func(text, term string) {
		e := entry{term, f.shown(text, term)}
		if s, is := e.value.(string); is && f.Kind == Dynamic && !f.Repeats([]byte(term)) {
			e.order = string(stringTag) + s
		}
		all = append(all, e)
	})
	slices.SortFunc(all, func(a, b entry) int { return strings.Compare(a.order, b.order) })
	for i, e := range all {
		if i == 0 || e.order != all[i-1].order || f.Repeats([]byte(e.order)) {
			values = append(values, e.value)
		}
	}
	return values
}

// shown returns the value for what Each yields.
func (f Field) shown(text, term string) any {
	v := f.Value([]byte(term))
	switch {
	case f.Nanos:
		return time.UnixMilli(v.(int64)).Add(time.Duration(NanosOf([]byte(term))))
	case f.Kind != Dynamic:
	case term[0] == stringTag:
		return text // a long term is truncated
	case term[0] == dateTag:
		return DateValue(v.(int64))
	}
	return v
}

// DateValue is a date in ms since 1970.
type DateValue int64
