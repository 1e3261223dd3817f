package writer

import (
	"encoding/binary"
	"slices"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// postings is the entries of a column in the order in which they are written: by the text of the term, then by document.
type postings struct {
	order, spare []sortedTerm // the terms that have entries
	ends         []uint32     // by term: how many entries it has; once they are placed, where they end
	entries      []uint32     // their indexes
}

func (b *builder) write() (*segment.Memory, error) {
	docs := len(b.ids)
	var fields []fieldSize
	for _, c := range b.columns {
		if len(c.entries) > 0 || c.words > 0 {
			fields = append(fields, fieldSize{c.name, c.flags, len(c.terms)})
		}
	}
	b.file.valueLengths = b.file.valueLengths[:0]
	if c := b.byName[segment.ValueField]; c != nil {
		b.file.setValueLengths(c.allLengths(docs))
	}
	for _, f := range inWritingOrder(fields) {
		switch c := b.byName[f.name]; {
		case c.flags&segment.HasValues == 0:
			b.writeLists(c, docs)
		case !b.writePrefixed(c):
			b.writeColumn(c, docs)
		}
	}
	if err := b.file.finish(b.ids); err != nil {
		return nil, err
	}
	return segment.NewMemory(slices.Clone(b.file.out))
}

// allLengths returns the length of each document, if the field has lengths.
func (c *Column) allLengths(docs int) []uint32 {
	if c.flags&segment.HasLengths != 0 {
		c.lengths = append(c.lengths, make([]uint32, docs-len(c.lengths))...)
	}
	return c.lengths
}

// sort counts the entries of each term, and sorts the terms that have any.
func (p *postings) sort(c *Column) {
	p.ends, p.order = zeros(p.ends, len(c.terms)), p.order[:0]
	for _, e := range c.entries {
		p.ends[e.term-1]++
	}
	for id, count := range p.ends {
		if count > 0 {
			p.order = append(p.order, sortedTerm{id: uint32(id)})
		}
	}
	p.spare = resized(p.spare, len(p.order))
	c.sortTerms(p.order, p.spare, 0)
}

// place fills p.entries.
func (p *postings) place(c *Column) {
	at := uint32(0)
	for _, t := range p.order {
		p.ends[t.id], at = at, at+p.ends[t.id]
	}
	p.entries = resized(p.entries, len(c.entries))
	for i, e := range c.entries {
		p.entries[p.ends[e.term-1]] = uint32(i)
		p.ends[e.term-1]++
	}
}

// hexFlag returns HexTerms if it applies.
func (c *Column) hexFlag() segment.Flags {
	if slices.ContainsFunc(c.terms, func(t term) bool { return !isHex(c.textOf(&t)) }) {
		return 0
	}
	return segment.HexTerms
}

func (b *builder) writeLists(c *Column, docs int) {
	p, l := &b.postings, &b.list
	if text, is := segment.TextOfWords(c.name); is {
		ordinals := b.byName[segment.TemplatesOf(text)].ordinals
		for i, e := range c.entries {
			c.entries[i].doc = ordinals[e.doc-1]
		}
	}
	p.sort(c)
	p.place(c)
	b.values.numbers = append(b.values.numbers[:0], c.allLengths(docs)...)
	b.dictionary.reset(&b.file, c.flags|c.hexFlag(), b.values.numbers)
	start := uint32(0)
	for _, t := range p.order {
		entries := p.entries[start:p.ends[t.id]]
		start = p.ends[t.id]
		l.docs = resized(l.docs, len(entries))
		for i, at := range entries {
			l.docs[i] = c.entries[at].doc
		}
		l.countRepeats()
		if c.flags&segment.HasPlaces != 0 {
			b.addPlaces(c, entries)
		}
		b.dictionary.add(c.textOf(&c.terms[t.id]), l)
	}
	b.file.addField(c.name, &b.dictionary, &b.values)
}

// addPlaces adds the positions of a term to b.list, which has its documents.
func (b *builder) addPlaces(c *Column, entries []uint32) {
	for _, doc := range b.list.docs {
		b.where = b.where[:0]
		for ; len(entries) > 0 && c.entries[entries[0]].doc == doc; entries = entries[1:] {
			b.where = appendPlace(b.where, &c.places[entries[0]])
		}
		b.list.addPlaces(b.where)
	}
}

func appendPlace(out []byte, p *index.TokenLocation) []byte {
	for _, v := range [...]int{p.Position, p.Start, p.End, len(p.ArrayPositions)} {
		out = binary.AppendUvarint(out, uint64(v))
	}
	for _, v := range p.ArrayPositions {
		out = binary.AppendUvarint(out, v)
	}
	return out
}

func (b *builder) writeColumn(c *Column, docs int) {
	p := &b.postings
	p.sort(c)
	b.dictionary.reset(&b.file, c.flags|c.hexFlag(), nil)
	c.ordinals = zeros(c.ordinals, len(c.terms))
	for place, t := range p.order {
		b.dictionary.add(c.textOf(&c.terms[t.id]), nil)
		c.ordinals[t.id] = uint32(place) + 1
	}
	if c.flags&segment.HasMany != 0 || c.hasMany() {
		b.dictionary.flags |= segment.HasMany
		c.collectMany(&b.values, docs)
	} else {
		b.values.numbers = zeros(b.values.numbers, docs)
		for _, e := range c.entries {
			b.values.numbers[e.doc] = c.ordinals[e.term-1]
		}
	}
	b.file.addField(c.name, &b.dictionary, &b.values)
}

// hasMany reports whether a document has different terms.
func (c *Column) hasMany() bool {
	for i := 1; i < len(c.entries); i++ {
		if c.entries[i].doc == c.entries[i-1].doc && c.entries[i].term != c.entries[i-1].term {
			return true
		}
	}
	return false
}

// collectMany gathers the values of each document: all of an Ordered column, and else the distinct ones.
func (c *Column) collectMany(v *values, docs int) {
	v.starts, v.numbers = v.starts[:0], v.numbers[:0]
	entries := c.entries
	for doc := range uint32(docs) {
		start := len(v.numbers)
		for ; len(entries) > 0 && entries[0].doc == doc; entries = entries[1:] {
			v.numbers = append(v.numbers, c.ordinals[entries[0].term-1])
		}
		v.starts = append(v.starts, uint32(start))
		if c.flags&segment.HasPlaces == 0 {
			slices.Sort(v.numbers[start:])
			v.numbers = v.numbers[:start+len(slices.Compact(v.numbers[start:]))]
		}
	}
	v.starts = append(v.starts, uint32(len(v.numbers)))
}
