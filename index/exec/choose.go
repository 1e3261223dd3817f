package exec

import (
	"cmp"
	"slices"
	"sort"
)

// chooserOf returns c as a chooser, or nil if it cannot be one.
func (r *run) chooserOf(c cursor) chooser {
	if r.direct != nil && isConstant(c) {
		return constantChooser{c, r}
	}
	able, _ := c.(chooser)
	return able
}

// isConstant reports whether all documents of c have the same score. Then score does not depend on where c stands.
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
	if left.best = c.score(); !(left.best < least) {
		return c.seek(target)
	}
	all := documentsOf(c.cursor)
	values, scans := all.(*rangeCursor) // it reads the value of every document; the others are cheap to count in full
	if scans {
		if done, err := c.countByTerms(values, left); done || err != nil {
			return end, err
		}
	}
	var docs manyDocs
	for {
		n, err := fill(all, target, &docs)
		if err = cmp.Or(err, c.run.ctx.Err()); err != nil || n == 0 {
			return end, err
		}
		if scans && left.docs > left.exactly {
			left.more = true
			return end, nil
		}
		left.docs, target = left.docs+int64(n), uint64(docs[n-1])+1
	}
}

// countByTerms counts the rest of a range in the dictionary, if that is faster than reading values.
func (c constantChooser) countByTerms(values *rangeCursor, left *leftOut) (done bool, err error) {
	const valuesPerTerm = 8 // that take as long to read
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

// choose does not check documents that score too little, once enough are counted. A check can read a record.
func (c *checked) choose(target uint64, least float64, left *leftOut) (_ uint64, err error) {
	lead, longest := leadOf(c.cursor, least)
	for ; ; target++ {
		if lead != nil && left.docs > left.exactly {
			if target, err = lead.seekShort(target, longest, left); err != nil || target == end {
				return c.stand(end), err
			}
		}
		if target, err = c.cursor.seek(target); err != nil || target == end {
			return c.stand(end), err
		}
		score := c.cursor.score()
		if score < least && left.docs > left.exactly {
			left.more = true
			continue
		}
		switch ok, err := c.accept(target); {
		case err != nil || ok && !(score < least):
			return c.stand(target), err
		case ok:
			if left.add(score); left.docs%shareEvery == 0 {
				left.share()
			}
		}
	}
}

// leadOf returns the rarest word of a phrase, and the length of the longest text that can still score least. So the
// lists of the other words need not be read for longer ones. It is nil if c is anything else, or has no such length.
func leadOf(c cursor, least float64) (lead *termCursor, longest uint32) {
	all, is := c.(*allOf)
	if !is || len(all.scored) == 0 {
		return nil, 0
	}
	for _, inner := range all.scored {
		t, is := inner.(*termCursor)
		if !is || t.weigh == nil || t.weigh.average == 0 || lead != nil && t.postings.Field != lead.postings.Field {
			return nil, 0
		}
		if lead == nil || t.cost() < lead.cost() {
			lead = t
		}
	}
	tooLong := func(length int) bool {
		most := 0.0 // summed in the order of allOf.score, so that rounding cannot put it below that
		for _, inner := range all.scored {
			if t := inner.(*termCursor); t.postings.Repeats {
				most += t.weigh.most()
			} else {
				most += t.weigh.score(1, uint32(length)+1)
			}
		}
		return most < least
	}
	const searched = 1024
	if longest = uint32(sort.Search(searched, tooLong)); longest == searched {
		return nil, 0
	}
	return lead, longest
}

// seekShort is seek for a document whose text has at most so many words.
func (c *termCursor) seekShort(target uint64, longest uint32, left *leftOut) (uint64, error) {
	for {
		if doc, err := c.seek(target); err != nil || doc == end {
			return end, err
		}
		for c.count(); c.at < c.n; c.at++ {
			if c.counts.Lengths[c.at] <= longest {
				return c.stand(uint64(c.postings.Docs[c.at])), nil
			}
			left.more = true
		}
		target = uint64(c.postings.Docs[c.n-1]) + 1
	}
}

// shareEvery is after how many checked hits other chunks learn of them.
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
