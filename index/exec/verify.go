package exec

import (
	"bytes"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/blevesearch/bleve/v2/analysis"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/invariant"
)

// decider reads a chunk's records to check what the index cannot decide.
type decider struct {
	opener *opener
	record recordReader
	offset int64
	known  bool // record holds the record at offset
	there  bool // the record still exists
}

// newDecider returns a decider for nodes and their descendants.
func (o *opener) newDecider(nodes ...node) *decider {
	return &decider{opener: o, record: newRecordReader(o.chunk.Topic, o.mapping, fieldsOf(nodes), o.limits.Memory)}
}

func filtersOf(aggs []aggPlan) (nodes []node) {
	for _, a := range aggs {
		nodes = append(append(nodes, a.filters...), filtersOf(a.subs)...)
	}
	return nodes
}

// holds reports whether a document matches all nodes.
func (d *decider) holds(doc uint64, nodes ...node) (bool, error) {
	there, err := d.read(doc)
	return there && !slices.ContainsFunc(nodes, func(n node) bool { return !d.record.matches(n) }), err
}

// read reads the record of a document, unless it is gone.
func (d *decider) read(doc uint64) (there bool, err error) {
	offset := d.opener.offset(doc)
	if d.known && d.offset == offset {
		return d.there, nil
	}
	r, err := d.opener.chunk.Record(d.opener.ctx, offset)
	if err != nil {
		return false, err
	}
	d.offset, d.known, d.there = offset, true, r != nil
	if d.there {
		d.record.read(d.opener.chunk.Partition, r)
	}
	return d.there, d.opener.limits.Memory.Err()
}

// fieldsOf returns the fields that nodes use.
func fieldsOf(nodes []node) map[mapping.Field]bool {
	fields := map[mapping.Field]bool{}
	for _, n := range nodes {
		visit(n, false, func(n node) {
			for _, f := range nodeFields(n) {
				fields[f] = true
			}
		})
	}
	return fields
}

func nodeFields(n node) []mapping.Field {
	switch n := n.(type) {
	case termNode:
		return []mapping.Field{n.field}
	case anyTermNode:
		return []mapping.Field{n.field}
	case patternNode:
		return []mapping.Field{n.field}
	case rangeNode:
		return []mapping.Field{n.field}
	case phraseNode:
		return []mapping.Field{n.field}
	case valueNode:
		return []mapping.Field{n.field}
	case textNode:
		return []mapping.Field{n.field}
	case existsNode:
		return n.fields
	case hasPatternNode:
		return n.fields()
	}
	return nil
}

// recordReader holds one record as the index would have it.
type recordReader struct {
	extractor *mapping.Extractor
	fields    map[mapping.Field]bool
	topic     string
	partition int32
	offset    int64
	values    map[mapping.Field][]recordValue // of the fields asked for so far

	key        []byte
	identified bool // key is its _id
}

// recordValue is one value of a field: its words if it is text, and otherwise its single term.
type recordValue struct {
	text   string
	term   string
	tokens analysis.TokenStream
}

func newRecordReader(topic string, m *mapping.Mapping, fields map[mapping.Field]bool, memory *budget.Meter) recordReader {
	extractor := m.NewFieldExtractor(slices.Collect(maps.Keys(fields))).Whole().Within(memory)
	return recordReader{topic: topic, extractor: extractor, fields: fields, values: map[mapping.Field][]recordValue{}}
}

func (x *recordReader) read(partition int32, r *mapping.Record) {
	x.partition, x.offset = partition, r.Offset
	x.key, x.identified = bytes.Clone(r.Key), r.ID() != nil
	x.extractor.Read(r)
	clear(x.values)
}

func (x *recordReader) of(f mapping.Field) []recordValue {
	if values, known := x.values[f]; known {
		return values
	}
	if !x.fields[f] { // otherwise the field would seem to be empty in every record
		invariant.Check(false, "nodeFields does not name field %q of a query", f.Path)
	}
	var values []recordValue
	x.each(f, func(v recordValue) { values = append(values, v) })
	x.values[f] = values
	return values
}

