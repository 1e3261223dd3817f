package exec

import (
	"cmp"
	"html"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// maxHighlighted is how many bytes of a value are highlighted.
const maxHighlighted = 1 << 20

// marking is one field to highlight.
type marking struct {
	name  string
	field mapping.Field
	ask   dsl.Highlight
	query node

	memory *budget.Meter // counts the matches; set while it marks a record
}

// markings resolves the patterns of the highlights that a search asks for. If several match a field, the first one
// applies.
func (p *Plan) markings() ([]marking, error) {
	c := p.newCompiler(p.mapping, p.part, p.limits.Memory)
	var all []marking
	seen := map[string]bool{}
	for _, h := range p.search.Highlight {
		query := p.program.query
		if h.Query != nil {
			var err error
			query, err = c.query(h.Query)
			if err != nil {
				return nil, err
			}
		}
		for _, path := range p.highlighted(h.Field) {
			f, known := p.mapping.ResolveText(path)
			if known && (hasSpelling(f) || f.Kind == mapping.Dynamic) && !seen[path] {
				seen[path] = true
				all = append(all, marking{name: path, field: f, ask: h, query: query})
			}
		}
	}
	return all, nil
}

// highlighted returns the fields that a highlight's pattern matches.
func (p *Plan) highlighted(pattern string) []string {
	switch {
	case pattern == dsl.AllFields:
		return p.mapping.Expand(everyField)
	case strings.Contains(pattern, "*"):
		return p.mapping.Expand(pattern)
	}
	return []string{pattern}
}

// Highlighter marks the search terms in records. It is for one goroutine.
type Highlighter struct {
	markings []marking
	record   recordReader
	memory   *budget.Meter
}

// NewHighlighter makes a Highlighter, or nil if the search asks for none.
func (p *Plan) NewHighlighter() *Highlighter {
	if len(p.marks) == 0 {
		return nil
	}
	fields := map[mapping.Field]bool{}
	for _, m := range p.marks {
		fields[m.field] = true
	}
	return &Highlighter{p.marks, newRecordReader(p.topic, p.mapping, fields, p.limits.Memory), p.limits.Memory}
}

// Highlight returns the fragments of a hit, for each field that has any. The result is invalid if Limits.Memory has an
// error afterward.
func (h *Highlighter) Highlight(r *mapping.Record) map[string][]string {
	h.record.read(0, r)
	all := map[string][]string{}
	defer func(used int64) { h.memory.Sub(h.memory.Used() - used) }(h.memory.Used()) // the caller counts the result
	for _, m := range h.markings {
		m.memory = h.memory
		if fragments := m.fragments(h.record.of(m.field)); len(fragments) > 0 {
			all[m.name] = fragments
		}
	}
	isWhole := func(m marking) bool { return m.name == mapping.ValueField && m.ask.Field != m.name }
	if len(all) > 1 && slices.ContainsFunc(h.markings, isWhole) { // a pattern has matched it, and it repeats the other fields
		delete(all, mapping.ValueField)
	}
	return all
}

// span is a byte range of a text: a match, a word or a fragment.
type span struct {
	start, end int
	term       string // of a match
}

// fragment is a part of a value with the matches in it.
type fragment struct {
	span
	text    string // all of the value
	matches []span
	order   int
}

func (m *marking) fragments(values []recordValue) []string {
	var found []fragment
	if m.field.Kind == mapping.Dynamic { // only strings have something to mark
		values = slices.DeleteFunc(slices.Clone(values), func(v recordValue) bool {
			_, isString := mapping.StringOf([]byte(v.term))
			return !isString && !mapping.IsDate([]byte(v.term))
		})
	}
	for _, v := range values {
		if m.field.Words() || m.field.Kind == mapping.Keyword { // a term without a field finds the words of a keyword too
			v.tokens = m.field.WordField().AnalyzeValue([]byte(v.text))
		}
		matches := m.matches(v)
		if len(matches) == 0 {
			continue
		}
		for _, f := range m.cut(v, matches) {
			f.order = len(found)
			found = append(found, f)
		}
	}
	if len(found) == 0 {
		return m.beginning(values)
	}
	if n := m.ask.NumberOfFragments; n > 0 {
		slices.SortStableFunc(found, func(a, b fragment) int { return cmp.Compare(b.worth(), a.worth()) })
		found = found[:min(n, len(found))]
		if !m.ask.ByScore {
			slices.SortFunc(found, func(a, b fragment) int { return cmp.Compare(a.order, b.order) })
		}
	}
	texts := make([]string, len(found))
	for i, f := range found {
		texts[i] = m.mark(f)
	}
	return texts
}

// worth ranks a fragment by its number of distinct terms, and then by its number of matches.
func (f *fragment) worth() int {
	different := map[string]bool{}
	for _, s := range f.matches {
		different[s.term] = true
	}
	return len(different)<<20 + len(f.matches)
}

// matches returns the parts of a value that match the query, in order and without nesting.
func (m *marking) matches(v recordValue) []span {
	var all []span
	cost := int64(spanCost + 2*(len(m.ask.PreTags[0])+len(m.ask.PostTags[0])))
	add := func(start, end int, term string) {
		if 0 <= start && start < end && end <= min(len(v.text), maxHighlighted) && m.memory.Add(cost) == nil {
			all = append(all, span{start, end, term})
		}
	}
	visit(m.query, true, func(n node) {
		fields := nodeFields(n)
		if len(fields) != 1 || fields[0].Path != m.field.Path && !m.ask.AnyField && (fields[0].Path != mapping.ValueField || !inValue(m.field)) {
			return
		}
		if phrase, is := n.(phraseNode); is {
			for place := range phrase.occurrences(v.tokens) {
				if m.memory.Err() != nil {
					return
				}
				for _, t := range place {
					add(t.Start, t.End, string(t.Term))
				}
			}
			return
		}
		wanted := wantedTerms(n)
		if m.field.Kind == mapping.Dynamic && fields[0].Kind != mapping.Text {
			if text, is := n.(textNode); is && text.matches(v) && !text.noLong || wanted(v.term) {
				add(0, len(v.text), v.text)
			}
			return
		}
		if m.field.Kind == mapping.Keyword && wanted(v.term) {
			add(0, len(v.text), v.text)
		}
		for _, t := range v.tokens {
			if wanted(string(t.Term)) && (m.field.Kind != mapping.Keyword || fields[0].Kind == mapping.Text) {
				add(t.Start, t.End, string(t.Term))
			}
		}
	})
	slices.SortFunc(all, func(a, b span) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(b.end, a.end)) })
	kept := all[:0]
	for _, s := range all {
		if len(kept) == 0 || s.start >= kept[len(kept)-1].end {
			kept = append(kept, s)
		}
	}
	return kept
}

