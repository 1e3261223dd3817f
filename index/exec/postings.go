package exec

import (
	"cmp"
	"math/bits"

	"github.com/chronik-stream/chronik/index/segment"
)

// termCursor walks the documents of one term, or of a range of values, in blocks.
type termCursor struct {
	place
	postings *segment.Postings
	tuning   *tuning
	at, n    int   // in its block
	weigh    *bm25 // nil: every document scores 1
	wide     bool  // it is a range of more than tuning.manyRangeTerms

	counts  *segment.Counts // for the current block, if they have been read
	counted bool
	scored  int // how many documents of the block were scored individually
}

func (o *opener) newTermCursor(postings *segment.Postings, weigh *bm25) (*termCursor, error) {
	return &termCursor{postings: postings, tuning: o.tuning, weigh: weigh}, o.limits.Memory.Add(leafCost + postings.Bytes)
}

func (c *termCursor) cost() uint64 { return c.postings.Count }

func (c *termCursor) score() float64 {
	if c.weigh == nil {
		return 1
	}
	c.scored++
	if c.scored == c.tuning.manyScored {
		c.count()
	}
	if c.counted {
		return c.weigh.score(c.counts.Freqs[c.at], c.counts.Lengths[c.at])
	}
	return c.weigh.score(c.postings.Freq(c.at), c.postings.Length(c.at))
}

// count reads what the scores of the block need.
func (c *termCursor) count() {
	if !c.counted {
		c.readCounts()
	}
}

func (c *termCursor) readCounts() {
	if c.counts == nil {
		c.counts = new(segment.Counts)
	}
	c.postings.ReadCounts(c.n, c.counts)
	c.counted = true
}

func (c *termCursor) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	for {
		const stride = 8
		for c.at+stride < c.n && uint64(c.postings.Docs[c.at+stride]) <= target {
			c.at += stride
		}
		for ; c.at < c.n; c.at++ {
			if doc := uint64(c.postings.Docs[c.at]); doc >= target {
				return c.stand(doc), nil
			}
		}
		if err := c.next(target); err != nil || c.n == 0 {
			return c.stand(end), err
		}
	}
}

func (c *termCursor) choose(target uint64, least float64, left *leftOut) (uint64, error) {
	doc, err := c.seek(target)
	if err != nil || doc == end || c.weigh == nil {
		return doc, err
	}
	scoresLess := func(b segment.Bound) bool { return c.weigh.score(b.Freq, b.Length) < least }
	for c.n > 0 {
		if scoresLess(c.postings.Bound()) {
			left.addUnscored(uint64(c.n - c.at))
			c.at = c.n
		}
		for ; c.at < c.n; c.at++ {
			c.count()
			score := c.weigh.score(c.counts.Freqs[c.at], c.counts.Lengths[c.at])
			if score >= least {
				return c.stand(uint64(c.postings.Docs[c.at])), nil
			}
			left.add(score)
		}
		skipped, err := c.postings.SkipWhile(scoresLess)
		left.addUnscored(skipped)
		err = cmp.Or(err, c.readBlock())
		if err != nil {
			return end, err
		}
	}
	return c.stand(end), nil
}

// next reads the next block, which begins at target or before.
func (c *termCursor) next(target uint64) error {
	if c.n == 0 && target > 0 || c.n > 0 && target > uint64(c.postings.Docs[c.n-1])+1 {
		if err := c.postings.Skip(target); err != nil {
			return err
		}
	}
	return c.readBlock()
}

func (c *termCursor) readBlock() (err error) {
	c.at, c.counted, c.scored = 0, false, 0
	c.n, err = c.postings.Next()
	return err
}

// wholeCursor walks all documents of a chunk from which nothing was deleted.
type wholeCursor struct {
	place
	count uint64
}

func (c *wholeCursor) cost() uint64   { return c.count }
func (c *wholeCursor) score() float64 { return 1 }

func (c *wholeCursor) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	if target >= c.count {
		target = end
	}
	return c.stand(target), nil
}

// setCursor walks documents that are marked in a set, which score 1.
type setCursor struct {
	place
	marks []uint64 // a bit for each document
	count uint64
}

// newSet returns a setCursor without documents.
func (o *opener) newSet() (*setCursor, error) {
	if err := o.limits.Memory.Add(int64(o.snapshot.Docs() / 8)); err != nil {
		return nil, err
	}
	return &setCursor{marks: make([]uint64, o.snapshot.Docs()/64+1)}, nil
}

// marked opens the documents of the terms that add gives to a Marker.
func (o *opener) marked(add func(*segment.Marker) error) (cursor, error) {
	c, err := o.newSet()
	if err != nil {
		return nil, err
	}
	m := o.snapshot.NewMarker(c.marks)
	if err := add(m); err != nil {
		return nil, err
	}
	c.count, err = m.Finish()
	return c, err
}

func (c *setCursor) add(docs []uint32) {
	c.count += uint64(len(docs))
	for _, doc := range docs {
		c.marks[doc/64] |= 1 << (doc % 64)
	}
}

func (c *setCursor) cost() uint64   { return c.count }
func (c *setCursor) score() float64 { return 1 }

func (c *setCursor) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	if target/64 >= uint64(len(c.marks)) {
		return c.stand(end), nil
	}
	word := c.marks[target/64] >> (target % 64) << (target % 64)
	for at := target / 64; ; word = c.marks[at] {
		if word != 0 {
			return c.stand(64*at + uint64(bits.TrailingZeros64(word))), nil
		}
		at++
		if at == uint64(len(c.marks)) {
			return c.stand(end), nil
		}
	}
}
