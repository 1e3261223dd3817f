package segment

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Packed is a bit-packed array. Each block of 512 numbers stores its minimum, and each number as a distance from it, in
// as many bits as the largest distance needs:
//
//	for each 512   uint64 the minimum, uint64 where their bits begin << 8 | bits of each
//	bits           the lowest first, and 8 bytes of padding
type Packed struct{ heads, bits []byte }

const (
	packedBlock = 512
	packedHead  = 16
	behind      = 8  // bytes that may be read past the packed data
	maxWidth    = 57 // the bits that a read of 8 bytes has, wherever a number begins

	maxPacked = 1 << 40
)

// ReadPacked opens what AppendPacked has written. It validates the block positions, so that At cannot read outside data.
func ReadPacked(data []byte, count uint64) (p Packed, err error) {
	blocks := (count + packedBlock - 1) / packedBlock
	if count > maxPacked || packedHead*blocks > uint64(len(data)) {
		return p, ErrFormat
	}
	p = Packed{data[:packedHead*blocks], data[packedHead*blocks:]}
	for block := range blocks {
		where := binary.LittleEndian.Uint64(p.heads[packedHead*block+8:])
		width, numbers := where&0xff, min(packedBlock, count-packedBlock*block)
		if width > 64 || where>>8+(numbers*width+7)/8+behind > uint64(len(p.bits)) {
			return p, ErrFormat
		}
	}
	return p, nil
}

// At returns the number at a position, which must be below the count passed to ReadPacked.
func (p *Packed) At(place uint64) uint64 {
	head := p.heads[place/packedBlock*packedHead:][:packedHead]
	where := binary.LittleEndian.Uint64(head[8:])
	width := where & 0xff
	return binary.LittleEndian.Uint64(head) + bitsAt(p.bits[where>>8:], place%packedBlock, width)
}

// block returns the minimum of a block, the width of its numbers, and their bits.
func (p *Packed) block(block uint64) (least, width uint64, data []byte) {
	head := p.heads[block*packedHead:][:packedHead]
	where := binary.LittleEndian.Uint64(head[8:])
	return binary.LittleEndian.Uint64(head), where & 0xff, p.bits[where>>8:]
}

// Read fills to with consecutive numbers, from the position first on.
func (p *Packed) Read(first uint64, to []uint32) {
	for len(to) > 0 {
		least, width, data := p.block(first / packedBlock)
		n := min(uint64(len(to)), packedBlock-first%packedBlock)
		mask, bit := uint64(1)<<width-1, first%packedBlock*width
		for i := range to[:n] {
			to[i] = uint32(least + binary.LittleEndian.Uint64(data[bit/8:])>>(bit%8)&mask)
			bit += width
		}
		first, to = first+n, to[n:]
	}
}

// bounds returns bounds for the numbers at the positions from first to last, from the heads of their blocks.
func (p *Packed) bounds(first, last uint64) (least, greatest uint64) {
	least = math.MaxUint64
	for block := first / packedBlock; block <= last/packedBlock; block++ {
		low, width, _ := p.block(block)
		least, greatest = min(least, low), max(greatest, low+1<<min(width, 63)-1)
	}
	return least, greatest
}

// gather reads the numbers at ascending indexes, which are relative to first.
func (p *Packed) gather(places []uint32, first uint32, to []uint32) {
	for len(places) > 0 {
		block := uint64(places[0]-first) / packedBlock
		least, width, data := p.block(block)
		n := gatherBlock(places, first+uint32(block*packedBlock), to, data, uint32(least), width)
		places, to = places[n:], to[n:]
	}
}

// gatherBlock reads the leading places that lie in the block from start on, and returns how many. It is a function of its
// own so that the loop has the registers to itself.
//
//go:noinline
func gatherBlock(places []uint32, start uint32, to []uint32, data []byte, least uint32, width uint64) int {
	mask, to := uint32(uint64(1)<<width-1), to[:len(places)]
	for i, place := range places {
		if place-start >= packedBlock {
			return i
		}
		bit := uint64(place-start) * width
		to[i] = least + uint32(binary.LittleEndian.Uint64(data[bit/8:bit/8+8])>>(bit%8))&mask
	}
	return len(places)
}

// bitsAt returns the number at an index among numbers of the given width, which is at most 57, or 64.
func bitsAt(data []byte, place, width uint64) uint64 {
	at := place * width
	return binary.LittleEndian.Uint64(data[at/8:]) >> (at % 8) & (1<<width - 1)
}

// AppendPacked writes numbers in the format of Packed.
func AppendPacked[T uint32 | uint64](out []byte, numbers []T) []byte {
	heads := len(out)
	blocks := (len(numbers) + packedBlock - 1) / packedBlock
	out = append(out, make([]byte, packedHead*blocks)...)
	data := len(out)
	for block := range blocks {
		part := numbers[packedBlock*block : min(packedBlock*(block+1), len(numbers))]
		least, greatest := part[0], part[0]
		for _, v := range part {
			least, greatest = min(least, v), max(greatest, v)
		}
		width := bits.Len64(uint64(greatest - least))
		if width > maxWidth {
			width = 64
		}
		binary.LittleEndian.PutUint64(out[heads+packedHead*block:], uint64(least))
		binary.LittleEndian.PutUint64(out[heads+packedHead*block+8:], uint64(len(out)-data)<<8|uint64(width))
		out = AppendBits(out, part, least, width)
	}
	return append(out, make([]byte, behind)...)
}

// AppendBits writes each number's distance from least, in the given number of bits.
func AppendBits[T uint32 | uint64](out []byte, numbers []T, least T, width int) []byte {
	if width == 0 {
		return out
	}
	word, have := uint64(0), 0
	for _, v := range numbers {
		above := uint64(v - least)
		word |= above << have
		have += width
		if have >= 64 {
			out = binary.LittleEndian.AppendUint64(out, word)
			have -= 64
			word = above >> (width - have)
		}
	}
	for ; have > 0; have -= 8 {
		out = append(out, byte(word))
		word >>= 8
	}
	return out
}
