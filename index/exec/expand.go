package exec

import (
	"errors"
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// anyTerm opens the documents that have any of the terms, which score 1.
func (o *opener) anyTerm(field string, terms []string) (cursor, error) {
	switch len(terms) {
	case 0:
		return emptyCursor{}, nil
	case 1:
		return o.term(termNode{mapping.Field{Path: field}, terms[0]}, false)
	}
	return o.anyOf(field, terms, false)
}

// errTooMany stops an expansion.
var errTooMany = errors.New("too many terms")

// expand returns the sorted terms of spans without their prefixes, or errTooMany if there are more than MaxExpansions.
func (o *opener) expand(spans []termSpan) ([]string, error) {
	found, seen := map[string]bool{}, 0
	for _, s := range spans {
		err := o.snapshot.EachTerm(s.field, []byte(s.Lo), []byte(s.End), func(term []byte, _ uint64) error {
			seen++
			if seen%checkEvery == 0 && o.ctx.Err() != nil {
				return o.ctx.Err()
			}
			if s.accept == nil || s.accept(term) {
				found[string(term[len(s.prefix):])] = true
			}
			if len(found) > o.limits.MaxExpansions {
				return errTooMany
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}

func (o *opener) tooMany(err error, f mapping.Field, what string) error {
	if err == errTooMany {
		return refusef(dsl.TooManyClauses, "%s on field [%s] matches more than %d terms of one index chunk [search.max.expansions]", what, f.Path, o.limits.MaxExpansions)
	}
	return err
}

// matching returns the terms that match a pattern, or errTooMany.
func (o *opener) matching(f mapping.Field, p pattern) ([]string, error) {
	if err := o.checkDictionary(f, p); err != nil {
		return nil, err
	}
	return o.expand(o.termSpans(f, beginningWith(p), matcherOf(p)))
}

func (o *opener) checkDictionary(f mapping.Field, p pattern) error {
	if p.anchored() {
		return nil
	}
	all, err := o.snapshot.Range(f.IndexName(), nil, nil)
	if err == nil && all.Terms >= uint64(o.limits.MaxDictionary) {
		return refusef(dsl.TooManyClauses, "a pattern on field [%s] without a fixed beginning would look at more than "+
			"%d terms [search.max.leading.wildcard.terms]", f.Path, o.limits.MaxDictionary)
	}
	return err
}

// anyMatching opens the documents with a term that matches, which score 1.
func (o *opener) anyMatching(f mapping.Field, p pattern) (cursor, error) {
	if err := o.checkDictionary(f, p); err != nil {
		return nil, err
	}
	accept := matcherOf(p)
	if _, is := p.(prefixPattern); is {
		accept = nil
	}
	return o.termsIn(f, beginningWith(p), accept, exactLiteral(p))
}

// beginningWith returns the terms that begin as all matches of p do.
func beginningWith(p pattern) mapping.Interval {
	return mapping.Interval{Lo: p.start(), End: p.start() + "\xff"}
}

// termsIn opens the documents with a term in an interval that passes accept, which may be nil. They score 1.
// Every term that passes contains text.
func (o *opener) termsIn(f mapping.Field, i mapping.Interval, accept func(term []byte) bool, text []byte) (cursor, error) {
	var c *setCursor
	for _, s := range o.termSpans(f, i, accept) {
		some, err := o.snapshot.Range(s.field, []byte(s.Lo), []byte(s.End))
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
	docs, err := o.snapshot.MarkWithout(s.field, []byte(s.Lo), []byte(s.End), text, s.separators, func(term []byte) (bool, error) {
		seen++
		if seen%checkEvery == 0 && o.ctx.Err() != nil {
			return false, o.ctx.Err()
		}
		return s.accept == nil || s.accept(term), nil
	}, c.marks)
	c.count += docs
	return err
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
	if f.Ranged() && f.Kind != mapping.Timestamp { // timestamps follow the log, which suits ordinals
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
	var spans []termSpan
	for _, span := range cover.Whole {
		spans = append(spans, termSpan{field: n.field.RangeName(), Interval: mapping.Interval{Lo: span.First, End: span.Last + "\x00"}})
	}
	terms, err := o.expand(spans)
	if err != nil {
		return nil, err
	}
	whole, err := o.anyTerm(n.field.RangeName(), terms)
	if err != nil || len(cover.Edges) == 0 {
		return whole, err
	}
	edges, err := o.anyTerm(n.field.RangeName(), cover.Edges)
	if err != nil {
		return nil, err
	}
	return scored{newSomeOf([]cursor{whole, o.inside(edges, n)}, 1), 1}, nil
}

// inside filters c to the documents with a value in the interval of n.
func (o *opener) inside(c cursor, n rangeNode) cursor {
	values := o.indexColumn(n.field)
	return &checked{cursor: c, accept: func(doc uint64) (bool, error) {
		terms, err := values.terms(doc)
		return slices.ContainsFunc(terms, n.interval.Contains), err
	}}
}

// manyRangeTerms is the number of terms above which reading the column is faster than reading their posting lists.
const manyRangeTerms = 1024

// termRange opens n by the terms themselves, or by their ordinals.
func (o *opener) termRange(n rangeNode) (cursor, error) {
	if n.field.DocValues() {
		docs, err := o.snapshot.Range(n.field.IndexName(), []byte(n.interval.Lo), []byte(n.interval.End))
		if err != nil || docs.Terms > manyRangeTerms {
			return &rangeCursor{docs: docs}, err
		}
	}
	return o.termsIn(n.field, n.interval, nil, nil)
}

// scan opens n by looking at the values of all documents that have the field.
func (o *opener) scan(n rangeNode) (cursor, error) {
	every, err := o.every()
	if err == nil && n.field.Kind != mapping.Timestamp && !mayBeUnindexed(n.field) {
		every, err = o.having(n.field.Path)
	}
	if err != nil {
		return nil, err
	}
	return o.inside(every, n), nil
}
