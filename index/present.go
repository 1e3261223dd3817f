package index

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/internal/timetext"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// presenter converts the records of one topic to hits. It is for one goroutine.
type presenter struct {
	search      *dsl.Search
	memory      *budget.Meter
	mapping     *mapping.Mapping
	extractor   *mapping.Extractor // nil: no fields are asked for
	fields      []dsl.FieldFormat  // without patterns
	inOrder     int                // how many of them keep the record's order; those of docvalue_fields follow
	unmapped    []string           // patterns of the paths to extract from the value if they are not fields
	unlisted    []dsl.FieldFormat  // patterns that can match fields that the mapping does not list
	highlighter *exec.Highlighter  // nil without highlighting
	whole       *mapping.Extractor // finds what the index omitted; nil if it cannot omit anything
}

func newPresenter(search *dsl.Search, plan *exec.Plan, m *mapping.Mapping, memory *budget.Meter) *presenter {
	p := &presenter{search: search, memory: memory, mapping: m}
	if len(search.Highlight) > 0 {
		p.highlighter = plan.NewHighlighter()
	}
	if paths := ignorable(m); len(paths) > 0 {
		p.whole = m.NewExtractor(append(paths, mapping.IgnoredField)...).Within(memory)
	}
	var paths []string
	for i, f := range slices.Concat(search.Fields, search.DocvalueFields) {
		if f.IncludeUnmapped {
			p.unmapped = append(p.unmapped, f.Field)
		} else if strings.Contains(f.Field, "*") && !m.ListsAll() {
			p.unlisted = append(p.unlisted, f)
		}
		for _, path := range named(m, f.Field) {
			if !slices.Contains(paths, path) {
				paths = append(paths, path)
				p.fields = append(p.fields, dsl.FieldFormat{Field: path, Format: f.Format})
			}
		}
		if i < len(search.Fields) {
			p.inOrder = len(p.fields)
		}
	}
	if len(paths) > 0 {
		p.extractor = m.NewExtractor(paths...).Whole().Within(memory)
	}
	return p
}