// each is like of, but keeps nothing.
func (x *recordReader) each(f mapping.Field, take func(recordValue)) {
	x.extractor.Each(f, func(text, term string) {
		v := recordValue{text: text, term: term}
		switch f.Kind {
		case mapping.Text:
			v.tokens = f.AnalyzeValue([]byte(text))
		case mapping.Keyword:
			v.term = mapping.KeyTerm([]byte(text))
		}
		take(v)
	})
}

// any reports whether some term of f is wanted.
func (x *recordReader) any(f mapping.Field, wanted func(term string) bool) bool {
	return slices.ContainsFunc(x.of(f), func(v recordValue) bool {
		if f.Kind != mapping.Text {
			return wanted(v.term)
		}
		return slices.ContainsFunc(v.tokens, func(t *analysis.Token) bool { return wanted(string(t.Term)) })
	})
}

func (x *recordReader) matches(n node) bool { return n.matchedBy(x) }

func (allNode) matchedBy(*recordReader) bool     { return true }
func (noneNode) matchedBy(*recordReader) bool    { return false }
func (droppedNode) matchedBy(*recordReader) bool { return false }

func (n termNode) matchedBy(x *recordReader) bool {
	return x.any(n.field, func(term string) bool { return term == n.term })
}

func (n anyTermNode) matchedBy(x *recordReader) bool {
	return x.any(n.field, func(term string) bool { _, found := slices.BinarySearch(n.terms, term); return found })
}

func (n patternNode) matchedBy(x *recordReader) bool {
	return x.any(n.field, func(term string) bool { return n.pattern.Score(term) > 0 })
}

func (n rangeNode) matchedBy(x *recordReader) bool {
	return x.any(n.field, func(term string) bool { return n.interval.Contains([]byte(term)) })
}

func (n existsNode) matchedBy(x *recordReader) bool {
	return slices.ContainsFunc(n.fields, func(f mapping.Field) bool { return len(x.of(f)) > 0 })
}

func (n ownNode) matchedBy(x *recordReader) bool {
	if n.field.Path == mapping.IDField && x.identified {
		return n.takes(mapping.KeyTerm(x.key))
	}
	return n.matches(dsl.Place{Topic: x.topic, ID: dsl.ID{Partition: x.partition, Offset: x.offset}})
}

func (n phraseNode) matchedBy(x *recordReader) bool {
	return slices.ContainsFunc(x.of(n.field), func(v recordValue) bool {
		if !n.isDate {
			return n.occurs(v.tokens)
		}
		_, isDate := mapping.ParseTime(v.text)
		return !isDate && n.occurs(v.tokens)
	})
}

func (n textNode) matchedBy(x *recordReader) bool {
	return slices.ContainsFunc(x.of(n.field), n.matches)
}

// matches is like takes, for a value of a record. A number has the text of its term, however it was written.
func (n textNode) matches(v recordValue) bool {
	term := []byte(v.term)
	_, isRange := n.pattern.(pattern.Interval)
	if len(v.text) > mapping.MaxKeyword && !mapping.IsNumber(term) && n.equal == "" && !isRange {
		return n.takes(term, v.text) // the term ends in a hash, which a pattern must not see
	}
	text, ok := mapping.Spelling(term)
	return ok && n.takes(term, text) || !mapping.IsNumber(term) && text != v.text && n.takes(term, v.text)
}

func (n fieldNode) matchedBy(x *recordReader) bool    { return n.node.matchedBy(x) }
func (n disMaxNode) matchedBy(x *recordReader) bool   { return slices.ContainsFunc(n.nodes, x.matches) }
func (n constantNode) matchedBy(x *recordReader) bool { return n.node.matchedBy(x) }
func (n boostNode) matchedBy(x *recordReader) bool    { return n.node.matchedBy(x) }

func (n boolNode) matchedBy(x *recordReader) bool {
	misses := func(n node) bool { return !n.matchedBy(x) }
	if slices.ContainsFunc(n.must, misses) || slices.ContainsFunc(n.filter, misses) || slices.ContainsFunc(n.mustNot, x.matches) {
		return false
	}
	matched := 0
	for _, s := range n.should {
		if matched == n.atLeast {
			break
		}
		if s.matchedBy(x) {
			matched++
		}
	}
	return matched >= n.atLeast
}

