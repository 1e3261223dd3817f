package exec

import (
	"errors"
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/index/segment"
)

// errTooMany stops an expansion.
var errTooMany = errors.New("too many terms")

func (o *opener) tooMany(err error, f mapping.Field, what string) error {
	if err == errTooMany {
		return dsl.Errorf(dsl.TooManyClauses, "%s on field [%s] matches more than %d terms of one index chunk [search.max.expansions]", what, f.Path, o.limits.MaxExpansions)
	}
	return err
}

// matching returns the sorted terms of a field with positions that match a pattern, or errTooMany if there are more than MaxExpansions.
func (o *opener) matching(f mapping.Field, p pattern.Pattern) ([]string, error) {
	if err := o.checkDictionary(f, p); err != nil {
		return nil, err
	}
	found, terms := map[string]bool{}, o.selection(termSpan{Interval: pattern.Candidates(p), accept: pattern.Matcher(p)})
	err := o.snapshot.EachTerm(f.IndexName(), terms.Lo, terms.End, func(term []byte, _ uint64) error {
		wanted, err := terms.Accept(term)
		if wanted {
			found[string(term)] = true
		}
		if len(found) > o.limits.MaxExpansions {
			return errTooMany
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(found)), nil
}

func (o *opener) checkDictionary(f mapping.Field, p pattern.Pattern) error {
	if p.Anchored() {
		return nil
	}
	terms, err := o.snapshot.CountTerms(f.IndexName(), nil, nil)
	if err == nil && terms >= uint64(o.limits.MaxDictionary) {
		return dsl.Errorf(dsl.TooManyClauses, "a pattern on field [%s] without a fixed beginning would look at more than "+
			"%d terms [search.max.leading.wildcard.terms]", f.Path, o.limits.MaxDictionary)
	}
	return err
}

// anyMatching opens the documents with a term that matches, which score 1.
func (o *opener) anyMatching(f mapping.Field, p pattern.Pattern) (cursor, error) {
	if err := o.checkDictionary(f, p); err != nil {
		return nil, err
	}
	accept := pattern.Matcher(p)
	if _, is := p.(pattern.Prefix); is {
		accept = nil
	}
	return o.termsIn(f, pattern.Candidates(p), accept, pattern.Contained(p))
}

// termsIn opens the documents with a term in an interval that passes accept, which may be nil. They score 1.
// Every term that passes contains text.
func (o *opener) termsIn(f mapping.Field, i mapping.Interval, accept func(term []byte) bool, text segment.Contained) (cursor, error) {
	own := termSpan{field: f.IndexName(), Interval: i, accept: accept, text: text}
	ids, err := o.idSpans(f, own)
	if err != nil {
		return nil, err
	}
	var spans []termSpan
	for _, s := range append(ids, own) {
		terms, err := o.snapshot.CountTerms(s.field, []byte(s.Lo), []byte(s.End))
		if err != nil {
			return nil, err
		}
		if terms > 0 {
			spans = append(spans, s)
		}
	}
	if len(spans) == 0 {
		return emptyCursor{}, nil
	}
	return o.marked(func(m *segment.Marker) (err error) {
		for i := 0; i < len(spans) && err == nil; i++ {
			err = m.AddAll(spans[i].field, o.selection(spans[i]))
		}
		return err
	})
}

// selection returns the terms of a span. Walking them ends with the search.
func (o *opener) selection(s termSpan) segment.Selection {
	seen := 0
	accept := func(term []byte) (bool, error) {
		seen++
		if seen%checkEvery == 0 && o.ctx.Err() != nil {
			return false, o.ctx.Err()
		}
		return s.accept == nil || s.accept(term), nil
	}
	return segment.Selection{Lo: []byte(s.Lo), End: []byte(s.End), Accept: accept, Text: s.text, Separators: s.separators}
}

// pattern opens the documents with a matching term. Each scores as its best term.
func (o *opener) pattern(n patternNode, scores bool) (cursor, error) {
	fuzzy, is := n.pattern.(pattern.Fuzzy)
	if !is || !scores {
		return o.anyMatching(n.field, n.pattern)
	}
	var cursors []cursor
	for ; fuzzy.Edits >= 0; fuzzy.Edits-- {
		within, err := o.anyMatching(n.field, fuzzy)
		if err != nil {
			return nil, err
		}
		if isEmpty(within) {
			break
		}
		cursors = append(cursors, scored{within, 1 / float64(1+fuzzy.Edits)})
	}
	return o.newBestOf(cursors, 0), nil
}

// rangeOf opens the documents with a value in an interval.
func (o *opener) rangeOf(n rangeNode) (cursor, error) {
	switch some := o.chunk.times(n); {
	case some == allOfThem:
		return o.every()
	case some == noneOfThem || n.interval.Empty():
		return emptyCursor{}, nil
	case !n.field.DocValues():
		return o.termsIn(n.field, n.interval, nil, segment.Contained{})
	}
	postings, terms, err := o.snapshot.Between(n.field.IndexName(), []byte(n.interval.Lo), []byte(n.interval.End))
	if err != nil {
		return nil, err
	}
	c, err := o.newTermCursor(postings, nil)
	c.wide = terms > o.tuning.manyRangeTerms
	return c, err
}
