package writer

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

func (b *builder) write() (*segment.Memory, error) {
	docs := len(b.ids)
	b.file.lists = newSharedLists(docs)
	byName := func(a, b *Column) int { return cmp.Compare(a.name, b.name) }
	for _, c := range slices.SortedFunc(slices.Values(b.columns), byName) {
		if len(c.entries) > 0 && !b.writePrefixed(c) {
			b.writeColumn(c, docs)
		}
	}
	if err := b.file.finish(b.ids); err != nil {
		return nil, err
	}
	return segment.NewMemory(slices.Clone(b.file.out))
}

func (b *builder) writeColumn(c *Column, docs int) {
	flags := c.flags()
	p, l := &b.postings, &b.list
	c.invert(p)
	c.collectLengths(&b.values, flags, docs)
	b.dictionary.reset(&b.file, flags, b.values.lengths)
	for place, sorted := range p.order {
		t := &c.terms[sorted.id]
		start := t.last - t.docs
		l.reset()
		l.docs, l.freqs = p.docs[start:t.last], p.freqs[start:t.last]
		l.repeats = c.repeats && slices.Max(l.freqs) > 1
		if flags&segment.HasPlaces != 0 {
			for _, first := range p.places[start:t.last] {
				b.where = c.appendPlaces(b.where[:0], first)
				l.addPlaces(b.where)
			}
		}
		b.dictionary.add(c.textOf(t), l)
		t.last = uint32(place) + 1 // the field is reused, since its old value is no longer needed
	}
	c.collect(&b.values, flags, docs)
	b.file.addField(c.name, flags, b.dictionary.start, &b.dictionary, &b.values)
}

func (c *Column) flags() (flags segment.Flags) {
	if c.options.IncludeDocValues() {
		flags |= segment.HasValues
		if c.many {
			flags |= segment.HasMany
		}
	} else if !c.options.SkipFreqNorm() {
		flags |= segment.HasLengths | segment.Bounded
	}
	if c.options.IncludeTermVectors() {
		flags |= segment.HasPlaces
	}
	if !slices.ContainsFunc(c.terms, func(t term) bool { return !isHex(c.textOf(&t)) }) {
		return flags | segment.HexTerms
	}
	return flags | segment.Spliced
}

// appendPlaces writes the positions of a term in one document. first is the index of the first one, from 1.
func (c *Column) appendPlaces(out []byte, first uint32) []byte {
	for at := first; at != 0; at = c.places[at-1].next {
		p := &c.places[at-1]
		for _, v := range [...]int{p.Position, p.Start, p.End, len(p.ArrayPositions)} {
			out = binary.AppendUvarint(out, uint64(v))
		}
		for _, v := range p.ArrayPositions {
			out = binary.AppendUvarint(out, v)
		}
	}
	return out
}

func (c *Column) collectLengths(v *values, flags segment.Flags, docs int) {
	v.lengths = v.lengths[:0]
	if flags&segment.HasLengths != 0 {
		v.lengths = append(v.lengths, make([]uint32, docs)...)
		for _, d := range c.docs {
			v.lengths[d.doc] = d.length
		}
	}
}

// collect gathers the values of the documents. By now last holds each term's number.
func (c *Column) collect(v *values, flags segment.Flags, docs int) {
	v.starts, v.places = v.starts[:0], v.places[:0]
	if flags&segment.HasValues == 0 {
		return
	}
	if flags&segment.HasMany == 0 {
		v.places = append(v.places, make([]uint32, docs)...)
		for i, d := range c.docs {
			if d.first < c.endOf(i) {
				v.places[d.doc] = c.terms[c.entries[d.first].term].last
			}
		}
		return
	}
	for i, d := range c.docs {
		for len(v.starts) <= int(d.doc) {
			v.starts = append(v.starts, d.first)
		}
		for _, e := range c.entries[d.first:c.endOf(i)] {
			v.places = append(v.places, c.terms[e.term].last)
		}
		slices.Sort(v.places[d.first:])
	}
	for len(v.starts) <= docs {
		v.starts = append(v.starts, uint32(len(v.places)))
	}
}
