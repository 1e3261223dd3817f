package exec

import (
	"math/bits"

	"github.com/chronik-stream/chronik/index/segment"
)

// Counts and aggregations read their documents in blocks of a thousand. A dashboard's panel covers millions of them, and
// a call through each layer for each one would be most of its cost. This file has the methods fill and keep of the
// cursors. A conjunction fills a block from its rarest part, and lets the others keep what they have of it.

// newBlock returns a buffer for fill.
func (o *opener) newBlock() []uint32 { return make([]uint32, o.tuning.blockDocs) }

// documentsOf returns c without the layers that only change scores.
func documentsOf(c cursor) cursor {
	switch c := c.(type) {
	case scored:
		return documentsOf(c.cursor)
	case boosted:
		return documentsOf(c.cursor)
	case *allOf:
		if len(c.order) == 1 {
			return documentsOf(c.order[0])
		}
	}
	return c
}

// fillBySeek implements fill for a cursor that has no faster way. It writes at most len(to) documents.
func fillBySeek(c cursor, from uint64, to []uint32) (docs []uint32, next uint64, err error) {
	for n := range to {
		doc, err := c.seek(from)
		if err != nil || doc == end {
			return to[:n], end, err
		}
		to[n], from = uint32(doc), doc+1
	}
	return to, from, nil
}

// keepBySeek does the same for keep.
func keepBySeek(c cursor, docs []uint32) ([]uint32, error) {
	return keepIf(docs, func(doc uint64) (bool, error) {
		at, err := c.seek(doc)
		return at == doc, err
	})
}

// keepIf filters docs in place.
func keepIf(docs []uint32, accept func(doc uint64) (bool, error)) ([]uint32, error) {
	kept := docs[:0]
	for _, doc := range docs {
		switch ok, err := accept(uint64(doc)); {
		case err != nil:
			return nil, err
		case ok:
			kept = append(kept, doc)
		}
	}
	return kept, nil
}

// subtract removes others from docs, in place. Both are ascending.
func subtract(docs, others []uint32) []uint32 {
	kept, at, other := 0, 0, 0
	for at < len(docs) && other < len(others) { // without branches, which could not be predicted
		ahead := int64(others[other]) - int64(docs[at])
		isAhead, isBehind := int(uint64(-ahead)>>63), int(uint64(ahead)>>63)
		docs[kept] = docs[at]
		kept, at, other = kept+isAhead, at+1-isBehind, other+1-isAhead
	}
	return docs[:kept+copy(docs[kept:], docs[at:])]
}

func (emptyCursor) fill(uint64, []uint32) ([]uint32, uint64, error) { return nil, end, nil }
func (emptyCursor) keep([]uint32) ([]uint32, error)                 { return nil, nil }

func (c *someOf) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	return fillBySeek(c, from, to)
}

func (u *union) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	return fillBySeek(u, from, to)
}

func (c *someOf) keep(docs []uint32) ([]uint32, error) { return keepBySeek(c, docs) }
func (u *union) keep(docs []uint32) ([]uint32, error)  { return keepBySeek(u, docs) }

func (c *wholeCursor) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	if from >= c.count {
		return nil, end, nil
	}
	docs := to[:min(uint64(len(to)), c.count-from)]
	for i := range docs {
		docs[i] = uint32(from) + uint32(i)
	}
	return docs, from + uint64(len(docs)), nil
}

func (c *wholeCursor) keep(docs []uint32) ([]uint32, error) { return docs, nil }

func (c *setCursor) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	n := 0
	for at, mask := from/64, ^uint64(0)<<(from%64); at < uint64(len(c.marks)); at, mask = at+1, ^uint64(0) {
		if n > len(to)-64 {
			return to[:n], 64 * at, nil
		}
		for word := c.marks[at] & mask; word != 0; word &= word - 1 {
			to[n] = uint32(64*at) + uint32(bits.TrailingZeros64(word))
			n++
		}
	}
	return to[:n], end, nil
}