// named returns the fields that a pattern of fields or docvalue_fields matches.
func named(m *mapping.Mapping, pattern string) (paths []string) {
	if !strings.Contains(pattern, "*") {
		return []string{pattern}
	}
	for _, f := range m.Fields() {
		if mapping.Matches(pattern, f.Path) {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// The temporary memory for converting a record, and the fixed memory of a Hit.
const (
	sourceByteCost  = 12   // a control character becomes six bytes of JSON, which are copied
	unmappedKeyCost = 1200 // its whole path
	leafCost        = 96
	hitCost         = 512
	sortValueCost   = 48
)

// sourceCost returns the memory that sourceOf needs.
func sourceCost(r *mapping.Record) int64 { return sourceByteCost * int64(len(r.Value)) }

// hit converts a record to a Hit, and accounts for its memory.
func (p *presenter) hit(found *exec.Hit, r *mapping.Record) (*Hit, error) {
	scratch := sourceCost(r)
	if len(p.unmapped)+len(p.unlisted) > 0 {
		scratch += unmappedKeyCost*int64(bytes.Count(r.Value, []byte(":"))) +
			leafCost*int64(bytes.Count(r.Value, []byte(",")))
	}
	if err := p.memory.Add(scratch); err != nil {
		return nil, err
	}
	h := p.present(found, r)
	p.memory.Sub(scratch)
	return h, p.memory.Add(int64(hitCost + h.size() + len(found.Key) + sortValueCost*len(p.search.Sort)))
}

func (p *presenter) present(found *exec.Hit, r *mapping.Record) *Hit {
	h := newHit(found.Topic, found.Partition, r, found.Score)
	h.Source, h.Wrapped = sourceOf(p.mapping, r, p.search.Source)
	if p.whole != nil {
		p.whole.Read(r)
		h.Ignored = p.whole.Texts(mapping.IgnoredField)
	}
	if len(p.unmapped) > 0 {
		h.Fields = p.mapping.Unmapped(p.mapping.Source(r), p.unmapped)
	}
	if p.extractor != nil {
		h.Fields = p.values(r, h.Fields)
	}
	if len(p.unlisted) > 0 {
		p.addUnlisted(h, r)
	}
	for _, f := range slices.Concat(p.search.Fields, p.search.DocvalueFields) {
		switch f.Field { // built-in fields that a response does not list under fields anyway
		case "_index":
			h.addField(f.Field, found.Topic)
		case mapping.IDField:
			h.addField(f.Field, h.ID())
		}
	}
	if p.highlighter != nil {
		h.Highlight = p.highlighter.Highlight(r)
	}
	return h
}

// addUnlisted adds the fields that a pattern matches and that only the record knows.
func (p *presenter) addUnlisted(h *Hit, r *mapping.Record) {
	var patterns []string
	for _, f := range p.unlisted {
		patterns = append(patterns, f.Field)
	}
	for path, values := range p.mapping.Unmapped(p.mapping.Source(r), patterns) {
		if f, ok := p.mapping.Resolve(path); !ok || f.Kind != mapping.Dynamic || h.Fields[path] != nil {
			continue
		}
		at := slices.IndexFunc(patterns, func(pattern string) bool { return mapping.Matches(pattern, path) })
		for i, v := range values {
			text, _ := v.(string)
			if ms, is := mapping.ParseTime(text); is {
				values[i] = dsl.FormatDate(ms, p.unlisted[at].Format, time.UTC)
			}
		}
		h.addField(path, values...)
	}
}

func (h *Hit) addField(name string, values ...any) {
	if h.Fields == nil {
		h.Fields = map[string][]any{}
	}
	h.Fields[name] = values
}

// ignorable returns the fields whose values the index can leave out.
func ignorable(m *mapping.Mapping) (paths []string) {
	for _, f := range m.Config().Fields {
		if f.Kind != mapping.Text {
			paths = append(paths, f.Path)
		}
	}
	if f, _ := m.Resolve("@timestamp"); f.IsEventTime() || m.Config().Parse != "" {
		paths = append(paths, f.Path)
	}
	for _, f := range m.Learned() {
		if _, is := f.Declared(); is {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// sourceOf returns the requested parts of a record's value as a JSON object. It keeps no reference to the rest.
func sourceOf(m *mapping.Mapping, r *mapping.Record, wanted dsl.Source) (source []byte, wrapped string) {
	if wanted.Disabled {
		return nil, ""
	}
	source, wrapped = m.WrappedSource(r)
	if len(wanted.Includes)+len(wanted.Excludes) > 0 {
		source = bytes.Clone(mapping.FilterSource(source, wanted.Includes, wanted.Excludes))
	}
	return source, wrapped
}

// values adds the values of fields to all, which may be nil.
func (p *presenter) values(r *mapping.Record, all map[string][]any) map[string][]any {
	p.extractor.Read(r)
	if all == nil {
		all = map[string][]any{}
	}
	for at, f := range p.fields {
		field, known := p.mapping.Resolve(f.Field)
		if !known {
			continue
		}
		var values []any
		if field.Kind == mapping.Timestamp {
			if r.Timestamp != mapping.NoTimestamp {
				values = []any{r.Timestamp}
			}
		} else if at < p.inOrder {
			values = p.extractor.Values(f.Field)
		} else {
			values = p.extractor.DocValues(f.Field)
		}
		for i, v := range values {
			if field.Words() && f.Format != "" { // the request takes the field for a time
				if ms, _, is := timetext.Unix(fmt.Sprint(v)); is && !isDateValue(v) {
					v = mapping.DateValue(ms)
				}
			}
			switch ms := v.(type) {
			case time.Time:
				values[i] = dsl.FormatTime(ms.UTC(), f.Format)
			case mapping.DateValue:
				values[i] = dsl.FormatDate(int64(ms), f.Format, time.UTC)
			case int64:
				if field.Kind == mapping.Date || field.Kind == mapping.Timestamp {
					values[i] = dsl.FormatDate(ms, f.Format, time.UTC)
				}
			}
		}
		if len(values) > 0 {
			all[f.Field] = values
		}
	}
	return all
}

func isDateValue(v any) bool {
	_, is := v.(mapping.DateValue)
	return is
}

// size estimates the memory of a hit's record data.
func (h *Hit) size() int {
	size := len(h.Key) + len(h.Source) + len(h.Value)
	for _, header := range h.Headers {
		const each = 48
		size += each + len(header.Name) + len(header.Value)
	}
	for name, values := range h.Fields {
		size += len(name)
		for _, v := range values {
			const each = 16 // an interface, and what most values take
			size += each
			if text, is := v.(string); is {
				size += len(text)
			}
		}
	}
	for _, fragments := range h.Highlight {
		for _, f := range fragments {
			size += len(f)
		}
	}
	return size
}
