package segment

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// find writes the first positions in [at, end) whose numbers c has, and returns how many, and where to go on. There are none
// only if it has reached end.
func (p *Packed) find(c *choice, at, end uint64, to *[BlockDocs]uint32) (n int, next uint64) {
	for ; at < end && n == 0; at = next {
		block := at / packedBlock
		least, width, data := p.block(block)
		next = min(end, (block+1)*packedBlock)
		if width >= uint64(len(lanes)) || least > c.high || least+1<<width <= c.low { // no ordinal is that wide
			continue
		}
		for ; at < next && n < BlockDocs-runLength; at = min(next, at+runLength) {
			run := packedRun{data, least, width, at % packedBlock, min(next-at, runLength)}
			var matches uint64
			if c.set != nil {
				matches = run.findAny(c.set)
			} else {
				matches = run.findBetween(c.low, c.high)
			}
			for matches &= 1<<run.length - 1; matches != 0; matches &= matches - 1 {
				to[n] = uint32(at) + uint32(bits.TrailingZeros64(matches))
				n++
			}
		}
		next = at
	}
	return n, at
}

// packedRun is up to runLength consecutive numbers of one block of a Packed. Its methods return a bit for each, and any bits
// above those.
type packedRun struct {
	data          []byte
	least, width  uint64
	first, length uint64 // in the block
}

const runLength = 64

// word returns the bits from a number of the run on, of which at least maxWidth are valid.
func (r *packedRun) word(i uint64) uint64 {
	bit := (r.first + i) * r.width
	return binary.LittleEndian.Uint64(r.data[bit/8:]) >> (bit % 8)
}

// findAny has no branch that depends on a number, which could not be predicted. It takes four numbers from each read if they fit.
func (r *packedRun) findAny(set []uint8) (matches uint64) {
	if r.least+1<<r.width > uint64(len(set)) { // the block is corrupt
		return 0
	}
	set = set[r.least:][:1<<r.width]
	data, width, mask := r.data, r.width%64, uint64(len(set)-1)
	_ = set[mask] // the only bounds check
	// The loop below counts bits, and equal numbers have none.
	if width == 0 || 4*width > maxWidth {
		for i := range r.length {
			matches |= uint64(set[r.word(i)&mask]) << (i % 64)
		}
		return matches
	}
	first, last := r.first*width, (r.first+(r.length-1)&^3)*width
	for bit := last; ; bit -= 4 * width {
		a := binary.LittleEndian.Uint64(data[bit/8:bit/8+8]) >> (bit % 8)
		b := a >> width
		c := b >> width
		matches = matches<<4 + uint64(set[a&mask]) + 2*uint64(set[b&mask]) + 4*uint64(set[c&mask]) + 8*uint64(set[c>>width&mask])
		if bit == first {
			return matches
		}
	}
}

// findBetween compares all numbers of a machine word at once. Some number that the width allows must lie in [low, high].
func (r *packedRun) findBetween(low, high uint64) (matches uint64) {
	mask := uint64(1)<<r.width - 1
	low, high = max(low, r.least)-r.least, min(high-r.least, mask)
	if high-low == mask {
		return math.MaxUint64
	}
	l := &lanes[r.width]
	tops, from, span := l.ones<<(r.width-1), l.ones*low, l.ones*(high-low)
	for i := uint64(0); i < r.length; i += l.count {
		word := r.word(i)
		above := ((word | tops) - (from &^ tops)) ^ (word^^from)&tops // each number minus low, without borrowing from the next
		within := (span&^above | ^(span^above)&((span|tops)-(above&^tops))) & tops
		for ; within != 0; within &= within - 1 {
			matches |= 1 << (i + uint64(bits.TrailingZeros64(within))*l.inverse>>16)
		}
	}
	return matches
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
