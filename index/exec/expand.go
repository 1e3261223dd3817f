package exec

import (
	"cmp"
	"errors"
	"slices"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
)

// joinAtOnce is how many terms are open at the same time.
const joinAtOnce = 1024

// anyTerm opens the documents that have any of the terms, which score 1. Bleve joins their postings as bitmaps.
func (o *opener) anyTerm(field string, terms []string) (cursor, error) {
	switch len(terms) {
	case 0:
		return emptyCursor{}, nil
	case 1:
		return o.term(termNode{schema.Field{Path: field}, terms[0]}, false)
	}
	if o.direct != nil {
		return o.anyOf(field, terms, false)
	}
	var joined []index.TermFieldReader
	var count uint64
	for part := range slices.Chunk(terms, joinAtOnce) {
		for _, term := range part {
			if err := cmp.Or(o.leaf(), o.limits.Memory.Add(leafCost)); err != nil {
				return nil, err
			}
			reader, err := o.chunk.Reader.TermFieldReader(o.ctx, []byte(term), field, false, false, false)
			if err != nil {
				return nil, err
			}
			o.closers = append(o.closers, reader.Close)
			count += reader.Count()
			joined = append(joined, reader)
		}
		whole, err := joinPostings(joined)
		if err != nil {
			return nil, err
		}
		if whole != nil {
			joined = []index.TermFieldReader{whole}
		}
	}
	if len(joined) == 1 {
		return &postingsCursor{reader: joined[0], count: count}, nil
	}
	cursors := make([]cursor, len(joined)) // an index that cannot join
	for i, reader := range joined {
		cursors[i] = &postingsCursor{reader: reader, count: reader.Count()}
	}
	return scored{newSomeOf(cursors, 1), 1}, nil
}

// joinPostings merges many readers into one. It returns nil if the index cannot do that.
func joinPostings(readers []index.TermFieldReader) (index.TermFieldReader, error) {
	var joining index.OptimizableContext
	for _, reader := range readers {
		able, ok := reader.(index.Optimizable)
		if !ok {
			return nil, nil
		}
		var err error
		joining, err = able.Optimize("disjunction:unadorned", joining)
		if err != nil || joining == nil {
			return nil, err
		}
	}
	joined, err := joining.Finish()
	if err != nil || joined == nil {
		return nil, err
	}
	reader, _ := joined.(index.TermFieldReader)
	return reader, nil
}

// errTooMany stops an expansion.
var errTooMany = errors.New("too many terms")

// expand lists the terms of dict that pass accept, up to MaxExpansions, and closes dict.
func (o *opener) expand(dict index.FieldDict, accept func(term string) bool) (terms []string, err error) {
	defer dict.Close()
	for seen := 1; ; seen++ {
		entry, err := dict.Next()
		if err != nil || entry == nil {
			return terms, err
		}
		if seen%1024 == 0 && o.ctx.Err() != nil {
			return nil, o.ctx.Err()
		}
		if !accept(entry.Term) {
			continue
		}
		if len(terms) == o.limits.MaxExpansions {
			return nil, errTooMany
		}
		terms = append(terms, entry.Term)
	}
}

func (o *opener) tooMany(err error, f schema.Field, what string) error {
	if err == errTooMany {
		return refusef(dsl.TooManyClauses, "%s on field [%s] matches more than %d terms of one index chunk [search.max.expansions]", what, f.Path, o.limits.MaxExpansions)
	}
	return err
}

// matching returns the terms that match a pattern, or errTooMany.
func (o *opener) matching(f schema.Field, p pattern) ([]string, error) {
	dict, err := p.candidates(o.chunk.Reader, f.IndexName())
	if err != nil {
		return nil, err
	}
	if err := o.checkDictionary(f, p, uint64(dict.Cardinality())); err != nil {
		dict.Close()
		return nil, err
	}
	terms, err := o.expand(dict, func(term string) bool { return p.score(term) > 0 })
	if err == nil {
		terms, err = o.matchingIDs(terms, f, p)
	}
	return terms, err
}