// wantedTerms returns a predicate for the terms that a leaf searches for.
func wantedTerms(n node) func(term string) bool {
	switch n := n.(type) {
	case termNode:
		return func(term string) bool { return term == n.term }
	case anyTermNode:
		return func(term string) bool { _, found := slices.BinarySearch(n.terms, term); return found }
	case patternNode:
		return func(term string) bool { return n.pattern.Score(term) > 0 }
	}
	return func(string) bool { return false }
}

// cut makes fragments of about FragmentSize characters, each beginning with a word, and keeps those with matches.
func (m *marking) cut(v recordValue, matches []span) (found []fragment) {
	current := fragment{text: v.text}
	finish := func(end int) {
		current.end = end
		for len(matches) > 0 && matches[0].start < end {
			current.matches = append(current.matches, matches[0])
			matches = matches[1:]
		}
		if len(current.matches) > 0 {
			found = append(found, current)
		}
		current = fragment{span: span{start: end}, text: v.text}
	}
	if m.ask.NumberOfFragments > 0 && m.ask.FragmentSize > 0 {
		size, at := 0, 0 // characters of the fragment up to at
		ahead := matches // those that do not end before the token
		for _, t := range v.tokens {
			if t.Start < at || t.End > len(v.text) || t.Start > maxHighlighted {
				continue
			}
			size, at = size+utf8.RuneCountInString(v.text[at:t.End]), t.End
			for len(ahead) > 0 && ahead[0].end <= t.Start {
				ahead = ahead[1:]
			}
			inside := len(ahead) > 0 && ahead[0].start < t.Start
			if size > m.ask.FragmentSize && t.Start > current.start && !inside {
				finish(t.Start)
				size = utf8.RuneCountInString(v.text[t.Start:t.End])
			}
		}
	}
	finish(len(v.text))
	return found
}

// mark puts tags around the matches of a fragment.
func (m *marking) mark(f fragment) string {
	var out strings.Builder
	at := f.start
	for _, s := range f.matches {
		out.WriteString(m.encode(f.text[at:s.start]))
		out.WriteString(m.ask.PreTags[0])
		out.WriteString(m.encode(f.text[s.start:s.end]))
		out.WriteString(m.ask.PostTags[0])
		at = s.end
	}
	out.WriteString(m.encode(f.text[at:max(at, f.end)]))
	return strings.TrimSpace(out.String())
}

func (m *marking) encode(text string) string {
	if m.ask.EncodeHTML {
		return html.EscapeString(text)
	}
	return text
}

// beginning returns the fragment for a field without a match: its first words, up to NoMatchSize.
func (m *marking) beginning(values []recordValue) []string {
	if m.ask.NoMatchSize == 0 || len(values) == 0 {
		return nil
	}
	text := values[0].text
	cut, size := 0, 0
	for cut < len(text) && size < m.ask.NoMatchSize {
		_, n := utf8.DecodeRuneInString(text[cut:])
		cut, size = cut+n, size+1
	}
	if cut < len(text) {
		if blank := strings.LastIndexByte(text[:cut], ' '); blank > 0 && text[cut] != ' ' {
			cut = blank
		}
	}
	return []string{m.encode(strings.TrimSpace(text[:cut]))}
}
