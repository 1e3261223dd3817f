package exec

import (
	"cmp"
	"math"
	"slices"
)

// end is greater than every document number.
const end = math.MaxUint64

// cursor iterates over the documents of a query in ascending order.
type cursor interface {
	// seek moves to the first document at or after target, and returns it, or end. It never moves backward.
	seek(target uint64) (uint64, error)

	// fill writes all documents in [from, next) to a block of newBlock, and returns them, which may be none. next is end
	// after the last ones. Later calls of any method must ask only for documents from next on.
	fill(from uint64, to []uint32) (docs []uint32, next uint64, err error)

	// keep filters at most a block of ascending documents in place to those that the cursor has. Later calls must ask
	// only for later documents. Neither fill nor keep leaves a current document.
	keep(docs []uint32) ([]uint32, error)

	// score returns the score of the current document.
	score() float64

	// cost estimates the number of documents.
	cost() uint64
}

// chooser is a cursor that can skip documents faster than a caller that seeks to each one.
type chooser interface {
	cursor

	// choose is like seek, but skips documents that score below least, and counts them in left. least must never
	// decrease. It may scan the whole chunk, which takes a few milliseconds.
	choose(target uint64, least float64, left *leftOut) (uint64, error)
}

// leftOut counts the documents that match but are not among the best.
type leftOut struct {
	docs int64
	best float64 // their best score; meaningless if docs is 0

	exactly int64 // an exact count is not needed above this number
	more    bool  // there may be more than docs

	all           counter // Chunk.Counted, or nil
	shared, limit int64   // how many of docs were added to all, and the count that all must reach
	shareEvery    int64   // see tuning
}

func (l *leftOut) add(score float64) {
	l.docs++
	if l.docs == 1 || score > l.best {
		l.best = score
	}
}

// addUnscored adds documents that score below a known hit, so their scores do not matter.
func (l *leftOut) addUnscored(docs uint64) {
	if l.docs == 0 {
		l.best = 0
	}
	l.docs += int64(docs)
}

type emptyCursor struct{}

func (emptyCursor) seek(uint64) (uint64, error) { return end, nil }
func (emptyCursor) score() float64              { return 0 }
func (emptyCursor) cost() uint64                { return 0 }

// isEmpty reports whether c is known to have no documents.
func isEmpty(c cursor) bool {
	switch c := c.(type) {
	case emptyCursor:
		return true
	case *termCursor, *setCursor, placesCursor:
		return c.cost() == 0
	case scored:
		return isEmpty(c.cursor)
	}
	return false
}

// place is the current position of a cursor.
type place struct {
	doc   uint64
	begun bool
}

func (p *place) reached(target uint64) bool { return p.begun && p.doc >= target }

func (p *place) stand(doc uint64) uint64 {
	p.doc, p.begun = doc, true
	return doc
}

// allOf iterates over the documents that are in all of its cursors, of which there is at least one. It sums the scores
// of the cursors that are not filters.
type allOf struct {
	scored []cursor
	order  []cursor // includes the filters, rarest first
}

func newAllOf(scored, filters []cursor) cursor {
	if len(scored) == 1 && len(filters) == 0 {
		return scored[0]
	}
	c := &allOf{order: slices.Concat(scored, filters)}
	var checks []func(doc uint64) (bool, error) // they may read records, so they come after all cursors agree
	for i, inner := range c.order {
		if isEmpty(inner) {
			return emptyCursor{}
		}
		c.order[i], checks = withoutChecks(inner, checks)
	}
	c.scored = slices.Clone(c.order[:len(scored)])
	slices.SortStableFunc(c.order, func(a, b cursor) int { return cmp.Compare(a.cost(), b.cost()) })
	var all cursor = c
	for _, check := range checks {
		all = newChecked(all, check)
	}
	return all
}

// withoutChecks returns c with all its candidates, and appends the checks that they still need. c has not begun.
func withoutChecks(c cursor, checks []func(uint64) (bool, error)) (cursor, []func(uint64) (bool, error)) {
	switch outer := c.(type) {
	case *checked:
		c, checks = withoutChecks(outer.cursor, checks)
		return c, append(checks, outer.accept)
	case scored:
		outer.cursor, checks = withoutChecks(outer.cursor, checks)
		return outer, checks
	}
	return c, checks
}

func (c *allOf) cost() uint64 { return c.order[0].cost() }

func (c *allOf) score() (sum float64) {
	for _, inner := range c.scored {
		sum += inner.score()
	}
	return sum
}

func (c *allOf) seek(target uint64) (uint64, error) {
	for agreed := 0; agreed < len(c.order) && target != end; {
		doc, err := c.order[agreed].seek(target)
		if err != nil {
			return end, err
		}
		if doc == target {
			agreed++
			continue
		}
		if agreed > 1 { // the cursor that excludes most moves to second place
			c.order[agreed-1], c.order[agreed] = c.order[agreed], c.order[agreed-1]
		}
		target, agreed = doc, 0
	}
	return target, nil
}

