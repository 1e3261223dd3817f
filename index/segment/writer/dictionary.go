package writer

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/bits"

	"github.com/chronik-stream/chronik/index/segment"
)

// dictionary holds the terms of one field while they and their posting lists are written.
type dictionary struct {
	file   *file
	flags  segment.Flags
	start  int // the start of all posting lists
	out    []byte
	blocks []byte
	terms  int

	laterLetters bool // the field cannot have the flag HexLetters

	last          []byte // the previous term, as it is stored
	decoded       []byte
	doc           int64 // the last document in the block that was the only one with its term
	heads, bodies []byte
	distances     [segment.BlockDocs]uint32
	lengths       []uint8 // by document, at most 255; of a field that has them
}

// reset starts a field. lengths holds its documents' lengths, if it has them.
func (d *dictionary) reset(f *file, flags segment.Flags, lengths []uint32) {
	d.file, d.flags, d.start, d.terms = f, flags, f.at(), 0
	d.out, d.blocks, d.last = d.out[:0], d.blocks[:0], d.last[:0]
	d.laterLetters = false
	d.lengths = resized(d.lengths, len(lengths))
	for doc, length := range lengths {
		d.lengths[doc] = uint8(min(length, math.MaxUint8))
	}
	if flags&segment.InValue != 0 && len(lengths) > 0 { // the bounds of its lists must hold for both fields
		for doc, length := range f.valueLengths {
			d.lengths[doc] = min(d.lengths[doc], length)
		}
	}
}

const (
	short       = 15 // see package segment
	leastPacked = 10 // fewer hex digits save too little for the time that unpacking them takes
)

// add writes the next term, and the documents that have it. l is nil for a column.
func (d *dictionary) add(term []byte, l *list) {
	if d.flags&segment.HexTerms != 0 {
		d.decoded, _ = hex.AppendDecode(d.decoded[:0], term) // isHex has checked it
		term = d.decoded
	}
	d.addStored(term, l)
}

// addStored is like add, for a term in its stored form.
func (d *dictionary) addStored(term []byte, l *list) {
	first := d.terms%segment.BlockTerms == 0
	if first {
		d.blocks = binary.LittleEndian.AppendUint32(d.blocks, uint32(len(d.out)))
		d.out = binary.AppendUvarint(d.out, uint64(len(term)))
		d.out = append(d.out, term...)
	} else {
		d.addDifference(term)
	}
	if !d.laterLetters && d.flags&segment.HexTerms == 0 && len(term) > 0 {
		d.laterLetters = segment.CountLaterLetters(term[1:]) > 0
	}
	d.last = append(d.last[:0], term...)
	d.terms++
	if l != nil {
		d.addList(l, first)
	}
}

// addList writes the posting list of a term, which may be the first of its block.
func (d *dictionary) addList(l *list, first bool) {
	at := d.file.at()
	if first {
		d.out, d.doc = binary.AppendUvarint(d.out, uint64(at-d.start)), 0
	}
	code := uint64(len(l.docs))<<2 | 1
	if l.repeats || d.flags&segment.HasPlaces != 0 {
		code |= 2
	} else if len(l.docs) == 1 {
		distance := int64(l.docs[0]) - d.doc
		d.out = binary.AppendUvarint(d.out, uint64(distance<<1^distance>>63)<<1)
		d.doc += distance
		return
	}
	d.out = binary.AppendUvarint(d.out, code)
	d.encode(l)
	f := d.file
	if len(l.docs) > segment.BlockDocs {
		f.out = binary.AppendUvarint(f.out, uint64(len(d.heads)))
	}
	f.out = append(append(f.out, d.heads...), d.bodies...)
	d.out = binary.AppendUvarint(d.out, uint64(f.at()-at))
}

// addDifference writes how a term differs from the previous one.
func (d *dictionary) addDifference(term []byte) {
	shared := sharedPrefix(d.last, term)
	rest := term[shared:]
	length := min(len(rest), short)
	if length >= leastPacked && d.flags&segment.HexTerms == 0 && isHex(rest[len(rest)%2:]) {
		length = short // the rest of a 16-digit id, which is packed like a long one
	}
	d.out = append(d.out, byte(min(shared, short)<<4|length))
	if shared >= short {
		d.out = binary.AppendUvarint(d.out, uint64(shared-short))
	}
	switch {
	case length < short:
	case d.flags&segment.HexTerms == 0:
		d.addSpliced(rest, d.last[shared:])
		return
	default:
		d.out = binary.AppendUvarint(d.out, uint64(len(rest)-short))
	}
	d.out = append(d.out, rest...)
}