func (o *opener) checkDictionary(f schema.Field, p pattern, terms uint64) error {
	if !p.anchored() && terms >= uint64(o.limits.MaxDictionary) {
		return refusef(dsl.TooManyClauses, "a pattern on field [%s] without a fixed beginning would look at more than "+
			"%d terms [search.max.leading.wildcard.terms]", f.Path, o.limits.MaxDictionary)
	}
	return nil
}

// anyMatching opens the documents with a term that matches, which score 1.
func (o *opener) anyMatching(f schema.Field, p pattern) (cursor, error) {
	if o.direct == nil {
		terms, err := o.matching(f, p)
		if err != nil {
			return nil, o.tooMany(err, f, "a pattern")
		}
		return o.anyTermIn(f, terms)
	}
	all, err := o.direct.Range(f.IndexName(), nil, nil)
	if err == nil {
		err = o.checkDictionary(f, p, all.Terms)
	}
	if err != nil {
		return nil, err
	}
	accept := matcherOf(p)
	if _, is := p.(prefixPattern); is {
		accept = nil
	}
	return o.termsIn(f, beginningWith(p), accept, exactLiteral(p))
}

// beginningWith returns the terms that begin as all matches of p do.
func beginningWith(p pattern) schema.Interval {
	return schema.Interval{Lo: p.start(), End: p.start() + "\xff"}
}

// termsIn opens the documents with a term in an interval that passes accept, which may be nil. They score 1.
// Every term that passes contains text.
func (o *opener) termsIn(f schema.Field, i schema.Interval, accept func(term []byte) bool, text []byte) (cursor, error) {
	if o.direct == nil {
		c, err := o.listedTerms(f, i, accept)
		return c, o.tooMany(err, f, "a pattern")
	}
	var c *setCursor
	for _, s := range o.termSpans(f, i, accept) {
		some, err := o.direct.Range(s.field, []byte(s.Lo), []byte(s.End))
		if err == nil && some.Terms > 0 && c == nil {
			c, err = o.newSet()
		}
		if err == nil && some.Terms > 0 {
			err = o.mark(s, text, c)
		}
		if err != nil {
			return nil, err
		}
	}
	if c == nil {
		return emptyCursor{}, nil
	}
	return c, nil
}

// mark adds the documents of some terms to c.
func (o *opener) mark(s termSpan, text []byte, c *setCursor) error {
	seen := 0
	docs, err := o.direct.MarkWithout(s.field, []byte(s.Lo), []byte(s.End), text, s.separators, func(term []byte) (bool, error) {
		seen++
		if seen%checkEvery == 0 && o.ctx.Err() != nil {
			return false, o.ctx.Err()
		}
		return s.accept == nil || s.accept(term), nil
	}, c.marks)
	c.count += docs
	return err
}

// listedTerms is like termsIn, for an index that only Bleve can read.
func (o *opener) listedTerms(f schema.Field, i schema.Interval, accept func(term []byte) bool) (cursor, error) {
	var cursors []cursor
	for _, s := range o.termSpans(f, i, accept) {
		terms, err := o.listTerms(s)
		if err != nil {
			return nil, err
		}
		c, err := o.anyTerm(s.field, terms)
		cursors = append(cursors, c)
		if err != nil {
			return nil, err
		}
	}
	return scored{newSomeOf(cursors, 1), 1}, nil
}

// listTerms lists up to MaxExpansions terms.
func (o *opener) listTerms(s termSpan) ([]string, error) {
	var last []byte
	if s.End != "" {
		last = []byte(s.End)
	}
	dict, err := o.chunk.Reader.FieldDictRange(s.field, []byte(s.Lo), last)
	if err != nil {
		return nil, err
	}
	return o.expand(dict, func(term string) bool {
		return s.Contains([]byte(term)) && (s.accept == nil || s.accept([]byte(term)))
	})
}

