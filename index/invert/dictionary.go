package invert

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"slices"

	"github.com/chronik-stream/chronik/index/inverted"
)

// list is the documents that have one term.
type list struct {
	docs, freqs []uint32
	repeats     bool   // one of freqs is above 1
	places      []byte // of all documents, each behind the length of its own; empty: the field has none
	ends        []int  // of each document's places
}

func (l *list) reset() {
	l.docs, l.freqs, l.repeats, l.places, l.ends = l.docs[:0], l.freqs[:0], false, l.places[:0], l.ends[:0]
}

func (l *list) add(doc, freq uint32) {
	l.docs, l.freqs = append(l.docs, doc), append(l.freqs, freq)
	l.repeats = l.repeats || freq > 1
}

// addOnce adds documents that have the term once. Their numbers count from first.
func (l *list) addOnce(docs []uint32, first uint32) {
	n := len(l.docs)
	l.docs, l.freqs = slices.Grow(l.docs, len(docs))[:n+len(docs)], slices.Grow(l.freqs, len(docs))[:n+len(docs)]
	to, freqs := l.docs[n:][:len(docs)], l.freqs[n:][:len(docs)]
	for i, doc := range docs {
		to[i], freqs[i] = first+doc, 1
	}
}

// addPlaces adds where the document that was added last has the term.
func (l *list) addPlaces(places []byte) {
	l.places = binary.AppendUvarint(l.places, uint64(len(places)))
	l.places = append(l.places, places...)
	l.ends = append(l.ends, len(l.places))
}

// sort puts the documents in order.
func (l *list) sort() {
	order := make([]int, len(l.docs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(l.docs[a], l.docs[b]) })
	sorted := list{repeats: l.repeats}
	for _, i := range order {
		sorted.docs, sorted.freqs = append(sorted.docs, l.docs[i]), append(sorted.freqs, l.freqs[i])
		if len(l.ends) > 0 {
			start := 0
			if i > 0 {
				start = l.ends[i-1]
			}
			sorted.places = append(sorted.places, l.places[start:l.ends[i]]...)
			sorted.ends = append(sorted.ends, len(sorted.places))
		}
	}
	*l = sorted
}

// dictionary is the terms of one field, while they and their lists are written.
type dictionary struct {
	file   *file
	flags  inverted.Flags
	start  int // of all lists
	out    []byte
	blocks []byte
	terms  int

	last          []byte // term, as it is stored
	decoded       []byte
	doc           int64 // the last one in the block that had a term alone
	heads, bodies []byte
	distances     [inverted.BlockDocs]uint32
}

func (d *dictionary) reset(f *file, flags inverted.Flags) {
	d.file, d.flags, d.start, d.terms = f, flags, f.at(), 0
	d.out, d.blocks, d.last = d.out[:0], d.blocks[:0], d.last[:0]
}

const short = 15 // see package inverted

// add writes the next term, and the documents that have it.
func (d *dictionary) add(term []byte, l *list) {
	if d.flags&inverted.HexTerms != 0 {
		d.decoded, _ = hex.AppendDecode(d.decoded[:0], term) // isHex has looked
		term = d.decoded
	}
	d.addStored(term, l)
}

// addStored is add for a term as the dictionary stores it.
func (d *dictionary) addStored(term []byte, l *list) {
	at := d.file.at() - d.start
	if d.terms%inverted.BlockTerms == 0 {
		d.blocks = binary.LittleEndian.AppendUint32(d.blocks, uint32(len(d.out)))
		d.out = binary.AppendUvarint(d.out, uint64(len(term)))
		d.out = append(d.out, term...)
		d.out = binary.AppendUvarint(d.out, uint64(at))
		d.doc = 0
	} else {
		d.addDifference(term)
	}
	d.last = append(d.last[:0], term...)
	d.terms++

	count := uint64(len(l.docs)) << 1
	if l.repeats || d.flags&inverted.HasPlaces != 0 {
		count |= 1
	}
	d.out = binary.AppendUvarint(d.out, count)
	if count == 1<<1 {
		doc := int64(l.docs[0])
		d.out = binary.AppendVarint(d.out, doc-d.doc)
		d.doc = doc
		return
	}
	d.write(l)
	d.out = binary.AppendUvarint(d.out, uint64(d.file.at()-d.start-at))
}