// addSpliced writes a long suffix without the ending that it shares with the previous term, and packs hex digits into
// half a byte each. Log messages differ in the middle, and ids are hex.
func (d *dictionary) addSpliced(rest, before []byte) {
	tail := sharedSuffix(rest, before)
	if tail < 2 { // storing its length would save nothing
		tail = 0
	}
	middle := rest[:len(rest)-tail]
	odd := len(middle) % 2 // that byte is not packed
	code := uint64(len(middle)) << 2
	if tail > 0 {
		code |= segment.SplicedTail
	}
	if isHex(middle[odd:]) {
		code |= segment.SplicedHex
	}
	d.out = binary.AppendUvarint(d.out, code)
	if tail > 0 {
		d.out = binary.AppendUvarint(d.out, uint64(tail))
	}
	if code&segment.SplicedHex == 0 {
		d.out = append(d.out, middle...)
		return
	}
	d.out, _ = hex.AppendDecode(append(d.out, middle[:odd]...), middle[odd:])
}

func sharedPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for ; n+8 <= most; n += 8 {
		if differ := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); differ != 0 {
			return n + bits.TrailingZeros64(differ)/8
		}
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

func sharedSuffix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}

// encode puts the heads of the blocks of l into d.heads, and their data into d.bodies.
func (d *dictionary) encode(l *list) {
	long := len(l.docs) > segment.BlockDocs
	d.heads, d.bodies = d.heads[:0], d.bodies[:0]
	last, from := ^uint32(0), 0
	for start := 0; start < len(l.docs); start += segment.BlockDocs {
		stop := min(start+segment.BlockDocs, len(l.docs))
		docs := l.docs[start:stop]
		if long {
			d.heads = binary.AppendUvarint(d.heads, uint64(docs[len(docs)-1]-last))
		}
		widths := d.writeDocs(docs, last, long)
		last = docs[len(docs)-1]
		if l.repeats {
			code, width := segment.FreqBits(widthOf(l.freqs[start:stop], 1))
			d.bodies, widths = segment.AppendBits(d.bodies, l.freqs[start:stop], 1, width), widths|code<<5
		}
		d.heads = append(d.heads, byte(widths))
		if long && d.flags&segment.HasLengths != 0 {
			d.heads = append(d.heads, d.shortest(docs))
		}
		if d.flags&segment.HasPlaces != 0 {
			end := from
			if len(l.ends) > 0 {
				end = l.ends[stop-1]
			}
			d.heads = binary.AppendUvarint(d.heads, uint64(end-from))
			d.bodies, from = append(d.bodies, l.places[from:end]...), end
		}
	}
}

// writeDocs writes the documents of a block, which follow before, and returns the width for its head. A block of a long
// list is a bitmap if that is smaller, as it is for a term of a quarter of the documents.
func (d *dictionary) writeDocs(docs []uint32, before uint32, long bool) (width int) {
	all, last, distances := uint32(0), before, d.distances[:len(docs)]
	for i, doc := range docs {
		distances[i] = doc - last - 1
		all, last = all|distances[i], doc
	}
	width, span := bits.Len32(all), int(last-before)
	if !long || span >= width*len(docs) && width < segment.BitmapWidth {
		d.bodies = segment.AppendBits(d.bodies, distances, 0, width)
		return width
	}
	start := len(d.bodies)
	word, at := uint64(0), uint32(0) // the bits from 64*at on
	for _, doc := range docs {
		bit := doc - before - 1
		for ; at < bit/64; at++ {
			d.bodies, word = binary.LittleEndian.AppendUint64(d.bodies, word), 0
		}
		word |= 1 << (bit % 64)
	}
	d.bodies = binary.LittleEndian.AppendUint64(d.bodies, word)[:start+(span+7)/8]
	return segment.BitmapWidth
}

// shortest returns the smallest length among some documents.
func (d *dictionary) shortest(docs []uint32) uint8 {
	least, lengths := uint32(math.MaxUint8), d.lengths
	for _, doc := range docs {
		least = min(least, uint32(lengths[doc]))
	}
	return uint8(least)
}

// widthOf returns the number of bits for the largest of numbers, relative to least.
func widthOf(numbers []uint32, least uint32) int {
	all := uint32(0)
	for _, v := range numbers {
		all |= v - least
	}
	return bits.Len32(all)
}

// isHex reports whether a term consists of whole bytes as hex digits.
func isHex(term []byte) bool {
	for _, c := range term {
		if !hexDigits[c] { // a table, because a branch would be unpredictable
			return false
		}
	}
	return len(term)%2 == 0
}

var hexDigits = func() (is [256]bool) {
	for _, c := range "0123456789abcdef" {
		is[c] = true
	}
	return is
}()
