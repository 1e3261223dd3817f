package segment

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// freqBits maps a block's frequency code to its bits per frequency.
var freqBits = [8]uint8{0, 1, 2, 3, 4, 6, 10, 32}

// FreqBits returns the smallest width that has at least need bits, and its code.
func FreqBits(need int) (code, width int) {
	for freqBits[code] < uint8(need) {
		code++
	}
	return code, int(freqBits[code])
}

// List walks the documents of one segment that have a term, in blocks.
type List struct {
	Docs uint64 // the number of remaining documents

	field   *Field
	repeats bool // a document may have the term several times
	one     bool // there is only doc
	doc     uint32
	long    bool   // it has several blocks
	before  int64  // the document before the remaining ones
	heads   source // the heads of the remaining blocks
	data    []byte // the blocks that follow

	freqs    []byte // of the block that Next read
	width    uint64 // of each of them
	shortest uint32 // see head
	places   source
}

// head describes the contents of a block.
type head struct {
	last     int64  // the last document; unknown if the list has one block
	count    uint64 // of documents
	docs     uint64 // bits of each distance
	bitmap   bool   // instead of distances it has a bit for each document up to the last
	freqs    uint64 // bits of each frequency
	shortest uint32 // a lower bound for the documents' lengths in the field

	docBytes, freqBytes, placeBytes uint64
}

// BitmapWidth replaces the bits per distance if a block of a long list is a bitmap.
const BitmapWidth = 31

// head reads the head of the next block.
func (l *List) head() (h head) {
	span := uint64(0)
	if l.long {
		span = l.heads.number()
		h.last = l.before + int64(span)
	}
	widths := l.heads.byte()
	h.count, h.docs, h.freqs = min(l.Docs, BlockDocs), uint64(widths&31), uint64(freqBits[widths>>5])
	h.docBytes, h.freqBytes, h.shortest = (h.count*h.docs+7)/8, (h.count*h.freqs+7)/8, 1
	h.bitmap = l.long && h.docs == BitmapWidth
	if h.bitmap {
		h.docBytes = (span + 7) / 8
	}
	if l.long && l.field.Flags&HasLengths != 0 {
		h.shortest = uint32(l.heads.byte())
	}
	if l.field.Flags&HasPlaces != 0 {
		h.placeBytes = l.heads.number()
	}
	if !l.long {
		l.data = l.heads.data
	}
	size := uint64(len(l.data))
	if span > l.field.listed || h.placeBytes > size || h.docBytes+h.freqBytes+h.placeBytes+behind > size {
		l.heads.bad = true
	}
	return h
}

// pass skips the block of h, which ends with the document last.
func (l *List) pass(h *head, last int64) {
	l.data, l.before, l.Docs = l.data[h.docBytes+h.freqBytes+h.placeBytes:], last, l.Docs-h.count
}

// Next reads the next block's documents into to, and returns their number, which is 0 at the end.
func (l *List) Next(to *[BlockDocs]uint32) (n int, err error) {
	if l.Docs == 0 {
		return 0, nil
	}
	if l.one {
		l.Docs, l.width = 0, 0
		if uint64(l.doc) >= l.field.listed {
			return 0, ErrFormat
		}
		to[0] = l.doc
		l.freqs, l.shortest = noFreqs[:], 1
		return 1, nil
	}
	h := l.head()
	if l.heads.bad {
		return 0, ErrFormat
	}
	var last int64
	if h.bitmap {
		last = unpackBitmap(to[:h.count], l.data[:h.docBytes+behind], l.before)
	} else {
		last = unpack(to[:h.count], l.data, h.docs, l.before)
	}
	if last >= int64(l.field.listed) || l.long && last != h.last {
		return 0, ErrFormat
	}
	l.freqs, l.width, l.shortest = l.data[h.docBytes:], h.freqs, h.shortest
	l.places.data = l.freqs[h.freqBytes:][:h.placeBytes]
	l.pass(&h, last)
	return int(h.count), nil
}

var noFreqs [behind]byte

// unpack decodes the documents after doc, and returns the last one.
func unpack(to []uint32, data []byte, width uint64, doc int64) int64 {
	mask := uint64(1)<<width - 1
	at := uint64(0)
	for i := range to {
		doc += int64(binary.LittleEndian.Uint64(data[at/8:])>>(at%8)&mask) + 1
		to[i] = uint32(doc)
		at += width
	}
	return doc
}

// unpackBitmap is like unpack for a bitmap, which must be followed by 8 readable bytes. If it has too few bits, it
// returns no document.
func unpackBitmap(to []uint32, data []byte, before int64) int64 {
	n := 0
	for first := uint32(before + 1); len(data) > 8; first, data = first+64, data[8:] {
		for word := binary.LittleEndian.Uint64(data); word != 0; word &= word - 1 {
			to[n] = first + uint32(bits.TrailingZeros64(word))
			n++
			if n == len(to) {
				return int64(to[n-1])
			}
		}
	}
	return math.MaxInt64
}

// Freq returns a document's term frequency, by its index in the block that Next read.
func (l *List) Freq(place int) uint32 { return uint32(bitsAt(l.freqs, uint64(place), l.width)) + 1 }

// Repeats reports whether a document of the block that Next read may have the term more than once.
func (l *List) Repeats() bool { return l.width > 0 }

// readFreqs reads the frequencies of all documents of the block.
func (l *List) readFreqs(to []uint32) {
	if l.width == 0 {
		for i := range to {
			to[i] = 1
		}
		return
	}
	mask, at := uint64(1)<<l.width-1, uint64(0)
	for i := range to {
		to[i] = uint32(binary.LittleEndian.Uint64(l.freqs[at/8:])>>(at%8)&mask) + 1
		at += l.width
	}
}

// Places returns the term's positions in the next document of the current block, or nil after the last one.
func (l *List) Places() []byte { return l.places.take(l.places.number()) }

// Skip leaves out blocks that end below target.
func (l *List) Skip(target uint32) error {
	for l.long && l.Docs > 0 {
		heads := l.heads
		h := l.head()
		if l.heads.bad {
			return ErrFormat
		}
		if h.last >= int64(target) {
			l.heads = heads
			return nil
		}
		l.pass(&h, h.last)
	}
	return nil
}

// Bound describes the documents of a block without reading them. Both values are at least 1.
type Bound struct {
	Freq   uint32 // an upper bound for the term frequency
	Length uint32 // a lower bound for the field length, if it is a text field
}

func boundOf(freqWidth uint64, shortest uint32) Bound {
	return Bound{uint32(min(1<<freqWidth, math.MaxUint32)), max(1, shortest)}
}

func (l *List) bound() Bound { return boundOf(l.width, l.shortest) }

// skipWhile leaves out blocks as long as unwanted is true, and returns how many documents they have.
func (l *List) skipWhile(unwanted func(Bound) bool) (docs uint64, ended bool, err error) {
	var last Bound // most blocks are alike
	for l.long && l.Docs > 0 {
		heads := l.heads
		h := l.head()
		if l.heads.bad {
			return 0, false, ErrFormat
		}
		bound := boundOf(h.freqs, h.shortest)
		if bound != last && !unwanted(bound) {
			l.heads = heads
			break
		}
		l.pass(&h, h.last)
		last, docs = bound, docs+h.count
	}
	return docs, l.Docs == 0, nil
}
