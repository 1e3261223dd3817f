package exec

import (
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// stretchGrowth is how many times longer the next stretch is, where one had too few hits.
const stretchGrowth = 16

// A stretch is opened by terms, each of which costs some 15 µs in an index of ten segments. It is worth that where it spares
// reading the sort keys of so many documents: a timestamp has to be looked for in the dictionary.
const (
	maxStretchTerms   = 64
	offsetsPerTerm    = 64
	timestampsPerTerm = 16
)

// stretch is a part of a chunk: all hits that it has sort before those that it has not.
type stretch struct {
	inside cursor // nil: the whole chunk
	enough bool   // no hit outside is wanted
}

// stretch is where to look first in a chunk in which so many documents match. A search that wants the first hits by time or
// offset, and nothing else, need not see all. Where other chunks have filled the page, only what sorts before its last hit is
// wanted. Else the stretch is so long that it has twice the hits of a page, if they are spread evenly, and wide times that.
//
//	size=10, newest first, 64k records in an hour of which 2,000 match:   the last 36 s, 10 min, all
func (r *run) stretch(matches uint64, wide int) (stretch, error) {
	whole := stretch{enough: true}
	first, last, ok := r.extent()
	if !ok || matches == 0 {
		return whole, nil
	}
	k := &r.program.sorts[0]
	length := float64(wide*2*r.size) / max(1, r.expected(r.query)) * float64(last-first)
	from, to := r.program.after, r.last
	if k.desc {
		from, to = to, from
	}
	if at, ok := k.wholeNumber(from); ok {
		first = max(first, at)
	}
	if at, ok := k.wholeNumber(to); ok {
		last = min(last, at)
	}
	_, filled := k.wholeNumber(r.last)
	all := length >= float64(last-first)
	switch {
	case all && !filled && (r.program.after == nil || !k.offset && r.chunk.Untimed):
		return whole, nil // perhaps with records that are in no stretch of time
	case first > last:
		return stretch{emptyCursor{}, true}, nil
	case !all && k.desc:
		first = last - int64(length)
	case !all:
		last = first + int64(length)
	}
	inside, err := r.between(first, last, matches)
	if err != nil || inside == nil {
		return whole, err
	}
	return stretch{inside, all}, nil
}

// extent returns the range of timestamps or offsets that can contain hits; records without a timestamp sort after it. ok is
// false where the search wants more than the first hits by these.
func (r *run) extent() (first, last int64, ok bool) {
	if r.size == 0 || len(r.program.aggs) > 0 || r.program.group != nil || !r.plan.counted(0) {
		return 0, 0, false
	}
	k := &r.program.sorts[0]
	if k.offset {
		from, to := r.plan.visible(&r.chunk.Info)
		return from, to - 1, from < to
	}
	first, last, timed := r.chunk.span(k.field)
	first, last = narrowed(r.program.query, k.field, first, last)
	return first, last, timed && first <= last && k.missing == nil && !(k.missingFirst && r.chunk.Untimed)
}

// narrowed leaves out times of f that no match of n has. A record has one time in f.
func narrowed(n node, f schema.Field, first, last int64) (int64, int64) {
	switch n := n.(type) {
	case rangeNode:
		if n.field == f && first <= last && last-first+1 > 0 {
			least, count := first, int(last-first+1)
			from := func(term string) int64 { // the first time that does not sort before term
				return least + int64(sort.Search(count, func(i int) bool { return string(timeTerm(f, least+int64(i))) >= term }))
			}
			first = from(n.interval.Lo)
			if n.interval.End != "" {
				last = from(n.interval.End) - 1
			}
		}
	case fieldNode:
		return narrowed(n.node, f, first, last)
	case constantNode:
		return narrowed(n.node, f, first, last)
	case boolNode:
		for _, inner := range slices.Concat(n.must, n.filter) {
			first, last = narrowed(inner, f, first, last)
		}
	}
	return first, last
}

// expected estimates how many documents c has, taking the parts of a conjunction to be independent.
func (r *run) expected(c cursor) float64 {
	all, is := documentsOf(c).(*allOf)
	if !is {
		return float64(c.cost())
	}
	docs := float64(r.docs)
	for _, inner := range all.order {
		docs *= min(1, r.expected(inner)/float64(r.docs))
	}
	return docs
}

// between opens the documents whose first sort key is from first to last, and perhaps some close to them. It is nil where that costs
// more than to read the sort keys of all that match.
func (r *run) between(first, last int64, matches uint64) (cursor, error) {
	k := &r.program.sorts[0]
	if k.field.IsEventTime() {
		return r.onField(fieldNode{k.field, rangeNode{k.field, k.field.DateRange(first, last)}}, false, maybe)
	}
	if !k.offset {
		const reads = 4 * maxStretchTerms // which take as long as to open the terms
		_, all := r.program.query.(allNode)
		if times, err := r.numbers(k.field, reads); err != nil || times != nil && (!all || r.direct.Whole()) { // deleted documents have numbers, too
			return &betweenCursor{numbers: times, low: first, high: last}, err
		}
	}
	terms := k.stretchTerms(first, last, matches)
	if terms == nil {
		return nil, nil
	}
	return r.opener.open(terms, false, maybe)
}

// stretchTerms is between by terms.
func (k *sortKey) stretchTerms(first, last int64, matches uint64) node {
	if !k.offset {
		most := min(maxStretchTerms, matches/timestampsPerTerm)
		terms := k.field.Around(schema.TimestampTerm(first), schema.TimestampTerm(last), int(most))
		if terms == nil {
			return nil
		}
		return anyTermNode{schema.Field{Path: k.field.RangeName()}, terms}
	}
	if uint64(last-first) >= min(maxStretchTerms, matches/offsetsPerTerm) {
		return nil
	}
	var terms []string
	for offset := first; offset <= last; offset++ {
		terms = append(terms, schema.OffsetTerm(offset))
	}
	return anyTermNode{schema.Field{Path: schema.IDField}, terms}
}

// narrow leaves of the query what inside has.
func (r *run) narrow(inside cursor) {
	if _, all := r.program.query.(allNode); all {
		r.query = inside
		return
	}
	r.query = newAllOf([]cursor{r.query}, []cursor{inside})
}

// betweenCursor walks the documents whose numbers are from low to high.
type betweenCursor struct {
	place
	numbers   *inverted.Numbers
	low, high int64
}

func (c *betweenCursor) cost() uint64   { return c.numbers.AtMost(c.low, c.high) }
func (c *betweenCursor) score() float64 { return 1 }

func (c *betweenCursor) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	doc, ok := c.numbers.Next(target, c.low, c.high)
	if !ok {
		doc = end
	}
	return c.stand(doc), nil
}
