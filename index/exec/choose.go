package exec

import (
	"cmp"
	"slices"
)

// chooserOf returns c as a chooser, or nil if it cannot be one.
func (r *run) chooserOf(c cursor) chooser {
	if isConstant(c) {
		return constantChooser{c, r}
	}
	able, _ := c.(chooser)
	return able
}

// isConstant reports whether all documents of c have the same score. Then score does not depend on the position of c.
func isConstant(c cursor) bool {
	switch c := c.(type) {
	case scored, *setCursor, *wholeCursor, *rangeCursor:
		return true
	case *termCursor:
		return c.weigh == nil
	case boosted:
		return isConstant(c.cursor)
	case *allOf:
		return !slices.ContainsFunc(c.scored, func(c cursor) bool { return !isConstant(c) })
	}
	return false
}

// constantChooser only counts the remaining documents, once their score is too low.
type constantChooser struct {
	cursor
	run *run
}

func (c constantChooser) choose(target uint64, least float64, left *leftOut) (uint64, error) {
	left.best = c.score()
	if !(left.best < least) {
		return c.seek(target)
	}
	if c.run.counted {
		return end, nil
	}
	values, scans := documentsOf(c.cursor).(*rangeCursor) // it reads the value of every document; the others are cheap to count in full
	if scans {
		if done, err := c.countByTerms(values, left); done || err != nil {
			return end, err
		}
	}
	var buffer block
	for target != end {
		docs, next, err := c.fill(target, &buffer)
		if err := cmp.Or(err, c.run.ctx.Err()); err != nil {
			return end, err
		}
		if scans && len(docs) > 0 && left.docs > left.exactly {
			left.more = true
			break
		}
		left.docs, target = left.docs+int64(len(docs)), next
	}
	return end, nil
}

// countByTerms counts the rest of a range in the dictionary, if that is faster than reading values.
func (c constantChooser) countByTerms(values *rangeCursor, left *leftOut) (done bool, err error) {
	const valuesPerTerm = 8 // reading this many values takes as long as reading one term
	seen, wanted := c.run.found.Total, max(left.exactly, 0)
	if c.run.sure != nil || valuesPerTerm*min(values.docs.Terms, uint64(wanted)) > c.run.docs {
		return false, nil
	}
	most := seen + min(wanted, int64(c.run.docs))
	docs, err := values.docs.Count(most)
	if docs > 0 {
		left.docs, left.more = docs-seen, docs > most
	}
	return docs > 0, err
}

// shareEvery is the number of checked hits after which the count is shared with other chunks.
const shareEvery = 256

// shareWith makes the hits of other chunks count toward limit, too. all may be nil.
func (l *leftOut) shareWith(all counter, limit int64) {
	l.all, l.limit = all, limit
	l.share()
}

// share adds the new documents to the count of all chunks, and lowers exactly by what the others have counted.
func (l *leftOut) share() {
	if l.all != nil {
		others := l.all.Add(l.docs-l.shared) - l.docs
		l.shared, l.exactly = l.docs, min(l.exactly, l.limit-others)
	}
}