// addDifference writes how a term differs from the one before.
func (d *dictionary) addDifference(term []byte) {
	shared := sharedPrefix(d.last, term)
	rest := term[shared:]
	d.out = append(d.out, byte(min(shared, short)<<4|min(len(rest), short)))
	if shared >= short {
		d.out = binary.AppendUvarint(d.out, uint64(shared-short))
	}
	switch {
	case len(rest) < short:
	case d.flags&inverted.Spliced != 0:
		d.addSpliced(rest, d.last[shared:])
		return
	default:
		d.out = binary.AppendUvarint(d.out, uint64(len(rest)-short))
	}
	d.out = append(d.out, rest...)
}

// addSpliced writes a long rest without the end that it shares with the rest of the term before, and hex digits in half
// a byte each. Log messages differ in the middle, and ids are hex.
func (d *dictionary) addSpliced(rest, before []byte) {
	tail := sharedSuffix(rest, before)
	if tail < 2 { // its length would take as much
		tail = 0
	}
	middle := rest[:len(rest)-tail]
	odd := len(middle) % 2 // that byte stays as it is
	code := uint64(len(middle)) << 2
	if tail > 0 {
		code |= inverted.SplicedTail
	}
	if isHex(middle[odd:]) {
		code |= inverted.SplicedHex
	}
	if d.out = binary.AppendUvarint(d.out, code); tail > 0 {
		d.out = binary.AppendUvarint(d.out, uint64(tail))
	}
	if code&inverted.SplicedHex == 0 {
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

// write writes the documents: the heads of all blocks, and then the blocks.
func (d *dictionary) write(l *list) {
	long := len(l.docs) > inverted.BlockDocs
	d.heads, d.bodies = d.heads[:0], d.bodies[:0]
	last, from := ^uint32(0), 0
	for start := 0; start < len(l.docs); start += inverted.BlockDocs {
		stop := min(start+inverted.BlockDocs, len(l.docs))
		before, all, distances := last, uint32(0), d.distances[:stop-start]
		for i, doc := range l.docs[start:stop] {
			distances[i] = doc - last - 1
			all, last = all|distances[i], doc
		}
		if long {
			d.heads = binary.AppendUvarint(d.heads, uint64(last-before))
		}
		code, width := 0, 0
		if l.repeats {
			code, width = inverted.FreqBits(widthOf(l.freqs[start:stop], 1))
		}
		d.heads = append(d.heads, byte(bits.Len32(all)|code<<5))
		d.bodies = inverted.AppendBits(d.bodies, distances, 0, bits.Len32(all))
		d.bodies = inverted.AppendBits(d.bodies, l.freqs[start:stop], 1, width)
		if d.flags&inverted.HasPlaces != 0 {
			end := from
			if len(l.ends) > 0 {
				end = l.ends[stop-1]
			}
			d.heads = binary.AppendUvarint(d.heads, uint64(end-from))
			d.bodies, from = append(d.bodies, l.places[from:end]...), end
		}
	}
	if long {
		d.file.out = binary.AppendUvarint(d.file.out, uint64(len(d.heads)))
	}
	d.file.out = append(append(d.file.out, d.heads...), d.bodies...)
}

// widthOf is how many bits the greatest of some numbers needs above the least.
func widthOf(numbers []uint32, least uint32) int {
	all := uint32(0)
	for _, v := range numbers {
		all |= v - least
	}
	return bits.Len32(all)
}

// isHex says that a term consists of whole bytes as hex digits.
func isHex(term []byte) bool {
	for _, c := range term {
		if !hexDigits[c] { // a table, because a comparison could not be predicted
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
