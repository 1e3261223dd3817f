package exec

import (
	"cmp"
	"math/bits"
	"slices"
)

// maxWindowDocs bounds the documents that a union processes together. Their scores fit into a core's L1 cache.
const maxWindowDocs = 2048

// union iterates over the documents of any of several cursors, and adds their scores. It processes a window of documents
// at a time, one cursor after another, which avoids comparing the cursors for each document.
type union struct {
	place
	members []member // sorted by their maximum score, lowest first
	rest    int      // the first rest members cannot make a document a top hit by themselves; see leave
	most    float64  // the maximum score that those add

	first  uint64 // the first document of the window
	width  uint64 // of the window; it stays small for a union that is mostly seeked
	widest uint64
	found  [maxWindowDocs / 64]uint64
	scores [maxWindowDocs]float64
}

type member struct {
	cursor
	term *termCursor // the same cursor if it is a termCursor, which allows whole blocks
	most float64
}

// membersOf converts cursors to members, or returns nil if any cannot be one.
func membersOf(cursors []cursor) []member {
	members := make([]member, len(cursors))
	for i, c := range cursors {
		most, ok := mostOf(c)
		if !ok {
			return nil
		}
		term, _ := c.(*termCursor)
		members[i] = member{c, term, most}
	}
	return members
}

// mostOf returns an upper bound for the scores of c's documents. ok is false if the bound is unknown, or if c must not
// run ahead of the union's position because it reads columns and records that other cursors share.
func mostOf(c cursor) (most float64, ok bool) {
	switch c := c.(type) {
	case emptyCursor, *setCursor, *wholeCursor:
		return 1, true
	case *termCursor:
		return c.weigh.most(), true
	case scored:
		_, ok = mostOf(c.cursor)
		return c.constant, ok
	case boosted:
		most, ok = mostOf(c.cursor)
		return c.boost * most, ok && c.boost >= 0
	case *without:
		most, ok = mostOf(c.cursor)
		_, alsoNot := mostOf(c.not)
		return most, ok && alsoNot
	case *allOf:
		for _, inner := range c.order {
			if _, ok := mostOf(inner); !ok {
				return 0, false
			}
		}
		for _, inner := range c.scored {
			one, _ := mostOf(inner)
			most += one
		}
		return most, true
	case *union:
		for _, m := range c.members {
			most += m.most
		}
		return most, true
	}
	return 0, false
}

func newUnion(members []member, widest uint64) *union {
	slices.SortStableFunc(members, func(a, b member) int { return cmp.Compare(a.most, b.most) })
	return &union{members: members, widest: widest}
}

// leave determines which members need not be iterated, because a document that has only those scores below least (Turtle
// and Flood's MaxScore). For "library for python", these soon are the first two words.
func (u *union) leave(least float64) {
	u.rest, u.most = 0, 0
	for _, m := range u.members[:len(u.members)-1] {
		const rounding = 1 + 1e-9
		if more := u.most + m.most; more*rounding < least {
			u.rest, u.most = u.rest+1, more
			continue
		}
		return
	}
}

// complete adds the scores of the skipped members to a document.
func (u *union) complete(doc uint64) error {
	for _, m := range u.members[:u.rest] {
		at, err := m.seek(doc)
		if err != nil {
			return err
		}
		if at == doc {
			u.scores[doc-u.first] += m.score()
		}
	}
	return nil
}

func (u *union) cost() (sum uint64) {
	for _, m := range u.members {
		sum += m.cost()
	}
	return sum
}

func (u *union) score() float64 { return u.scores[u.doc-u.first] }

func (u *union) seek(target uint64) (uint64, error) {
	if u.reached(target) {
		return u.doc, nil
	}
	for {
		if doc := u.inside(target); doc != end {
			return u.stand(doc), nil
		}
		var err error
		target, err = u.move(max(target, u.first+u.width))
		if err != nil || target == end {
			return u.stand(end), err
		}
	}
}

func (u *union) choose(target uint64, least float64, left *leftOut) (uint64, error) {
	for {
		if left.docs > left.exactly && target >= u.first+u.width {
			u.leave(least)
		}
		left.more = left.more || u.rest > 0
		doc, err := u.seek(target)
		if err != nil || doc == end {
			return end, err
		}
		for doc = u.promising(doc, least, left); doc != end; doc = u.promising(doc+1, least, left) {
			if err := u.complete(doc); err != nil {
				return end, err
			}
			if u.scores[doc-u.first] >= least {
				return u.stand(doc), nil
			}
			left.addUnscored(1)
		}
		target = u.first + u.width
	}
}

