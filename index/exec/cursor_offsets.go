package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// spanCursor walks runs of adjacent documents. It includes deleted ones.
type spanCursor struct {
	place
	spans []segment.Span // those that it has not passed
	count uint64
}

// offsetsIn opens the documents with the offsets [from, end). A segment has them in offset order, so this reads none.
func (o *opener) offsetsIn(from, end int64) (cursor, error) {
	c := &spanCursor{spans: o.snapshot.Spans(from, end)}
	for _, s := range c.spans {
		c.count += s.End - s.From
	}
	switch {
	case c.count == 0:
		return emptyCursor{}, nil
	case o.snapshot.Whole():
		return c, nil
	}
	live, err := o.live()
	if err != nil {
		return nil, err
	}
	return newAllOf([]cursor{c}, []cursor{live}), nil
}

func (c *spanCursor) cost() uint64   { return c.count }
func (c *spanCursor) score() float64 { return 1 }

func (c *spanCursor) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	for ; len(c.spans) > 0; c.spans = c.spans[1:] {
		if target < c.spans[0].End {
			return c.stand(max(target, c.spans[0].From)), nil
		}
	}
	return c.stand(end), nil
}

func (c *spanCursor) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	from, _ = c.seek(from)
	if from == end {
		return nil, end, nil
	}
	return (&wholeCursor{count: c.spans[0].End}).fill(from, to)
}

func (c *spanCursor) keep(docs []uint32) ([]uint32, error) {
	kept := docs[:0]
	for _, s := range c.spans {
		from, _ := slices.BinarySearch(docs, uint32(s.From))
		to, _ := slices.BinarySearch(docs, uint32(s.End))
		kept = append(kept, docs[from:to]...)
		docs = docs[to:]
	}
	return kept, nil
}
