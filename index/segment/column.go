package segment

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// Column reads the values of one field, document by document.
type Column struct {
	parts    []columnPart
	places   []uint32
	terms    [][]byte
	bytes    int64  // of known
	buf      []byte // of read
	ordinals uint64
	walker   *Terms // of Walk
	at       int    // the part that was read last
}

type columnPart struct {
	*Field
	first, end uint64 // numbers of documents
	before     uint64 // terms of the parts before
	known      []*knownBlocks
}

// knownBlocks caches adjacent blocks of a dictionary; see read. A table for all blocks would cost a search for a few hits
// more than its terms do.
type knownBlocks [groupBlocks][]byte

const groupBlocks = 64

// Column returns the column of a field, which may have no values at all.
func (s *Snapshot) Column(field string) *Column {
	c := &Column{}
	for _, part := range s.parts {
		if f := part.Field(field); f != nil && f.Flags&HasValues != 0 {
			f.needNumbers()
			c.parts = append(c.parts, columnPart{Field: f, first: uint64(part.first), end: uint64(part.first) + uint64(part.docs), before: c.ordinals})
			c.ordinals += f.Terms
		}
	}
	return c
}

// Terms returns the distinct values of a document in ascending order, unless the column is Ordered. They are valid until the next call.
func (c *Column) Terms(doc uint64) ([][]byte, error) {
	c.terms = c.terms[:0]
	p := c.partWith(doc)
	if p == nil {
		return c.terms, nil
	}
	c.places = p.Values(uint32(doc-p.first), c.places[:0])
	for _, place := range c.places {
		term, err := c.term(p, uint64(place)-1)
		if err != nil {
			return nil, err
		}
		c.terms = append(c.terms, term)
	}
	return c.terms, nil
}

// Ordinals returns an exclusive upper bound for the results of Ordinal.
func (c *Column) Ordinals() uint64 { return c.ordinals + 1 }

// Many reports whether some document has several values.
func (c *Column) Many() bool {
	return slices.ContainsFunc(c.parts, func(p columnPart) bool { return p.Flags&HasMany != 0 })
}

// Ordinal returns a number for the value of a document, or 0 if it has none. Documents with the same ordinal have the
// same value; in different segments one value has different ordinals. single is false if the document has several values.
func (c *Column) Ordinal(doc uint64) (ordinal uint64, single bool) {
	p := c.partWith(doc)
	if p == nil {
		return 0, true
	}
	if p.Flags&HasMany == 0 {
		ordinal = p.numbers.at(doc - p.first)
	} else if c.places = p.Values(uint32(doc-p.first), c.places[:0]); len(c.places) == 1 {
		ordinal = uint64(c.places[0])
	} else {
		return 0, len(c.places) == 0
	}
	if ordinal == 0 || ordinal > p.Field.Terms { // if the dictionary is corrupt, the method Terms reports the error
		return 0, ordinal == 0
	}
	return p.before + ordinal, true
}

// AppendOrdinals appends the ordinals of all values of a document.
func (c *Column) AppendOrdinals(to []uint32, doc uint64) ([]uint32, error) {
	p := c.partWith(doc)
	if p == nil {
		return to, nil
	}
	start := len(to)
	to = p.Values(uint32(doc-p.first), to)
	for i, place := range to[start:] {
		if place == 0 || uint64(place) > p.Field.Terms {
			return to[:start], ErrFormat
		}
		to[start+i] += uint32(p.before)
	}
	return to, nil
}

// partWith returns the part with a document, or nil.
func (c *Column) partWith(doc uint64) *columnPart {
	if c.at == len(c.parts) || doc < c.parts[c.at].first || doc >= c.parts[c.at].end {
		for c.at = 0; c.at < len(c.parts) && doc >= c.parts[c.at].end; c.at++ {
		}
		if c.at == len(c.parts) || doc < c.parts[c.at].first {
			return nil
		}
	}
	return &c.parts[c.at]
}

// Walk visits the term of an ordinal above 0, and with block also the others of its block of the dictionary. Unlike
// Terms it keeps nothing, which is faster if few terms of a block are needed. A term is valid during its visit.
func (c *Column) Walk(ordinal uint64, block bool, visit func(ordinal uint64, term []byte)) error {
	p := c.partOf(ordinal)
	if c.walker == nil {
		c.walker = p.All()
	}
	t, place := c.walker, ordinal-p.before-1
	first, last := place/BlockTerms*BlockTerms, place
	if block {
		last = min(first+BlockTerms, p.Field.Terms) - 1
	}
	t.field, t.in = p.Field, source{}
	t.open(place / BlockTerms)
	if !block {
		t.skip(place - first)
		first = place
	}
	for at := first; !t.in.bad; at++ {
		t.show()
		visit(p.before+at+1, t.Term)
		if at == last {
			return nil
		}
		t.skip(1)
	}
	return ErrFormat
}

// partOf returns the part with an ordinal above 0.
func (c *Column) partOf(ordinal uint64) *columnPart {
	at := len(c.parts) - 1
	for c.parts[at].before >= ordinal {
		at--
	}
	return &c.parts[at]
}

// Between returns the ordinals [from, end) of the terms from lo to below hi, in the segment of an ordinal above 0.
func (c *Column) Between(ordinal uint64, lo, hi []byte) (from, end uint64, err error) {
	p := c.partOf(ordinal)
	from, end, err = p.between(lo, hi)
	return p.before + from + 1, p.before + end + 1, err
}

