package exec

import (
	"cmp"
	"slices"
)

// chooserOf returns c as a chooser, or nil if it cannot be one.
func (r *run) chooserOf(c cursor) chooser {
	if !r.tuning.skipByScore {
		return nil
	}
	if isConstant(c) {
		return constantChooser{c, r}
	}
	able, _ := c.(chooser)
	return able
}

// isConstant reports whether all documents of c have the same score. Then score does not depend on the position of c.
func isConstant(c cursor) bool {
	switch c := c.(type) {
	case scored, *setCursor, *wholeCursor:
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
	term, _ := documentsOf(c.cursor).(*termCursor)
	if term != nil && term.postings.Exact && c.run.verifier == nil {
		left.docs = int64(term.postings.Count) - c.run.found.Total
		return end, nil
	}
	wide := term != nil && term.wide // the others are cheap to count in full
	buffer := c.run.newBlock()
	for target != end {
		docs, next, err := c.fill(target, buffer)
		if err := cmp.Or(err, c.run.ctx.Err()); err != nil {
			return end, err
		}
		if wide && len(docs) > 0 && left.docs > left.exactly {
			left.more = true
			break
		}
		left.docs, target = left.docs+int64(len(docs)), next
	}
	return end, nil
}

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