// pattern opens the documents with a matching term. Each scores as its best term.
func (o *opener) pattern(n patternNode, scores bool) (cursor, error) {
	fuzzy, is := n.pattern.(fuzzyPattern)
	if !is || !scores {
		return o.anyMatching(n.field, n.pattern)
	}
	var cursors []cursor
	for ; fuzzy.edits >= 0; fuzzy.edits-- {
		within, err := o.anyMatching(n.field, fuzzy)
		if err != nil {
			return nil, err
		}
		if isEmpty(within) {
			break
		}
		cursors = append(cursors, scored{within, 1 / float64(1+fuzzy.edits)})
	}
	return newBestOf(cursors, 0), nil
}

// rangeOf opens the documents with a value in an interval. Whole prefixes cover all documents except those at the two
// ends, which are checked individually. If that would take too many terms, every value is checked.
func (o *opener) rangeOf(n rangeNode) (cursor, error) {
	f := n.field
	switch some := o.chunk.times(n); {
	case some == allOfThem:
		return o.every()
	case some == noneOfThem || n.interval.Empty():
		return emptyCursor{}, nil
	}
	open := o.termRange
	if f.Ranged() && (f.Kind != schema.Timestamp || o.direct == nil) { // timestamps follow the log, which suits ordinals
		open = o.cover
	}
	c, err := open(n)
	if err == errTooMany && f.DocValues() {
		c, err = o.scan(n)
	}
	return c, o.tooMany(err, f, "a range")
}

// cover opens n by the prefixes of its field's terms.
func (o *opener) cover(n rangeNode) (cursor, error) {
	defer func(leaves int) { o.leaves = leaves + 1 }(o.leaves) // how many prefixes there are depends on the chunk's size
	cover := n.field.Cover(n.interval)
	var terms []string
	for _, span := range cover.Whole {
		dict, err := o.chunk.Reader.FieldDictRange(n.field.RangeName(), []byte(span.First), []byte(span.Last))
		if err != nil {
			return nil, err
		}
		more, err := o.expand(dict, func(string) bool { return true })
		if err != nil {
			return nil, err
		}
		terms = append(terms, more...)
		if len(terms) > o.limits.MaxExpansions {
			return nil, errTooMany
		}
	}
	whole, err := o.anyTerm(n.field.RangeName(), terms)
	if err != nil || len(cover.Edges) == 0 {
		return whole, err
	}
	edges, err := o.anyTerm(n.field.RangeName(), cover.Edges)
	if err != nil {
		return nil, err
	}
	inside, err := o.inside(edges, n)
	if err != nil {
		return nil, err
	}
	return scored{newSomeOf([]cursor{whole, inside}, 1), 1}, nil
}

// inside filters c to the documents with a value in the interval of n.
func (o *opener) inside(c cursor, n rangeNode) (cursor, error) {
	values, err := o.indexColumn(n.field)
	if err != nil {
		return nil, err
	}
	return &checked{cursor: c, accept: func(doc uint64) (bool, error) {
		terms, err := values.terms(doc)
		return slices.ContainsFunc(terms, n.interval.Contains), err
	}}, nil
}

// manyRangeTerms is the number of terms above which reading the column is faster than reading their posting lists.
const manyRangeTerms = 1024

// termRange opens n by the terms themselves, or by their ordinals.
func (o *opener) termRange(n rangeNode) (cursor, error) {
	if o.direct == nil {
		return o.listedTerms(n.field, n.interval, nil)
	}
	if n.field.DocValues() {
		docs, err := o.direct.Range(n.field.IndexName(), []byte(n.interval.Lo), []byte(n.interval.End))
		if err != nil || docs.Terms > manyRangeTerms {
			return &rangeCursor{docs: docs}, err
		}
	}
	return o.termsIn(n.field, n.interval, nil, nil)
}

// scan opens n by looking at the values of all documents that have the field.
func (o *opener) scan(n rangeNode) (cursor, error) {
	every, err := o.every()
	if err == nil && n.field.Kind != schema.Timestamp && !mayBeUnindexed(n.field) {
		every, err = o.having(n.field.Path)
	}
	if err != nil {
		return nil, err
	}
	return o.inside(every, n)
}
