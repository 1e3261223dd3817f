package segment

import (
	"encoding/binary"
	"slices"
)

// piece is the most that skipShort moves of a term at a time. Copies of a fixed size need no call.
const piece = 32

// skip reads n further terms of a block of a column's dictionary. A phrase is checked against thousands of
// values, each of them half a block from its start.
func (t *Terms) skip(n uint64) {
	for n > 0 && !t.in.bad {
		n -= t.skipShort(n)
		if n > 0 {
			t.read()
			n--
		}
	}
}

// skipShort does what read does, for up to n terms whose lengths take a byte each, and returns how many it read.
// It has no branch on whether a term is spliced, which would be unpredictable.
func (t *Terms) skipShort(n uint64) (done uint64) {
	const longest = 128 + 2*piece // the shared prefix, a middle and a tail
	data, size := t.in.data, uint64(len(t.written))
	if size > longest || t.field.Flags&HexTerms != 0 {
		return 0
	}
	term := slices.Grow(t.written, longest+piece)[:longest+piece]
	for ; done < n && len(data) >= 2*piece; done++ {
		entry := (*[2 * piece]byte)(data)
		word := binary.LittleEndian.Uint64(entry[:])
		shared, rest := word>>4&15, word&15
		longer := (shared + 1) >> 4 // 1 if shared is short, and a number follows
		more := word >> 8 & 0xff & -longer
		word >>= 8 + 8*longer
		spliced := (rest + 1) >> 4
		code := word & 0xff & -spliced
		tailed := code & SplicedTail
		tail := word >> 8 & 0xff & -tailed
		middle := rest&^-spliced | code>>2
		at := 1 + longer + spliced + tailed
		shared += more
		isHex := -(code & SplicedHex / SplicedHex)
		pairs, odd := middle/2&isHex, middle%2
		if shared >= 128 || code >= 0x80 || pairs > 4 || tail > piece || shared+tail > size {
			break
		}
		digits := binary.LittleEndian.Uint64(entry[at+odd:])
		end := *(*[piece]byte)(term[size-tail:])
		*(*[piece]byte)(term[shared:]) = *(*[piece]byte)(entry[at:])
		binary.LittleEndian.PutUint64(term[shared+odd:], digits&^isHex|hexOf(uint32(digits))&isHex)
		*(*[piece]byte)(term[shared+middle:]) = end
		data, size = data[at+middle-pairs:], shared+middle+tail
	}
	t.in.data, t.written = data, term[:size]
	return done
}

// hexOf returns the eight hex digits of four bytes. Both are in little-endian order.
func hexOf(bytes uint32) uint64 {
	const ones = 0x0101010101010101
	v := uint64(bytes)
	v = (v | v<<16) & 0x0000ffff0000ffff
	v = (v | v<<8) & 0x00ff00ff00ff00ff
	nibbles := (v>>4 | v<<8) & (15 * ones)
	letters := (nibbles + 6*ones) >> 4 & ones
	return nibbles + '0'*ones + letters*('a'-'0'-10)
}