// occurrences yields the tokens of each occurrence of the phrase. They are not collected, because a phrase of k equal
// words occurs at nearly every position of a text of those words.
func (n phraseNode) occurrences(tokens analysis.TokenStream) iter.Seq[[]*analysis.Token] {
	if n.slop > 0 {
		return n.sloppyOccurrences(tokens)
	}
	return func(yield func([]*analysis.Token) bool) {
		at := map[int][]*analysis.Token{}
		for _, t := range tokens {
			at[t.Position] = append(at[t.Position], t)
		}
		for _, first := range tokens {
			start := first.Position - n.at
			if len(n.terms) > 0 {
				start = first.Position - n.terms[0].at
				if string(first.Term) != n.terms[0].term {
					continue
				}
			}
			if phrase := n.from(start, at); phrase != nil && !yield(phrase) {
				return
			}
		}
	}
}

// occurs reports whether the phrase occurs at all.
func (n phraseNode) occurs(tokens analysis.TokenStream) bool {
	for range n.occurrences(tokens) {
		return true
	}
	return false
}

// OccursIn is like occurs, for a text.
func (n phraseNode) occursIn(text []byte) bool { return n.occurs(n.field.AnalyzeValue(text)) }

// from returns the tokens of the phrase that begins at a position, or nil if none does.
func (n phraseNode) from(start int, at map[int][]*analysis.Token) (phrase []*analysis.Token) {
	take := func(position int, wanted func(term string) bool) bool {
		i := slices.IndexFunc(at[position], func(t *analysis.Token) bool { return wanted(string(t.Term)) })
		if i < 0 {
			return false
		}
		phrase = append(phrase, at[position][i])
		return true
	}
	for _, term := range n.terms {
		if !take(start+term.at, func(t string) bool { return t == term.term }) {
			return nil
		}
	}
	if n.last != nil && !take(start+n.at, func(t string) bool { return n.last.Score(t) > 0 }) {
		return nil
	}
	return phrase
}

// sloppyOccurrences is occurrences with slop. As in Lucene, each term implies where the phrase starts, and those starts
// may differ by the slop. No token matches two terms.
func (n phraseNode) sloppyOccurrences(tokens analysis.TokenStream) iter.Seq[[]*analysis.Token] {
	type slot struct {
		at     int
		tokens []*analysis.Token // the matching tokens, by position
	}
	fitting := func(fits func(term string) bool) []*analysis.Token {
		var some []*analysis.Token // not a copy of tokens: a phrase can have thousands of terms
		for _, t := range tokens {
			if fits(string(t.Term)) {
				some = append(some, t)
			}
		}
		slices.SortStableFunc(some, func(a, b *analysis.Token) int { return a.Position - b.Position })
		return some
	}
	var slots []slot
	byTerm := map[string][]*analysis.Token{}
	for _, t := range n.terms {
		if _, known := byTerm[t.term]; !known {
			byTerm[t.term] = fitting(func(term string) bool { return term == t.term })
		}
		slots = append(slots, slot{t.at, byTerm[t.term]})
	}
	if n.last != nil {
		slots = append(slots, slot{n.at, fitting(func(term string) bool { return n.last.Score(term) > 0 })})
	}
	return func(yield func([]*analysis.Token) bool) {
		for start := math.MinInt32; ; { // the least start that is allowed; it only rises
			var phrase []*analysis.Token
			taken, latest := map[int]bool{}, start
			for i := range slots {
				s := &slots[i]
				for len(s.tokens) > 0 && s.tokens[0].Position-s.at < start {
					s.tokens = s.tokens[1:]
				}
				at := slices.IndexFunc(s.tokens, func(t *analysis.Token) bool { return !taken[t.Position] })
				if at < 0 {
					return
				}
				t := s.tokens[at]
				phrase, taken[t.Position], latest = append(phrase, t), true, max(latest, t.Position-s.at)
			}
			if latest-start > n.slop {
				start = latest - n.slop
			} else if start++; !yield(phrase) {
				return
			}
		}
	}
}
