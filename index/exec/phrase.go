package exec

import (
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// phrase opens the documents with a phrase. If the field has no positions, it opens the documents with all its terms,
// whose records must then be checked.
func (o *opener) phrase(n phraseNode, scores bool, how certainty) (cursor, error) {
	positions := n.field.Positions
	values, hasValues := n.field.ValuesField()
	if !positions && !hasValues && how == certainly && o.decide == nil {
		return emptyCursor{}, nil
	}
	p := &phraseCheck{phrase: n}
	var cursors []cursor
	for _, t := range n.terms {
		if !positions {
			c, err := o.term(termNode{n.field, t.term}, scores)
			if err != nil {
				return nil, err
			}
			cursors = append(cursors, c)
			continue
		}
		if err := o.leaf(); err != nil {
			return nil, err
		}
		var weigh *bm25
		if scores {
			weigh = o.stats.weigh(n.field, t.term)
		}
		c, err := o.storedTerm(fieldTerm{n.field.Path, t.term}, weigh)
		if err != nil {
			return nil, err
		}
		p.terms = append(p.terms, c)
		cursors = append(cursors, placesCursor{c})
	}
	var filters []cursor
	if n.last != nil {
		last, err := o.lastOf(n, p)
		if err != nil {
			return nil, err
		}
		filters = append(filters, last)
	}
	all := newAllOf(cursors, filters)
	switch {
	case positions && p.unplaced:
		records := o.newDecider(n)
		return newChecked(all, func(doc uint64) (bool, error) { return records.holds(doc, n) }), nil
	case positions:
		return positioned{&checked{cursor: all, accept: p.accept}}, nil
	case hasValues:
		return o.phraseInValues(all, n, values)
	}
	return o.phraseInRecords(all, n, scores)
}

// phraseInRecords opens the candidates that have a phrase in a field without positions or values. Without o.decide, it
// keeps those that only their records can decide, which are read if they become hits.
func (o *opener) phraseInRecords(candidates cursor, n phraseNode, scores bool) (cursor, error) {
	if isEmpty(candidates) || o.decide == nil && scores && o.optional { // there, all candidates add their score
		return candidates, nil
	}
	var words []node
	for _, t := range n.terms {
		words = append(words, termNode{n.field, t.term})
	}
	paths, err := o.newAnyPath(n.field, words, phraseTest(n))
	switch {
	case o.decide != nil:
		o.inOrder = o.inOrder || paths == nil // all phrases share the record that was read last
		return newChecked(candidates, func(doc uint64) (bool, error) { return paths.holds(doc, o.decide, n) }), err
	case paths == nil:
		return candidates, err
	}
	return newChecked(candidates, func(doc uint64) (bool, error) {
		v, err := paths.decide(doc)
		return v != fails, err
	}), nil
}

// lastOf opens the terms that a phrase may end with.
func (o *opener) lastOf(n phraseNode, p *phraseCheck) (cursor, error) {
	if !n.field.Positions {
		return o.anyMatching(n.field, n.last)
	}
	terms, err := o.matching(n.field, n.last)
	p.unplaced = err == errTooMany && o.chunk.Record != nil
	if p.unplaced {
		return o.anyMatching(n.field, n.last)
	}
	if err != nil {
		return nil, o.tooMany(err, n.field, "a pattern")
	}
	var cursors []cursor
	for _, term := range terms {
		if err := o.leaf(); err != nil {
			return nil, err
		}
		c, err := o.storedTerm(fieldTerm{n.field.Path, term}, nil)
		if err != nil {
			return nil, err
		}
		p.last = append(p.last, c)
		cursors = append(cursors, placesCursor{c})
	}
	return o.newSomeOf(cursors, 1), nil
}

// placesCursor hides the type of a termCursor whose places are read, so that no other cursor takes whole blocks from it.
type placesCursor struct{ cursor }

// positioned is the documents that pass a phraseCheck. That reads the positions at the current document of each term,
// so the terms must not run ahead by a block.
type positioned struct{ *checked }

func (c positioned) fill(from uint64, to []uint32) ([]uint32, uint64, error) {
	return fillBySeek(c, from, to)
}

func (c positioned) keep(docs []uint32) ([]uint32, error) { return keepBySeek(c, docs) }

// phraseCheck checks the term positions in the document that all its cursors are on.
type phraseCheck struct {
	phrase phraseNode
	terms  []*termCursor
	last   []*termCursor // any of them

	unplaced bool // it may end with too many terms to open them all, so the records decide instead

	starts, next []spot
	places       []segment.Place
}

// spot is a position in one value of the field.
type spot struct {
	value uint64
	at    uint64
}

func compareSpots(a, b spot) int {
	return cmp.Or(cmp.Compare(a.value, b.value), cmp.Compare(a.at, b.at))
}

func (p *phraseCheck) accept(doc uint64) (bool, error) {
	p.starts = p.starts[:0]
	for i, t := range p.phrase.terms {
		p.next = p.next[:0]
		if err := p.addSpots(p.terms[i], t.at); err != nil {
			return false, err
		}
		if !p.narrow(i == 0) {
			return false, nil
		}
	}
	if p.phrase.last == nil {
		return true, nil
	}
	p.next = p.next[:0]
	for _, c := range p.last {
		at, err := c.seek(doc)
		if err == nil && at == doc {
			err = p.addSpots(c, p.phrase.at)
		}
		if err != nil {
			return false, err
		}
	}
	return p.narrow(false), nil
}

// narrow keeps the phrase starts that the next term continues, and reports whether any are left.
func (p *phraseCheck) narrow(first bool) bool {
	if first {
		p.starts = append(p.starts, p.next...)
	} else {
		slices.SortFunc(p.next, compareSpots)
		p.starts = slices.DeleteFunc(p.starts, func(s spot) bool {
			_, found := slices.BinarySearchFunc(p.next, s, compareSpots)
			return !found
		})
	}
	return len(p.starts) > 0
}

// addSpots adds to next the phrase starts that are implied by the places of its term at the given distance.
func (p *phraseCheck) addSpots(c *termCursor, distance int) (err error) {
	p.places, err = c.postings.AppendPlaces(p.places[:0], c.at)
	for _, place := range p.places {
		if place.Position >= uint64(distance) {
			p.next = append(p.next, spot{place.Value, place.Position - uint64(distance)})
		}
	}
	return err
}
