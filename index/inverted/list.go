package inverted

import "encoding/binary"

// freqBits is how many bits the frequencies of a block may take, by the code for it.
var freqBits = [8]uint8{0, 1, 2, 3, 4, 6, 10, 32}

// FreqBits is the least of them that have room for so many bits.
func FreqBits(need int) (code, width int) {
	for freqBits[code] < uint8(need) {
		code++
	}
	return code, int(freqBits[code])
}

// List walks the documents of one segment that have a term, in blocks.
type List struct {
	Docs uint64 // that follow

	field   *Field
	repeats bool // a document may have the term several times
	one     bool // there is only doc
	doc     uint32
	long    bool   // it has several blocks
	before  int64  // the document before those that follow
	heads   source // of the blocks that follow; if there is one, it lies behind that
	data    []byte // the blocks that follow

	freqs  []byte // of the block that Next read
	width  uint64 // of each of them
	places source
}

// head says what a block consists of.
type head struct {
	last   int64 // document; unknown if the list has one block
	docs   uint64
	freqs  uint64
	places uint64 // bytes
}

func (l *List) head() (h head) {
	if l.long {
		h.last = l.before + int64(l.heads.number())
	}
	widths := l.heads.byte()
	h.docs, h.freqs = uint64(widths&31), uint64(freqBits[widths>>5])
	if l.field.Flags&HasPlaces != 0 {
		h.places = l.heads.number()
	}
	if !l.long {
		l.data = l.heads.data
	}
	return h
}

// Next puts the documents that follow into to, as many as a block has. It is 0 behind the last one.
func (l *List) Next(to *[BlockDocs]uint32) (n int, err error) {
	if l.Docs == 0 {
		return 0, nil
	}
	if l.one {
		if l.Docs, l.width = 0, 0; uint64(l.doc) >= l.field.docs {
			return 0, ErrFormat
		}
		to[0] = l.doc
		l.freqs = noFreqs[:]
		return 1, nil
	}
	h := l.head()
	docs := min(l.Docs, BlockDocs)
	from, end := (docs*h.docs+7)/8, (docs*h.docs+7)/8+(docs*h.freqs+7)/8
	if l.heads.bad || end+behind > uint64(len(l.data)) || h.places > uint64(len(l.data))-end {
		return 0, ErrFormat
	}
	last := unpack(to[:docs], l.data, h.docs, l.before)
	if last >= int64(l.field.docs) || l.long && last != h.last {
		return 0, ErrFormat
	}
	l.freqs, l.width = l.data[from:], h.freqs
	l.places.data = l.data[end : end+h.places]
	l.data = l.data[end+h.places:]
	l.before = last
	l.Docs -= docs
	return int(docs), nil
}

var noFreqs [behind]byte

// unpack reads documents behind one, and returns the last.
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

// Freq is how often a document has the term, by its place in the block that Next read.
func (l *List) Freq(place int) uint32 { return uint32(bitsAt(l.freqs, uint64(place), l.width)) + 1 }

// Repeats reports whether a document of the block that Next read may have the term more than once.
func (l *List) Repeats() bool { return l.width > 0 }

// readFreqs is Freq of all documents of the block.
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

// Places is where the documents of the block that Next read have the term: one after the other, or nil behind the last.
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
		docs := min(l.Docs, BlockDocs)
		size := (docs*h.docs+7)/8 + (docs*h.freqs+7)/8 + h.places
		if size > uint64(len(l.data)) || h.places > uint64(len(l.data)) {
			return ErrFormat
		}
		l.data = l.data[size:]
		l.before = h.last
		l.Docs -= docs
	}
	return nil
}
