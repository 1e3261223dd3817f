package latest

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// collect adds the versions at the offsets [from, end) of a chunk to the list.
func (p *Pass) collect(s *segment.Snapshot, from, end int64) error {
	lists := []versions{p.later}
	for i := range s.Segments() {
		one, deleted := s.Segment(i)
		found, err := p.versionsOf(one, deleted, from, end)
		if err := cmp.Or(err, p.memory.Add(found.bytes())); err != nil {
			return err
		}
		lists = append(lists, found)
	}
	for len(lists) > 1 { // the two shortest each time, which copies the fewest keys
		slices.SortFunc(lists, func(a, b versions) int { return len(b.ends) - len(a.ends) })
		last := len(lists) - 1
		both, err := p.merge(lists[last-1], lists[last])
		if err != nil {
			return err
		}
		lists = append(slices.Delete(lists, last-1, last+1), both)
	}
	p.later = lists[0]
	return nil
}

// merge merges two lists whose memory is accounted for.
func (p *Pass) merge(a, b versions) (versions, error) {
	size := a.bytes() + b.bytes()
	if err := p.memory.Add(size); err != nil {
		return versions{}, err
	}
	both := merge(a, b)
	p.memory.Sub(2*size - both.bytes())
	return both, nil
}

// versionsOf lists the versions at the offsets [from, end) of a segment.
func (p *Pass) versionsOf(s *segment.Segment, deleted segment.Bits, from, end int64) (found versions, err error) {
	keys, identified := s.Field(mapping.KeyField), s.Field(mapping.IdentifiedField)
	first, _ := s.Find(from)
	after, _ := s.Find(end)
	if keys == nil || identified == nil && !p.AllKeys || first == after {
		return found, nil
	}
	newest, err := p.offsetsOf(keys)
	if err != nil {
		return found, err
	}
	position, err := identified.Ordinal([]byte(mapping.IsPosition))
	if err != nil {
		return found, err
	}
	isPosition := map[uint32]bool{}
	for i, key := range p.keysOf(keys, first, after) {
		doc := first + uint32(i)
		kind := identified.Single(doc)
		if key == 0 || kind == 0 && !p.AllKeys || deleted.Has(doc) {
			continue
		}
		newest[key] = s.ID(doc) + 1
		if kind != 0 && kind == position {
			isPosition[key] = true
		}
	}
	most := min(int(after-first), int(keys.Terms))
	found.ends, found.offsets = make([]uint32, 0, most), make([]int64, 0, most)
	terms := keys.All()
	for {
		ok, err := terms.Next()
		if !ok {
			return found, err
		}
		offset := newest[terms.Place+1] - 1
		if offset < 0 {
			continue
		}
		found.add(terms.Term, offset)
		if len(isPosition) == 0 || !isPosition[uint32(terms.Place+1)] {
			continue
		}
		if at, ok := dsl.ParseID(string(terms.Term)); ok && at.Partition == p.Number && at.Offset < offset {
			found.replaced = append(found.replaced, at.Offset)
		}
	}
}

// offsetsOf returns a zero for each ordinal of a column. The result is valid until the next call.
func (p *Pass) offsetsOf(keys *segment.Field) ([]int64, error) {
	size := int(keys.Terms) + 1
	if err := p.memory.Add(8 * int64(max(size-len(p.offsets), 0))); err != nil {
		return nil, err
	}
	if size > len(p.offsets) {
		p.offsets = make([]int64, size)
	} else {
		clear(p.offsets[:size])
	}
	return p.offsets[:size], nil
}

// keysOf returns the ordinals of the documents [first, end), with 0 for those without a key. The result is valid until the next call.
func (p *Pass) keysOf(keys *segment.Field, first, end uint32) []uint32 {
	p.keys = slices.Grow(p.keys[:0], int(end-first))[:end-first]
	keys.ReadNumbers(first, p.keys)
	return p.keys
}

// apply hides the documents of a chunk that the list replaces.
func (p *Pass) apply(c *Chunk, s *segment.Snapshot) error {
	for i := range c.hidden {
		h := &c.hidden[i]
		if h.until >= p.End {
			continue
		}
		one, _ := s.Segment(i)
		identified := one.Field(mapping.IdentifiedField)
		for _, offset := range p.later.replaced {
			if doc, ok := one.Find(offset); ok && identified.Single(doc) == 0 {
				h.add(one, doc)
			}
		}
		keys := one.Field(mapping.KeyField)
		newest, err := p.match(keys)
		if err != nil {
			return err
		}
		if newest == nil {
			continue
		}
		for doc, key := range p.keysOf(keys, 0, one.Docs()) {
			if offset := newest[key]; offset > h.Last || offset > h.First && offset > one.ID(uint32(doc)) {
				h.add(one, uint32(doc))
			}
		}
	}
	return nil
}

// termsPerSeek is how many terms of a dictionary can be read in the time that it takes to look up one.
const termsPerSeek = 64

// match returns the offsets that the list has for the ordinals of a column, which may be nil. The result is nil if it has none of
// these keys.
func (p *Pass) match(keys *segment.Field) (newest []int64, err error) {
	list := &p.later
	if keys == nil || len(list.ends) == 0 {
		return nil, nil
	}
	seek := keys.Terms > termsPerSeek*uint64(len(list.ends))
	terms, ok, err := keys.From(list.key(0))
	for i := 0; ok && i < len(list.ends); {
		switch order := bytes.Compare(terms.Term, list.key(i)); {
		case order < 0 && seek:
			terms, ok, err = keys.From(list.key(i))
		case order < 0:
			ok, err = terms.Next()
		case order > 0:
			i = list.seek(i, terms.Term)
		case newest == nil:
			newest, err = p.offsetsOf(keys)
			ok = err == nil
		default:
			newest[terms.Place+1] = list.offsets[i]
			i++
		}
	}
	return newest, err
}

// hideTombstones hides the versions that are tombstones, unless an earlier pass has.
func (p *Pass) hideTombstones(s *segment.Segment, h *hidden) {
	tombstones, identified := s.Field(mapping.TombstoneField), s.Field(mapping.IdentifiedField)
	if !h.isNew || tombstones == nil {
		return
	}
	for doc, is := range p.keysOf(tombstones, 0, s.Docs()) {
		if is != 0 && (p.AllKeys || identified.Single(uint32(doc)) != 0) {
			h.add(s, uint32(doc))
		}
	}
}