// promising is like inside, but returns only documents that can still score least. It counts the others.
func (u *union) promising(target uint64, least float64, left *leftOut) uint64 {
	at, most, passed := target-u.first, u.most, 0
	for from := ^uint64(0) << (at % 64); at < u.width; at, from = at&^63+64, ^uint64(0) {
		scores := (*[64]float64)(u.scores[at&^63:])
		for word := u.found[at/64] & from; word != 0; word &= word - 1 {
			if bit := bits.TrailingZeros64(word) & 63; !(scores[bit]+most < least) {
				left.addUnscored(uint64(passed))
				return u.first + at&^63 + uint64(bit)
			}
			passed++
		}
	}
	left.addUnscored(uint64(passed))
	return end
}

// inside returns the first document of the window at or after target, or end.
func (u *union) inside(target uint64) uint64 {
	at := target - u.first
	if at >= u.width {
		return end
	}
	word := u.found[at/64] >> (at % 64) << (at % 64)
	for i := at / 64; ; word = u.found[i] {
		if word != 0 {
			return u.first + 64*i + uint64(bits.TrailingZeros64(word))
		}
		i++
		if 64*i >= u.width {
			return end
		}
	}
}

// move starts the window at the first document at or after target, and returns that document.
func (u *union) move(target uint64) (first uint64, err error) {
	next := min(max(2*u.width, 64), u.widest)
	if target > u.first+u.width {
		next = 64
	}
	clear(u.found[:u.width/64])
	first = end
	for _, m := range u.members[u.rest:] {
		doc, err := m.seek(target)
		if err != nil {
			return end, err
		}
		first = min(first, doc)
	}
	u.first, u.width = first, next
	if first == end {
		return end, nil
	}
	clear(u.scores[:next])
	for _, m := range u.members[u.rest:] {
		if err := m.addTo(u); err != nil {
			return end, err
		}
	}
	return first, nil
}

// addTo adds the documents of m in the window of u.
func (m *member) addTo(u *union) error {
	if m.term != nil {
		return m.term.addTo(u)
	}
	for target := u.first; ; target++ {
		doc, err := m.seek(target)
		if err != nil || doc == end || doc-u.first >= u.width {
			return err
		}
		at := doc - u.first
		u.found[at/64] |= 1 << (at % 64)
		u.scores[at] += m.score()
		target = doc
	}
}

// addTo adds the documents of c in the window of u, and advances c past them.
func (c *termCursor) addTo(u *union) error {
	for {
		docs := c.postings.Docs[:c.n]
		if c.weigh != nil && c.at < c.n {
			c.count()
		}
		c.at += c.addBlock(u, docs[c.at:])
		if c.at < len(docs) {
			c.stand(uint64(docs[c.at]))
			return nil
		}
		if c.n == 0 {
			return nil
		}
		if err := c.next(uint64(docs[len(docs)-1]) + 1); err != nil {
			return err
		}
		if c.n == 0 {
			c.stand(end)
		}
	}
}

// addBlock adds the leading documents of the rest of the block that lie in the window of u, and returns how many.
func (c *termCursor) addBlock(u *union, docs []uint32) int {
	first, width, weigh := uint32(u.first), uint32(u.width), c.weigh
	var freqs, lengths []uint32
	if weigh != nil && len(docs) > 0 {
		freqs, lengths = c.counts.Freqs[c.at:c.n], c.counts.Lengths[c.at:c.n]
	}
	for i, doc := range docs {
		at := doc - first
		if at >= width {
			return i
		}
		at %= maxWindowDocs // avoids the bounds checks
		u.found[at/64] |= 1 << (at % 64)
		switch {
		case weigh == nil:
			u.scores[at]++
		case freqs[i] == 1 && lengths[i] < usualLengths:
			u.scores[at] += weigh.once[lengths[i]]
		default:
			u.scores[at] += weigh.score(freqs[i], lengths[i])
		}
	}
	return len(docs)
}