func (c *setCursor) keep(docs []uint32) ([]uint32, error) {
	n := 0
	for _, doc := range docs { // without a branch, which could not be predicted
		docs[n] = doc
		n += int(c.marks[doc/64] >> (doc % 64) & 1)
	}
	return docs[:n], nil
}

func (c *termCursor) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	n := 0
	for n <= len(to)-segment.BlockDocs {
		if doc, err := c.seek(from); err != nil || doc == end {
			return to[:n], end, err
		}
		n += copy(to[n:], c.postings.Docs[c.at:c.n])
		c.at = c.n - 1
		from = c.stand(uint64(to[n-1])) + 1
	}
	return to[:n], from, nil
}

func (c *termCursor) keep(docs []uint32) ([]uint32, error) {
	kept := 0
	for i := 0; i < len(docs); {
		if doc, err := c.seek(uint64(docs[i])); err != nil || doc == end {
			return docs[:kept], err
		}
		if c.tuning.keepByColumn {
			if found, decided := c.postings.Keep(docs[i:]); decided > 0 {
				kept, i = kept+copy(docs[kept:], docs[i:i+found]), i+decided
				continue
			}
		}
		own, at := c.postings.Docs[:c.n], c.at
		for i < len(docs) && at < len(own) { // without branches, which could not be predicted
			ahead := int64(own[at]) - int64(docs[i])
			isAhead, isBehind := int(uint64(-ahead)>>63), int(uint64(ahead)>>63)
			docs[kept] = docs[i]
			kept, i, at = kept+1-isAhead-isBehind, i+1-isBehind, at+1-isAhead
		}
		c.at = min(at, c.n-1)
		c.stand(uint64(own[c.at]))
	}
	return docs[:kept], nil
}

func (c *allOf) fill(from uint64, to []uint32) (docs []uint32, next uint64, err error) {
	docs, next, err = c.order[0].fill(from, to)
	if err == nil {
		docs, err = keepAll(c.order[1:], docs)
	}
	return docs, next, err
}

func (c *allOf) keep(docs []uint32) ([]uint32, error) { return keepAll(c.order, docs) }

func keepAll(cursors []cursor, docs []uint32) (_ []uint32, err error) {
	for i := 0; i < len(cursors) && len(docs) > 0 && err == nil; i++ {
		docs, err = cursors[i].keep(docs)
	}
	return docs, err
}

func (c *perhaps) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	return c.must.fill(from, to)
}
func (c *perhaps) keep(docs []uint32) ([]uint32, error) { return c.must.keep(docs) }

func (c *without) fill(from uint64, to []uint32) (docs []uint32, next uint64, err error) {
	docs, next, err = c.cursor.fill(from, to)
	if err == nil {
		docs, err = c.drop(docs)
	}
	return docs, next, err
}

func (c *without) keep(docs []uint32) ([]uint32, error) {
	docs, err := c.cursor.keep(docs)
	if err != nil {
		return nil, err
	}
	return c.drop(docs)
}

func (c *without) drop(docs []uint32) ([]uint32, error) {
	c.unwanted = append(c.unwanted[:0], docs...)
	unwanted, err := c.not.keep(c.unwanted)
	return subtract(docs, unwanted), err
}

func (c *checked) fill(from uint64, to []uint32) (docs []uint32, next uint64, err error) {
	words := []cursor{c.cursor}
	if all, is := c.cursor.(*allOf); is && c.takesAny {
		words = all.order
		if c.seen == 0 { // a small sample
			to = to[:segment.BlockDocs]
		}
	}
	docs, next, err = words[0].fill(from, to)
	seen := len(docs)
	if err == nil && !c.rarestWordSuffices() {
		docs, err = keepAll(words[1:], docs)
	}
	if err == nil {
		docs, err = keepIf(docs, c.accept)
	}
	c.seen, c.found = c.seen+int64(seen), c.found+int64(len(docs))
	return docs, next, err
}

func (c *checked) keep(docs []uint32) ([]uint32, error) {
	docs, err := c.cursor.keep(docs)
	if err != nil {
		return nil, err
	}
	return keepIf(docs, c.accept)
}
