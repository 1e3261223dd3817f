package segment

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// A value has no posting list. Its documents are found by reading the column, at a nanosecond or less for each document. The
// scan begins in the zone of the first match, skips the blocks whose numbers cannot match, and ends after the last match. So an
// id or a range of times costs microseconds.

// choice is a set of ordinals.
type choice struct {
	low, high uint64   // the least and the greatest
	size      uint64   // how many there are
	set       []uint64 // a bit for each ordinal, and a clear one after high; nil: all from low to high
}

// add adds an ordinal of a column with that many terms, and reports whether it is new.
func (c *choice) add(ordinal, terms uint64) bool {
	if c.size == 0 {
		c.low, c.high, c.size = ordinal, ordinal, 1
		return true
	}
	if c.set == nil {
		c.set = make([]uint64, (terms+1)/64+1)
		c.set[c.low/64] = 1 << (c.low % 64)
	}
	if c.has(ordinal) {
		return false
	}
	c.set[ordinal/64] |= 1 << (ordinal % 64)
	c.low, c.high = min(c.low, ordinal), max(c.high, ordinal)
	c.size++
	return true
}

func (c *choice) has(ordinal uint64) bool {
	return c.size > 0 && c.low <= ordinal && ordinal <= c.high && (c.set == nil || c.set[ordinal/64]>>(ordinal%64)&1 != 0)
}

// scan walks the documents of one segment that have any of some values of a column. It implements reader.
type scan struct {
	field  *Field
	choice choice // once the scan has begun, of the numbers that are stored
	begun  bool
	at     uint64 // the next document
	left   uint64 // an upper bound for the remaining matches
	exact  bool   // left is their number

	repeats []repeat // of a word: the templates that have it several times, ascending
	most    uint32   // the greatest frequency
	freqs   []uint32 // of the block that Next read, if there are repeats
}

type repeat struct{ ordinal, freq uint32 }

// newScan returns a scan without values.
func newScan(column *Field) *scan { return &scan{field: column, at: column.docs, exact: true, most: 1} }

// add adds the value with an ordinal.
func (s *scan) add(ordinal uint64) {
	f := s.field
	if !s.choice.add(ordinal, f.Terms) {
		return
	}
	s.exact = s.choice.size == 1 || f.Flags&HasMany == 0
	s.left += f.count(ordinal - 1)
	s.at = min(s.at, min(f.zones.At(ordinal-1), MaxDocs)*ZoneDocs)
}

// addTerm adds the value that t stands on, or the templates that have that word.
func (s *scan) addTerm(t *Terms) error {
	if t.field == s.field {
		s.add(t.Place + 1)
		return nil
	}
	var ordinals [BlockDocs]uint32
	for l := t.Documents(); l.Docs > 0; {
		n, err := l.Next(&ordinals)
		if err != nil || ordinals[0] == 0 {
			return cmp.Or(err, ErrFormat)
		}
		for i, ordinal := range ordinals[:n] {
			s.add(uint64(ordinal))
			if freq := l.Freq(i); freq > 1 {
				s.repeats, s.most = append(s.repeats, repeat{ordinal, freq}), max(s.most, freq)
			}
		}
	}
	return nil
}

// count returns how many documents have the term at a place of the dictionary of a column.
func (f *Field) count(place uint64) uint64 {
	f.needCounts()
	return min(f.counts.At(place), f.docs)
}

func (s *scan) begin() {
	s.begun = true
	s.field.needNumbers()
	if n := &s.field.numbers; n.key != nil {
		var keys choice
		for ordinal := range n.key.Terms + 1 {
			if s.choice.has(n.lookUp(ordinal)) {
				keys.add(ordinal, n.key.Terms)
			}
		}
		s.choice = keys
	}
	switch c := &s.choice; c.size {
	case 0:
		s.left = 0
	case c.high - c.low + 1:
		c.set = nil
	}
}

// Next is like List.Next.
func (s *scan) Next(to *[BlockDocs]uint32) (n int, _ error) {
	if !s.begun && s.left > 0 {
		s.begin()
	}
	for n == 0 && s.left > 0 && s.at < s.field.docs {
		if s.field.Flags&HasMany != 0 {
			n = s.nextOfMany(to)
		} else {
			n, s.at = s.field.numbers.stored().find(&s.choice, s.at, s.field.docs, to)
		}
	}
	s.left -= min(s.left, uint64(n))
	if s.repeats != nil {
		s.findFreqs(to[:n])
	}
	return n, nil
}

// nextOfMany scans the values of the next documents.
func (s *scan) nextOfMany(to *[BlockDocs]uint32) (n int) {
	f, doc := s.field, s.at
	s.at = min(f.docs, s.at+BlockDocs)
	var places [BlockDocs]uint32
	for at, end := f.starts.At(doc), min(f.starts.At(s.at), f.starts.At(f.docs)); at < end; {
		var found int
		found, at = f.numbers.packed.find(&s.choice, at, end, &places)
		for _, place := range places[:found] {
			for doc+1 < s.at && f.starts.At(doc+1) <= uint64(place) {
				doc++
			}
			if n == 0 || to[n-1] != uint32(doc) {
				to[n] = uint32(doc)
				n++
			}
		}
	}
	return n
}