// Segment returns the ordinals [from, end) of the segment of an ordinal above 0.
func (c *Column) Segment(ordinal uint64) (from, end uint64) {
	p := c.partOf(ordinal)
	return p.before + 1, p.before + p.Field.Terms + 1
}

// OrdinalBounds returns bounds for the ordinals of ascending documents without reading them. ok is false unless each is
// known to have one value.
func (c *Column) OrdinalBounds(docs []uint32) (least, greatest uint32, ok bool) {
	first, last := uint64(docs[0]), uint64(docs[len(docs)-1])
	c.Ordinal(first) // it finds the part
	if c.at == len(c.parts) || (last-first)/packedBlock >= uint64(len(docs)) {
		return 0, 0, false
	}
	p := &c.parts[c.at]
	if first < p.first || last >= p.end || p.Flags&HasMany != 0 || p.numbers.key != nil {
		return 0, 0, false
	}
	low, high := p.numbers.packed.bounds(first-p.first, last-p.first)
	return uint32(p.before + low), uint32(p.before + min(high, p.Field.Terms)), low > 0 && low <= p.Field.Terms
}

// NoOrdinal marks a document for which Ordinal reports no single value.
const NoOrdinal = math.MaxUint32

// OrdinalsOf is like Ordinal, for ascending documents. Ordinals must be below NoOrdinal.
func (c *Column) OrdinalsOf(docs, to []uint32) {
	for len(docs) > 0 {
		n := 1
		ordinal, single := c.Ordinal(uint64(docs[0])) // it also finds the part
		if c.at < len(c.parts) && uint64(docs[0]) >= c.parts[c.at].first && c.parts[c.at].Flags&HasMany == 0 {
			n = c.parts[c.at].ordinalsOf(docs, to)
		} else if to[0] = uint32(ordinal); !single {
			to[0] = NoOrdinal
		}
		docs, to = docs[n:], to[n:]
	}
}

// ordinalsOf reads the leading documents that p has, and returns how many those are.
func (p *columnPart) ordinalsOf(docs, to []uint32) int {
	n, _ := slices.BinarySearch(docs, uint32(p.end))
	p.numbers.gather(docs[:n], uint32(p.first), to)
	terms, before := uint32(p.Field.Terms), uint32(p.before)
	for i, place := range to[:n] {
		ordinal := before + place
		if place == 0 {
			ordinal = 0
		}
		if place > terms {
			ordinal = NoOrdinal
		}
		to[i] = ordinal
	}
	return n
}

// Bytes returns how much memory c holds. It grows with the different terms that were read.
func (c *Column) Bytes() int64 {
	return c.bytes + int64(sliceBytes*cap(c.terms)+4*cap(c.places)+cap(c.buf))
}

const sliceBytes = 24

// Term returns the term of an ordinal above 0, which is valid until the next call. Like Terms, it keeps the blocks of the dictionary that it
// reads, but only until they take room bytes.
func (c *Column) Term(ordinal uint32, room int64) (term []byte, err error) {
	p := c.partOf(uint64(ordinal))
	place := uint64(ordinal) - p.before - 1
	if c.bytes < room || p.knows(place/BlockTerms) {
		return c.term(p, place)
	}
	err = c.Walk(uint64(ordinal), false, func(_ uint64, found []byte) { term = found })
	return term, err
}

func (p *columnPart) knows(block uint64) bool {
	return p.known != nil && p.known[block/groupBlocks] != nil && p.known[block/groupBlocks][block%groupBlocks] != nil
}

// term returns the term at a position of the dictionary of a part.
func (c *Column) term(p *columnPart, place uint64) ([]byte, error) {
	if place >= p.Field.Terms {
		return nil, ErrFormat
	}
	if p.known == nil {
		p.known = make([]*knownBlocks, p.blockCount()/groupBlocks+1)
		c.bytes += 8 * int64(len(p.known))
	}
	block := place / BlockTerms
	group := p.known[block/groupBlocks]
	if group == nil {
		group = new(knownBlocks)
		p.known[block/groupBlocks] = group
		c.bytes += sliceBytes * groupBlocks
	}
	if group[block%groupBlocks] == nil {
		if err := c.read(p, block); err != nil {
			return nil, err
		}
	}
	known := group[block%groupBlocks]
	bounds := known[place%BlockTerms*boundBytes:]
	from, end := binary.LittleEndian.Uint32(bounds), binary.LittleEndian.Uint32(bounds[boundBytes:])
	return known[from:end:end], nil
}

const boundBytes = 4

// read caches a block as one slice: where each term begins, where the last one ends, and the terms. Documents name terms
// in random order, so each further slice would cost a cache miss for each document.
func (c *Column) read(p *columnPart, block uint64) error {
	t := p.All()
	t.Place += block * BlockTerms
	c.buf = append(c.buf[:0], make([]byte, (BlockTerms+1)*boundBytes)...)
	binary.LittleEndian.PutUint32(c.buf, uint32(len(c.buf)))
	for i := range min(BlockTerms, p.Field.Terms-block*BlockTerms) {
		if ok, err := t.Next(); !ok || len(c.buf)+len(t.Term) > math.MaxInt32 {
			return cmp.Or(err, ErrFormat)
		}
		c.buf = append(c.buf, t.Term...)
		binary.LittleEndian.PutUint32(c.buf[(i+1)*boundBytes:], uint32(len(c.buf)))
	}
	known := slices.Clone(c.buf)
	p.known[block/groupBlocks][block%groupBlocks] = known
	c.bytes += int64(cap(known))
	return nil
}
