package exec

import (
	"math"
	"sort"

	"github.com/chronik-stream/chronik/index/segment"
)

// choose does not check documents that score too little, once enough are counted. A check can read a record.
func (c *checked) choose(target uint64, least float64, left *leftOut) (_ uint64, err error) {
	if c.lead == nil {
		c.lead = leadOf(c)
	}
	for ; ; target++ {
		if c.lead != nil {
			target, err = c.lead.pass(target, least, left)
			if err != nil || target == end {
				return c.stand(end), err
			}
		}
		target, err = c.cursor.seek(target)
		if err != nil || target == end {
			return c.stand(end), err
		}
		score := 0.0 // represents any score that is too low
		if c.lead == nil || !c.lead.standsOnLess() {
			score = c.cursor.score()
		}
		if score < least && left.docs > left.exactly {
			left.more = true
			continue
		}
		switch ok, err := c.accept(target); {
		case err != nil || ok && !(score < least):
			return c.stand(target), err
		case ok:
			left.add(score)
			if left.docs%left.shareEvery == 0 {
				left.share()
			}
		}
	}
}

// lead is the rarest word of a phrase. Its list has the text lengths, which show which texts cannot be among the best.
// The other words' lists need not be read for those.
type lead struct {
	*termCursor
	of  *checked
	all *allOf // the phrase's candidates

	least   float64
	longest uint32 // the longest text that can score least with one occurrence of the lead
}

// leadOf returns nil unless the candidates of c are scored by the words of one text field.
func leadOf(c *checked) *lead {
	all, is := c.cursor.(*allOf)
	if !is || len(all.scored) == 0 {
		return nil
	}
	var rarest *termCursor
	for _, inner := range all.scored {
		t, is := inner.(*termCursor)
		if !is || t.weigh == nil || t.weigh.average == 0 || rarest != nil && t.postings.Field != rarest.postings.Field {
			return nil
		}
		if rarest == nil || t.cost() < rarest.cost() {
			rarest = t
		}
	}
	return &lead{termCursor: rarest, of: c, all: all, least: math.NaN()}
}

// aim finds the longest text that can score least.
func (l *lead) aim(least float64) {
	tooLong := func(length int) bool {
		most := 0.0 // summed in the same order as allOf.score, so that rounding cannot put this bound below the score
		for _, inner := range l.all.scored {
			if t := inner.(*termCursor); t != l.termCursor && t.postings.Repeats {
				most += t.weigh.most()
			} else {
				most += t.weigh.score(1, uint32(length)+1)
			}
		}
		return most < least
	}
	const searched = 1024
	l.least, l.longest = least, uint32(sort.Search(searched, tooLong))
	if l.longest == searched {
		l.longest = math.MaxUint32
	}
}

func (l *lead) scoresLess(b segment.Bound) bool { return b.Freq == 1 && b.Length > l.longest }

// pass returns the first document at or after target that needs a closer look. It counts the matches that it skips, as
// far as the total requires.
func (l *lead) pass(target uint64, least float64, left *leftOut) (uint64, error) {
	if least != l.least {
		l.aim(least)
	}
	if doc, err := l.seek(target); err != nil || doc == end {
		return end, err
	}
	for l.n > 0 {
		if err := l.passBlock(left); err != nil {
			return end, err
		}
		if l.at < l.n {
			return l.stand(uint64(l.postings.Docs[l.at])), nil
		}
		left.share()
		if left.docs > left.exactly {
			skipped, err := l.postings.SkipWhile(l.scoresLess)
			left.more = left.more || skipped > 0
			if err != nil {
				return end, err
			}
		}
		if err := l.readBlock(); err != nil {
			return end, err
		}
	}
	return l.stand(end), nil
}

// standsOnLess reports whether the current document scores too low, whatever its other words.
func (l *lead) standsOnLess() bool {
	if l.scoresLess(l.postings.Bound()) {
		return true
	}
	l.count()
	return l.scoresLess(segment.Bound{Freq: l.counts.Freqs[l.at], Length: l.counts.Lengths[l.at]})
}

// passBlock is like pass, within the current block.
func (l *lead) passBlock(left *leftOut) error {
	if left.docs > left.exactly {
		for ; l.at < l.n && l.standsOnLess(); l.at++ {
			left.more = true
		}
		return nil
	}
	if !l.scoresLess(l.postings.Bound()) || len(l.all.order) > len(l.all.scored) {
		return nil
	}
	var room [segment.BlockDocs]uint32
	docs := append(room[:0], l.postings.Docs[l.at:l.n]...)
	l.at = l.n
	return l.countAll(docs, left)
}

// countAll counts the matches among documents with the lead.
func (l *lead) countAll(docs []uint32, left *leftOut) (err error) {
	precise := l.of.rarestWordSuffices()
	before := left.docs
	l.of.seen += int64(len(docs))
	for _, word := range l.all.order {
		if t := word.(*termCursor); !precise && t != l.termCursor {
			docs, err = t.keep(docs)
			if err != nil {
				return err
			}
		}
	}
	for _, doc := range docs {
		if left.docs > left.exactly {
			left.more = true
			break
		}
		switch ok, err := l.of.accept(uint64(doc)); {
		case err != nil:
			return err
		case ok:
			left.addUnscored(1)
		}
	}
	l.of.found += left.docs - before
	return nil
}
