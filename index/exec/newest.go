package exec

import (
	"bytes"
	"slices"
	"sort"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// scanRange is a part of a chunk whose hits all sort before the hits outside it.
type scanRange struct {
	inside cursor // nil: the whole chunk
	enough bool   // no hit outside is wanted
}

// nextRange returns the part of a chunk to search first, given its number of matches. A search that wants only the first
// hits by time or offset need not see all documents. If other chunks have filled the page, only documents that sort
// before its last hit matter. Otherwise the range is sized to hold two pages of evenly spread hits, multiplied by
// wide.
//
//	size=10, newest first, 64k records in an hour of which 2,000 match:   the last 36 s, 10 min, all
func (r *run) nextRange(matches uint64, wide int) (scanRange, error) {
	whole := scanRange{enough: true}
	first, last, ok := r.extent()
	if !ok || matches == 0 || !r.tuning.scanRanges {
		return whole, nil
	}
	k, prefix := r.program.leading(&r.chunk.Info)
	if k.offset && matches <= r.tuning.fewMatches && r.plan.search.TrackTotalHits == nil {
		return whole, nil
	}
	if r.plan.passed(r.chunk.Info) || r.last != nil && r.plan.sortsAfter(r.chunk.Info, r.last) {
		return scanRange{emptyCursor{}, true}, nil
	}
	after, filledTo := withoutPrefix(r.program.after, prefix), withoutPrefix(r.last, prefix)
	length := float64(wide*2*r.size) / max(1, r.expected(r.query)) * float64(last-first)
	from, to := after, filledTo
	if k.desc {
		from, to = to, from
	}
	if at, ok := k.wholeNumber(from); ok {
		first = max(first, at)
	}
	if at, ok := k.wholeNumber(to); ok {
		last = min(last, at)
	}
	_, filled := k.wholeNumber(filledTo)
	all := length >= float64(last-first)
	switch {
	case all && !filled && (after == nil || !k.offset && r.chunk.Untimed):
		return whole, nil // it may have records without a timestamp
	case first > last:
		return scanRange{emptyCursor{}, true}, nil
	case !all && k.desc:
		first = last - int64(length)
	case !all:
		last = first + int64(length)
	}
	inside, err := r.between(k, first, last)
	return scanRange{inside, all}, err
}

// leading returns the first sort key that can differ among the records of a chunk, and the parts of their keys before it.
// A scroll sorts by topic, partition and offset.
func (g *program) leading(c *Info) (k *sortKey, prefix []byte) {
	at := 0
	for ; at < len(g.sorts)-1 && sameInChunk(g.sorts[at].field); at++ {
		term := ownTerm(g.sorts[at].field.Path, dsl.Place{Topic: c.Topic, ID: dsl.ID{Partition: c.Partition}})
		prefix = g.sorts[at].appendTerm(prefix, []byte(term))
	}
	return &g.sorts[at], prefix
}

// withoutPrefix returns the rest of a key, or nil if it has another prefix.
func withoutPrefix(key, prefix []byte) []byte {
	if rest, has := bytes.CutPrefix(key, prefix); has {
		return rest
	}
	return nil
}

// extent returns the range of timestamps or offsets that can contain hits; records without a timestamp sort after it. ok
// is false unless the search wants only the first hits in such an order.
func (r *run) extent() (first, last int64, ok bool) {
	if !r.counted && !r.plan.counted(0) {
		return 0, 0, false
	}
	k, _ := r.program.leading(&r.chunk.Info)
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

// between opens the documents whose value of k is in [first, last].
func (r *run) between(k *sortKey, first, last int64) (cursor, error) {
	if k.offset {
		return r.offsetsIn(first, last+1)
	}
	return r.onField(fieldNode{field: k.field, node: rangeNode{k.field, k.field.DateRange(first, last)}}, false, maybe)
}
