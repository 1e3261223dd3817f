package segment

import (
	"cmp"
	"slices"
)

// A value has no posting list. Its documents are found by reading the column, at about a nanosecond for each document. The
// scan begins in the zone of the first match, skips the blocks whose numbers cannot match, and ends after the last match. So an
// id or a range of times costs microseconds.

// choice is a set of ordinals.
type choice struct {
	low, high uint64  // the least and the greatest
	size      uint64  // how many there are
	set       []uint8 // 1 for each chosen one, and room for all that a block's width allows; nil: all from low to high
}

// add adds an ordinal of a column with that many terms, and reports whether it is new.
func (c *choice) add(ordinal, terms uint64) bool {
	if c.size == 0 {
		c.low, c.high, c.size = ordinal, ordinal, 1
		return true
	}
	if c.set == nil {
		c.set = make([]uint8, 2*terms+2)
		c.set[c.low] = 1
	}
	if c.has(ordinal) {
		return false
	}
	c.set[ordinal] = 1
	c.low, c.high = min(c.low, ordinal), max(c.high, ordinal)
	c.size++
	return true
}

func (c *choice) has(ordinal uint64) bool {
	return c.size > 0 && c.low <= ordinal && ordinal <= c.high && (c.set == nil || c.set[ordinal] != 0)
}

// scan walks the documents of one segment that have any of some values of a column. It implements reader.
type scan struct {
	field  *Field
	choice choice // once the scan has begun, of the numbers that are stored
	begun  bool
	at     uint64 // the next document
	left   uint64 // an upper bound for the remaining matches
	exact  bool   // left is their number

	repeats []uint16 // of a word: by template, how many more times than once it has the word; nil if none has
	most    uint32   // the greatest frequency; in an ordered column, that of the block
	freqs   []uint32 // of the block that Next read; nil if all are 1
}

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
			freq := l.Freq(i)
			if freq == 1 {
				continue
			}
			if s.repeats == nil {
				s.repeats = make([]uint16, s.field.Terms+1)
			}
			s.repeats[ordinal], s.most = uint16(freq-1), max(s.most, freq) // a template is too short for more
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
	if s.repeats != nil && !s.field.isOrdered() {
		s.findFreqs(to[:n])
	}
	return n, nil
}

// keep moves the documents that match to the front of docs, which are relative to first, and returns how many there are.
func (s *scan) keep(docs []uint32, first uint32) (n int) {
	var stored [BlockDocs]uint32
	for some := range slices.Chunk(docs, len(stored)) {
		s.field.numbers.stored().gather(some, first, stored[:])
		for i, doc := range some {
			docs[n] = doc
			if s.choice.has(uint64(stored[i])) {
				n++
			}
		}
	}
	return n
}

// nextOfMany scans the values of the next documents.
func (s *scan) nextOfMany(to *[BlockDocs]uint32) (n int) {
	f, first := s.field, s.at
	s.at = min(f.docs, s.at+BlockDocs)
	var places, ends, freqs [BlockDocs]uint32
	doc := uint64(0) // from first on
	for at, end := f.starts.At(first), min(f.starts.At(s.at), f.starts.At(f.docs)); at < end; {
		var found int
		found, at = f.numbers.packed.find(&s.choice, at, end, &places)
		if found > 0 && n == 0 {
			f.starts.Read(first+1, ends[:s.at-first])
		}
		for _, place := range places[:found] {
			for first+doc+1 < s.at && ends[doc] <= place {
				doc++
			}
			if n == 0 || to[n-1] != uint32(first+doc) {
				to[n] = uint32(first + doc)
				n++
			}
			freqs[n-1]++
			if s.repeats != nil {
				freqs[n-1] += s.repeatsIn(uint32(f.numbers.packed.At(uint64(place))))
			}
		}
	}
	if n > 0 && f.isOrdered() {
		s.freqs, s.most = append(s.freqs[:0], freqs[:n]...), slices.Max(freqs[:n])
	}
	return n
}

func (s *scan) findFreqs(docs []uint32) {
	s.freqs = slices.Grow(s.freqs[:0], BlockDocs)[:len(docs)]
	s.field.numbers.gather(docs, 0, s.freqs)
	for i, ordinal := range s.freqs {
		s.freqs[i] = 1 + s.repeatsIn(ordinal)
	}
}

func (s *scan) repeatsIn(ordinal uint32) uint32 {
	return uint32(s.repeats[min(int(ordinal), len(s.repeats)-1)])
}

// Freq is like List.Freq.
func (s *scan) Freq(at int) uint32 {
	if s.freqs == nil {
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
	if s.exact && !s.field.isOrdered() && unwanted(s.bound()) {
		docs, s.left = s.left, 0
	}
	return docs, s.left == 0, nil
}