// someOf iterates over the documents that are in at least a given number of its cursors, which is 1 or more. With best,
// the score is the best one plus a fraction of the others, as in dis_max. Otherwise it is their sum.
type someOf struct {
	place
	cursors []cursor
	docs    []uint64
	atLeast int
	best    bool
	tie     float64
}

func (o *opener) newSomeOf(cursors []cursor, atLeast int) cursor {
	cursors = slices.DeleteFunc(cursors, isEmpty)
	switch {
	case len(cursors) < atLeast || len(cursors) == 0:
		return emptyCursor{}
	case len(cursors) == 1:
		return cursors[0]
	case len(cursors) == atLeast:
		return newAllOf(cursors, nil)
	case atLeast == 1 && o.tuning.unions:
		if members := membersOf(cursors); members != nil {
			return newUnion(members, o.tuning.windowDocs)
		}
	}
	return &someOf{cursors: cursors, docs: make([]uint64, len(cursors)), atLeast: atLeast}
}

func (o *opener) newBestOf(cursors []cursor, tie float64) cursor {
	cursors = slices.DeleteFunc(cursors, isEmpty)
	if len(cursors) < 2 {
		return o.newSomeOf(cursors, 1)
	}
	return &someOf{cursors: cursors, docs: make([]uint64, len(cursors)), atLeast: 1, best: true, tie: tie}
}

func (c *someOf) cost() (sum uint64) {
	for _, inner := range c.cursors {
		sum += inner.cost()
	}
	return sum
}

func (c *someOf) score() float64 {
	best, sum := 0.0, 0.0
	for i, inner := range c.cursors {
		if c.docs[i] == c.doc {
			score := inner.score()
			best, sum = max(best, score), sum+score
		}
	}
	if c.best {
		return best + c.tie*(sum-best)
	}
	return sum
}

func (c *someOf) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	for {
		first, count := uint64(end), 0
		for i, inner := range c.cursors {
			if doc := c.docs[i]; !c.begun || doc < target {
				doc, err := inner.seek(target)
				if err != nil {
					return end, err
				}
				c.docs[i] = doc
			}
			switch doc := c.docs[i]; {
			case doc < first:
				first, count = doc, 1
			case doc == first:
				count++
			}
		}
		c.stand(first)
		if first == end || count >= c.atLeast {
			return first, nil
		}
		target = first + 1
	}
}

// perhaps iterates over the documents of must. Those that also match should score higher.
type perhaps struct {
	must, should cursor
	both         bool
}

func (c *perhaps) cost() uint64 { return c.must.cost() }

func (c *perhaps) seek(target uint64) (uint64, error) {
	doc, err := c.must.seek(target)
	if err != nil || doc == end {
		return end, err
	}
	also, err := c.should.seek(doc)
	c.both = also == doc
	return doc, err
}

func (c *perhaps) score() float64 {
	if c.both {
		return c.must.score() + c.should.score()
	}
	return c.must.score()
}

// without iterates over the documents of cursor that are not in not.
type without struct {
	cursor
	not cursor

	unwanted []uint32 // a buffer of drop
}

func (c *without) seek(target uint64) (uint64, error) {
	for {
		doc, err := c.cursor.seek(target)
		if err != nil || doc == end {
			return end, err
		}
		unwanted, err := c.not.seek(doc)
		if err != nil || unwanted != doc {
			return doc, err
		}
		target = doc + 1
	}
}

// checked iterates over the documents of cursor that pass accept, which is called once per document, in ascending
// order. cursor may already be past that document.
type checked struct {
	place
	cursor
	accept func(doc uint64) (bool, error)

	takesAny bool  // accept can check any document, not only those of cursor
	lead     *lead // used by choose; nil before that, or if there is none

	seen, found int64 // of a phrase: documents with its rarest word that were read in blocks, and the matches among them
}

// rarestWordSuffices reports whether nearly all documents with the rarest word of a phrase have had the phrase so far. It is then
// cheaper to check each of them than to read the lists of the other words first.
func (c *checked) rarestWordSuffices() bool {
	return c.takesAny && c.found > c.seen-c.seen/8
}

func newChecked(c cursor, accept func(doc uint64) (bool, error)) cursor {
	if isEmpty(c) {
		return emptyCursor{}
	}
	return &checked{cursor: c, accept: accept}
}

func (c *checked) seek(target uint64) (uint64, error) {
	if c.reached(target) {
		return c.doc, nil
	}
	for {
		doc, err := c.cursor.seek(target)
		if err != nil || doc == end {
			return c.stand(end), err
		}
		ok, err := c.accept(doc)
		if err != nil || ok {
			return c.stand(doc), err
		}
		target = doc + 1
	}
}

// scored iterates over the documents of cursor with a fixed score.
type scored struct {
	cursor
	constant float64
}

func (c scored) score() float64 { return c.constant }

// boosted multiplies scores.
type boosted struct {
	cursor
	boost float64
}

func (c boosted) score() float64 { return c.boost * c.cursor.score() }