func (s *scan) findFreqs(docs []uint32) {
	s.freqs = slices.Grow(s.freqs[:0], BlockDocs)[:len(docs)]
	s.field.numbers.gather(docs, 0, s.freqs)
	for i, ordinal := range s.freqs {
		s.freqs[i] = 1
		if at, ok := slices.BinarySearchFunc(s.repeats, ordinal, func(r repeat, o uint32) int { return cmp.Compare(r.ordinal, o) }); ok {
			s.freqs[i] = s.repeats[at].freq
		}
	}
}

// Freq is like List.Freq.
func (s *scan) Freq(at int) uint32 {
	if s.repeats == nil {
		return 1
	}
	return s.freqs[at]
}

func (s *scan) readFreqs(to []uint32) {
	for i := range to {
		to[i] = s.Freq(i)
	}
}

// Skip leaves out the documents below target.
func (s *scan) Skip(target uint32) error {
	if uint64(target) > s.at {
		s.at, s.exact = uint64(target), false
	}
	return nil
}

func (s *scan) bound() Bound { return Bound{Freq: s.most, Length: 1} }

func (s *scan) skipWhile(unwanted func(Bound) bool) (docs uint64, ended bool, _ error) {
	if s.exact && unwanted(s.bound()) {
		docs, s.left = s.left, 0
	}
	return docs, s.left == 0, nil
}

// find writes the first positions in [at, end) whose numbers c has, and returns how many, and where to go on. There are none
// only if it has reached end.
func (p *Packed) find(c *choice, at, end uint64, to *[BlockDocs]uint32) (n int, next uint64) {
	for ; at < end && n == 0; at = next {
		block := at / packedBlock
		least, width, data := p.block(block)
		next = min(end, (block+1)*packedBlock)
		if least > c.high || width < 64 && least+1<<width <= c.low {
			continue
		}
		for ; at < next && n < BlockDocs/2; at = min(next, at+BlockDocs/2) {
			run := packedRun{data, least, width, at, min(next, at+BlockDocs/2)}
			switch {
			case c.set != nil:
				n += run.findAny(c, to[n:])
			case c.low == c.high && width-1 < 32:
				n += run.findEqual(c.low, to[n:])
			default:
				n += run.findBetween(c.low, c.high, to[n:])
			}
		}
		next = at
	}
	return n, at
}

// packedRun is the positions [at, end) of one block of a Packed. Its methods write the positions that match, and need room for
// all. They have no branch that depends on a number, which could not be predicted.
type packedRun struct {
	data         []byte
	least, width uint64
	at, end      uint64
}

func (r *packedRun) findBetween(low, high uint64, to []uint32) (n int) {
	data, width, mask, least := r.data, r.width, uint64(1)<<r.width-1, r.least-low
	if r.least >= low && r.least <= high && mask <= high-r.least {
		for i := range to[:r.end-r.at] {
			to[i] = uint32(r.at) + uint32(i)
		}
		return int(r.end - r.at)
	}
	for at, end, bit := r.at, r.end, r.at%packedBlock*width; at < end; at, bit = at+1, bit+width {
		to[n] = uint32(at)
		_, above := bits.Sub64(high-low, least+binary.LittleEndian.Uint64(data[bit/8:])>>(bit%8)&mask, 0)
		n += 1 - int(above)
	}
	return n
}

func (r *packedRun) findAny(c *choice, to []uint32) (n int) {
	data, width, mask, least, set, beyond := r.data, r.width, uint64(1)<<r.width-1, r.least, c.set, c.high+1
	for at, end, bit := r.at, r.end, r.at%packedBlock*width; at < end; at, bit = at+1, bit+width {
		to[n] = uint32(at)
		v := min(beyond, least+binary.LittleEndian.Uint64(data[bit/8:])>>(bit%8)&mask)
		n += int(set[v/64] >> (v % 64) & 1)
	}
	return n
}

// findEqual compares all numbers of a machine word at once.
func (r *packedRun) findEqual(wanted uint64, to []uint32) (n int) {
	l, width := &lanes[r.width], r.width
	highs := l.ones << (width - 1)
	lows, pattern := highs-l.ones, l.ones*(wanted-r.least)
	for at, bit := r.at, r.at%packedBlock*width; at < r.end; at, bit = at+l.count, bit+l.count*width {
		differ := binary.LittleEndian.Uint64(r.data[bit/8:])>>(bit%8) ^ pattern
		for equal := highs &^ (differ&lows + lows | differ); equal != 0; equal &= equal - 1 {
			found := at + uint64(bits.TrailingZeros64(equal))*l.inverse>>16
			if found >= r.end {
				return n
			}
			to[n] = uint32(found)
			n++
		}
	}
	return n
}

// lanes describes for each width the numbers that one read returns: how many they are, their lowest bits, and the factor that
// divides by the width.
var lanes = func() (all [33]struct{ count, ones, inverse uint64 }) {
	for width := uint64(1); width < uint64(len(all)); width++ {
		l := &all[width]
		l.count, l.inverse = maxWidth/width, math.MaxUint16/width+1
		for i := range l.count {
			l.ones |= 1 << (i * width)
		}
	}
	return all
}()
