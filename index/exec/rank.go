package exec

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/index/stats"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// dictionaryPart is the terms of one type in one segment.
type dictionaryPart struct {
	ordinalSpan
	numbers bool // they are JSON numbers in a Dynamic field
	ordered bool // their values ascend strictly, and no record has to be read for them
}

// parts divides all ordinals above 0 of a column that hasOrdinals.
func (c *column) parts() (parts []dictionaryPart, err error) {
	for from := uint64(1); from < c.indexed.Ordinals(); {
		_, end := c.indexed.Segment(from)
		part := dictionaryPart{ordered: true}
		if c.field.Kind == mapping.Dynamic {
			term, err := c.termAt(uint32(from))
			if err != nil {
				return nil, err
			}
			_, end, err = c.indexed.Between(from, term, mapping.TypeEnd(term))
			if err != nil {
				return nil, err
			}
			_, isString := mapping.StringOf(term)
			_, isNumber := c.field.Number(term)
			part.numbers = mapping.IsNumber(term)
			part.ordered = !c.field.InRecord(term) && !(isString && isNumber) // "1" and "1.0" are equal, or sort as text
		}
		if end <= from {
			return nil, segment.ErrFormat
		}
		part.ordinalSpan = ordinalSpan{uint32(from), uint32(end)}
		parts = append(parts, part)
		from = end
	}
	return parts, nil
}

// termAt returns a copy of the term of an ordinal above 0.
func (c *column) termAt(ordinal uint32) (term []byte, err error) {
	err = c.indexed.Walk(uint64(ordinal), false, func(_ uint64, found []byte) { term = append([]byte{}, found...) })
	return term, err
}

// rank compares documents by their first sort key without decoding it. Of two ranks with the same scale, the one with the
// lower place sorts first, and equal places mean equal values.
type rank struct {
	scale int
	place uint64
}

// unranked is the scale of a document that only its key can place.
const unranked = 0

// ranker finds the few documents whose keys are worth building: the first ones of a search, a bucket or a group.
type ranker struct {
	run      *run
	key      *sortKey
	values   *column          // nil for a key that is no field
	scales   []dictionaryPart // the ordered ones, after that of the documents without a value
	decisive bool             // there is no further sort key, so the offset breaks a tie
	next     *ranker          // breaks the ties of contenders; nil if only their keys can

	memory              *budget.Meter
	ordinals            []uint32 // the remaining fields are buffers
	docs, leaders, tied []uint32
}

// newRanker returns nil if the index cannot rank by the first of keys. values are their columns.
func (r *run) newRanker(keys []sortKey, values []*column) (*ranker, error) {
	if !r.tuning.ranks {
		return nil, nil
	}
	k := &ranker{run: r, key: &keys[0], values: values[0], decisive: len(keys) == 1, memory: r.limits.Memory}
	if k.key.score || k.key.offset {
		return k, nil
	}
	if !k.values.hasOrdinals() {
		return nil, nil
	}
	parts, err := k.values.parts()
	k.scales = slices.Insert(slices.DeleteFunc(parts, func(p dictionaryPart) bool { return !p.ordered }), 0, dictionaryPart{ordinalSpan: ordinalSpan{0, 1}})
	return k, err
}

// rankerOfBlocks is newRanker for contenders. The documents of a block have the same score.
func (r *run) rankerOfBlocks(keys []sortKey, values []*column) (*ranker, error) {
	switch {
	case len(keys) == 0:
		return r.newRanker([]sortKey{{offset: true}}, []*column{nil})
	case keys[0].score:
		return r.rankerOfBlocks(keys[1:], values[1:])
	}
	k, err := r.newRanker(keys, values)
	if k != nil && err == nil && !k.key.offset {
		k.next, err = r.rankerOfBlocks(keys[1:], values[1:])
	}
	return k, err
}

func (k *ranker) of(doc uint64, score float64) rank {
	r := rank{scale: 1}
	switch {
	case k.key.score:
		r.place = stats.SortableBits(score)
	case k.key.offset:
		r.place = uint64(k.run.offset(doc))
	default:
		ordinal, single := k.values.indexed.Ordinal(doc)
		if !single {
			return rank{}
		}
		r = rank{k.scaleOf(uint32(ordinal)), ordinal}
	}
	if k.key.desc {
		r.place = ^r.place
	}
	return r
}

