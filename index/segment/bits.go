package segment

import (
	"math/bits"

	"github.com/RoaringBitmap/roaring/v2"
)

// Bits is a set of the documents of one segment, with one bit for each. nil is the empty set.
type Bits []uint64

// NewBits returns an empty set with room for the documents of s.
func (s *Segment) NewBits() Bits { return make(Bits, (s.docs+63)/64) }

// BitsOf converts Bleve's set of deleted documents, which may be nil. Searches ask about each document, and Roaring
// takes ten times as long for that.
func (s *Segment) BitsOf(deleted *roaring.Bitmap) (Bits, error) {
	if deleted == nil || deleted.IsEmpty() {
		return nil, nil
	}
	if deleted.Maximum() >= s.docs {
		return nil, ErrFormat
	}
	set := s.NewBits()
	deleted.WriteDenseTo(set)
	return set, nil
}

// Has reports whether doc is in the set.
func (b Bits) Has(doc uint32) bool { return int(doc/64) < len(b) && b[doc/64]>>(doc%64)&1 != 0 }

// Add adds doc, for which b must have room.
func (b Bits) Add(doc uint32) { b[doc/64] |= 1 << (doc % 64) }

// Count returns the size of the set.
func (b Bits) Count() (n uint64) {
	for _, word := range b {
		n += uint64(bits.OnesCount64(word))
	}
	return n
}

// union returns the documents of both sets without changing either. The result may be one of them.
func (b Bits) union(other Bits) Bits {
	if b == nil {
		return other
	}
	if other == nil {
		return b
	}
	both := make(Bits, len(b))
	for i := range both {
		both[i] = b[i] | other[i]
	}
	return both
}

// removeFrom clears the bits of the set in marks, where the segment's documents begin at first.
func (b Bits) removeFrom(marks []uint64, first uint32) {
	marks, shift := marks[first/64:], first%64
	for i, word := range b {
		marks[i] &^= word << shift
		if rest := word >> (64 - shift); rest != 0 {
			marks[i+1] &^= rest
		}
	}
}
