package exec

import (
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/mapping"
)

// stretchGrowth is the factor by which a stretch grows after it had too few hits.
const stretchGrowth = 16

// A stretch of offsets is opened by terms, each of which costs about 15 µs in an index of ten segments. That pays off if
// it avoids reading the sort keys of this many documents.
const (
	maxStretchTerms = 64
	offsetsPerTerm  = 64
)

// stretch is a part of a chunk whose hits all sort before the hits outside it.
type stretch struct {
	inside cursor // nil: the whole chunk
	enough bool   // no hit outside is wanted
}

// stretch returns the part of a chunk to search first, given its number of matches. A search that wants only the first
// hits by time or offset need not see all documents. If other chunks have filled the page, only documents that sort
// before its last hit matter. Otherwise the stretch is sized to hold two pages of evenly spread hits, multiplied by
// wide.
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
		return whole, nil // it may have records without a timestamp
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

// extent returns the range of timestamps or offsets that can contain hits; records without a timestamp sort after it. ok
// is false unless the search wants only the first hits in such an order.
func (r *run) extent() (first, last int64, ok bool) {
	if r.program.group != nil || !r.counted && !r.plan.counted(0) {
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

// narrowed shrinks a time range of f to what n can match. A record has one time in f.
func narrowed(n node, f mapping.Field, first, last int64) (int64, int64) {
	switch n := n.(type) {
	case rangeNode:
		if n.field == f && first <= last && last-first+1 > 0 {
			least, count := first, int(last-first+1)
			from := func(termOf func(mapping.Field, int64) []byte, term string) int64 { // the first time that does not sort before term
				return least + int64(sort.Search(count, func(i int) bool { return string(termOf(f, least+int64(i))) >= term }))
			}
			first = from(lastTimeTerm, n.interval.Lo)
			if n.interval.End != "" {
				last = from(timeTerm, n.interval.End) - 1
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

// between opens the documents whose first sort key is in [first, last]. It returns nil if that costs more than reading
// the sort keys of all matches.
func (r *run) between(first, last int64, matches uint64) (cursor, error) {
	if k := &r.program.sorts[0]; !k.offset {
		return r.onField(fieldNode{field: k.field, node: rangeNode{k.field, k.field.DateRange(first, last)}}, false, maybe)
	}
	if uint64(last-first) >= min(maxStretchTerms, matches/offsetsPerTerm) {
		return nil, nil
	}
	var terms []string
	for offset := first; offset <= last; offset++ {
		terms = append(terms, mapping.OffsetTerm(offset))
	}
	return r.opener.open(anyTermNode{mapping.Field{Path: mapping.IDField}, terms}, false, maybe)
}
