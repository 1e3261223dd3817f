package invert

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/chronik-stream/chronik/index/inverted"
)

func (b *builder) write() (*inverted.Memory, error) {
	docs := len(b.ids)
	byName := func(a, b *Column) int { return cmp.Compare(a.name, b.name) }
	for _, c := range slices.SortedFunc(slices.Values(b.columns), byName) {
		if len(c.entries) > 0 {
			b.writeColumn(c, docs)
		}
	}
	if err := b.file.finish(b.ids); err != nil {
		return nil, err
	}
	return inverted.NewMemory(slices.Clone(b.file.out))
}

func (b *builder) writeColumn(c *Column, docs int) {
	flags := c.flags()
	b.order, b.entries = c.byTerm(b.order, b.entries)
	b.dictionary.reset(&b.file, flags)
	rest := b.entries
	for place, sorted := range b.order {
		t := &c.terms[sorted.id]
		b.list.reset()
		for i := range rest[:t.docs] {
			b.list.add(rest[i].doc, rest[i].freq)
			if flags&inverted.HasPlaces != 0 {
				b.where = c.appendPlaces(b.where[:0], rest[i].place)
				b.list.addPlaces(b.where)
			}
		}
		rest = rest[t.docs:]
		b.dictionary.add(c.textOf(t), &b.list)
		t.last = uint32(place) + 1 // of no other use any more
	}
	c.collect(&b.values, flags, docs)
	b.file.addField(c.name, flags, b.dictionary.start, &b.dictionary, &b.values)
}

func (c *Column) flags() (flags inverted.Flags) {
	if c.options.IncludeDocValues() {
		if flags |= inverted.HasValues; c.many {
			flags |= inverted.HasMany
		}
	} else if !c.options.SkipFreqNorm() {
		flags |= inverted.HasLengths
	}
	if c.options.IncludeTermVectors() {
		flags |= inverted.HasPlaces
	}
	if !slices.ContainsFunc(c.terms, func(t term) bool { return !isHex(c.textOf(&t)) }) {
		flags |= inverted.HexTerms
	}
	return flags
}

// appendPlaces writes where one document has a term, of which first is the first, from 1.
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

// collect gathers what the documents have. By now last is the place of a term.
func (c *Column) collect(v *values, flags inverted.Flags, docs int) {
	v.lengths, v.starts, v.places = v.lengths[:0], v.starts[:0], v.places[:0]
	if flags&inverted.HasLengths != 0 {
		v.lengths = append(v.lengths, make([]uint32, docs)...)
		for _, d := range c.docs {
			v.lengths[d.doc] = d.length
		}
	}
	if flags&inverted.HasValues == 0 {
		return
	}
	rest := c.entries
	for doc := range uint32(docs) {
		start := len(v.places)
		for len(rest) > 0 && rest[0].doc == doc {
			v.places = append(v.places, c.terms[rest[0].term].last)
			rest = rest[1:]
		}
		if flags&inverted.HasMany != 0 {
			slices.Sort(v.places[start:])
			v.starts = append(v.starts, uint32(start))
		} else if len(v.places) == start {
			v.places = append(v.places, 0)
		}
	}
	if flags&inverted.HasMany != 0 {
		v.starts = append(v.starts, uint32(len(v.places)))
	}
}