func (k *ranker) scaleOf(ordinal uint32) int {
	for i := len(k.scales) - 1; i >= 0; i-- {
		if k.scales[i].has(ordinal) {
			return i + 1
		}
	}
	return unranked
}

// contenders returns those of a block of documents that can be among its first n, in ascending order. They are valid until the
// next call. k is nil, or from rankerOfBlocks.
func (k *ranker) contenders(docs []uint32, n int) (_ []uint32, err error) {
	if k == nil || len(docs) <= n {
		return docs, nil
	}
	k.ordinals, err = resized(k.ordinals, len(docs), k.memory)
	if err != nil {
		return nil, err
	}
	k.docs, err = resized(k.docs, len(docs), k.memory)
	if err != nil {
		return nil, err
	}
	k.tied, err = resized(k.tied, len(docs), k.memory)
	if err != nil {
		return nil, err
	}
	if k.key.offset {
		for i, doc := range docs { // a chunk with a wider range of offsets has them all as contenders
			offset := k.run.offset(uint64(doc)) - k.run.chunk.Base
			if offset < 0 || offset >= math.MaxUint32 {
				return docs, nil
			}
			k.ordinals[i] = uint32(offset)
		}
		return k.appendFirst(k.docs[:0], docs, k.ordinals, ordinalSpan{0, math.MaxUint32}, n, true)
	}
	k.values.indexed.OrdinalsOf(docs, k.ordinals)
	type extent struct{ scale, from, end int } // of a scale among docs, which is mostly that of its segment
	var few [8]extent
	first, seen := k.docs[:0], few[:0]
	recent, at := ordinalSpan{}, 0
	for i, ordinal := range k.ordinals {
		if !recent.has(ordinal) {
			scale := k.scaleOf(ordinal)
			if scale == unranked {
				first = append(first, docs[i])
				continue
			}
			recent = k.scales[scale-1].ordinalSpan
			at = slices.IndexFunc(seen, func(e extent) bool { return e.scale == scale })
			if at < 0 {
				at = len(seen)
				seen = append(seen, extent{scale: scale, from: i})
			}
		}
		seen[at].end = i + 1
	}
	for _, e := range seen {
		span := k.scales[e.scale-1].ordinalSpan
		oneSegment := span.from > 0 || k.run.snapshot.Segments() == 1 // which has its documents in offset order
		first, err = k.appendFirst(first, docs[e.from:e.end], k.ordinals[e.from:e.end], span, n, k.decisive && oneSegment)
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(first)
	return first, nil
}

// appendFirst appends the contenders among the documents whose ordinals are in a span. With inOrder, the earlier of two
// documents wins a tie.
func (k *ranker) appendFirst(to, docs, ordinals []uint32, span ordinalSpan, n int, inOrder bool) ([]uint32, error) {
	flip := uint32(0)
	if k.key.desc {
		flip = math.MaxUint32
	}
	leaders, bar := k.leaders[:0], uint32(math.MaxUint32)
	for i := range ordinals {
		if flip != 0 { // times mostly ascend, so the bar is soon final
			i = len(ordinals) - 1 - i
		}
		if place := ordinals[i] ^ flip; (place < bar || len(leaders) < n) && span.has(ordinals[i]) {
			at, _ := slices.BinarySearch(leaders, place)
			leaders = slices.Insert(leaders[:min(len(leaders), n-1)], at, place)
			bar = leaders[len(leaders)-1]
		}
	}
	k.leaders = leaders
	below, _ := slices.BinarySearch(leaders, bar)
	tied, room := k.tied[:0], len(leaders)-below
	for i, ordinal := range ordinals {
		switch place := ordinal ^ flip; {
		case place > bar || !span.has(ordinal):
		case place < bar:
			to = append(to, docs[i])
		case !inOrder || len(tied) < room:
			tied = append(tied, docs[i])
		}
	}
	tied, err := k.next.contenders(tied, room)
	return append(to, tied...), err
}
