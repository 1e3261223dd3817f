package segment

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"sort"
)

// Terms walks the terms of a field in ascending order.
type Terms struct {
	Term  []byte // valid until Next
	Place uint64 // its number among all terms, from 0

	field   *Field
	quiet   bool   // Term is not needed
	in      source // the rest of the block
	left    uint64 // the remaining terms of the block
	written []byte // Term in its stored form
	text    []byte // the buffer for Term, if that differs from its stored form
	room    [2][64]byte

	listed  uint64 // the size of its list
	repeats bool   // a document may have the term several times
	several bool   // the term has a posting list, because it has several documents, a frequency above 1, or positions
	doc     int64  // the last document that was the only one with its term
	list    uint64 // the position of the term's posting list
	next    uint64 // the position of the next term's posting list
}

// All iterates over all terms. The first call of Next moves to the first one.
func (f *Field) All() *Terms {
	t := &Terms{field: f}
	t.written, t.text, t.Place = t.room[0][:0], t.room[1][:0], 1<<64-1
	return t
}

// Stored is like All, but yields terms in their stored form. Under HexTerms, that is the bytes that their digits encode.
func (f *Field) Stored() *Terms {
	t := f.All()
	t.quiet = true
	return t
}

// From is like All, but starts at the first term that is not below term, and positions t on it. ok reports whether
// there is one.
func (f *Field) From(term []byte) (t *Terms, ok bool, err error) {
	t = f.All()
	low, high := 0, int(f.blockCount())
	if f.sparse != nil {
		low, high = f.needAround(term)
	}
	above := low + sort.Search(high-low, func(block int) bool {
		first := t.seekBlock(uint64(low + block))
		if f.Flags&HexTerms != 0 {
			t.text = hex.AppendEncode(hex.AppendEncode(t.text[:0], f.prefix), first)
			first = t.text
		}
		return bytes.Compare(first, term) > 0
	})
	if t.in.bad {
		return t, false, ErrFormat
	}
	t.left, t.Place = 0, 1<<64-1
	if above > 0 {
		t.Place = uint64(above-1)*BlockTerms - 1
	}
	for {
		ok, err = t.Next()
		if !ok || bytes.Compare(t.Term, term) >= 0 {
			return t, ok, err
		}
	}
}

// Next advances to the next term, if there is one.
func (t *Terms) Next() (ok bool, err error) {
	place := t.Place + 1
	if place >= t.field.Terms {
		return false, nil
	}
	if t.left == 0 {
		t.open(place / BlockTerms)
	} else {
		t.read()
	}
	t.show()
	t.Place = place
	t.left--
	if t.field.Flags&HasValues == 0 {
		t.readList()
	}
	return !t.in.bad, t.in.err()
}

// readList reads what the dictionary has of the term's posting list.
func (t *Terms) readList() {
	t.list = t.next
	code := t.in.number()
	t.several = code&1 != 0
	if t.several {
		t.listed, t.repeats = code>>2, code&2 != 0
		t.next += t.in.number()
	} else {
		t.listed, t.repeats = 1, false
		t.doc += int64(code>>2) ^ -int64(code>>1&1)
	}
	if t.listed == 0 || t.listed > t.field.listed || t.next < t.list || t.next > uint64(len(t.field.lists)) {
		t.in.bad = true
	}
}

// seekBlock returns the first term of a block as it is stored, without a prefix, and advances t.in past it.
func (t *Terms) seekBlock(block uint64) []byte {
	if t.field.sparse != nil {
		t.field.needBlock(block)
	}
	at := uint64(t.field.blockAt(block))
	if at > uint64(len(t.field.dictionary)) {
		t.in = source{bad: true}
		return nil
	}
	t.in.data = t.field.dictionary[at:]
	return t.in.take(t.in.number())
}

// blockAt returns where a block begins in the dictionary.
func (f *Field) blockAt(block uint64) uint32 {
	return binary.LittleEndian.Uint32(f.blocks[blockEntry*block:])
}

// blockSpan returns where a block begins and ends in the dictionary.
func (f *Field) blockSpan(block uint64) (from, end int) {
	end = len(f.dictionary)
	if block+1 < f.blockCount() {
		end = int(f.blockAt(block + 1))
	}
	return int(f.blockAt(block)), end
}

// open reads the first term of a block.
func (t *Terms) open(block uint64) {
	t.written = append(append(t.written[:0], t.field.prefix...), t.seekBlock(block)...)
	t.left = min(BlockTerms, t.field.Terms-block*BlockTerms)
	if t.field.Flags&HasValues == 0 {
		t.next, t.doc = t.in.number(), 0
	}
}

const short = 15 // lengths below it share a byte

// read reads the next term.
func (t *Terms) read() {
	lengths := t.in.byte()
	shared, rest := uint64(lengths>>4), uint64(lengths&15)
	if shared == short {
		shared += t.in.number()
	}
	shared += uint64(len(t.field.prefix))
	switch {
	case shared > uint64(len(t.written)):
		t.in.bad = true
	case rest < short:
		t.written = append(t.written[:shared], t.in.take(rest)...)
	case t.field.Flags&HexTerms != 0:
		t.written = append(t.written[:shared], t.in.take(rest+t.in.number())...)
	default:
		t.splice(shared)
	}
}

// splice replaces the middle of the previous term. Start and end must not overlap, or a term could double at each step.
func (t *Terms) splice(shared uint64) {
	code, tail := t.in.number(), uint64(0)
	if code&SplicedTail != 0 {
		tail = t.in.number()
	}
	if tail > uint64(len(t.written))-shared {
		t.in.bad = true
		return
	}
	middle, plain := code>>2, code>>2
	if code&SplicedHex != 0 {
		plain = middle % 2
	}
	stored := t.in.take(plain + (middle-plain)/2)
	if t.in.bad {
		return
	}
	if before, size := uint64(len(t.written)), shared+middle+tail; size != before { // otherwise the ending stays in place
		t.written = slices.Grow(t.written, int(max(size, before)-before))[:size]
		copy(t.written[size-tail:], t.written[before-tail:before])
	}
	copy(t.written[shared:], stored[:plain])
	hex.Encode(t.written[shared+plain:], stored[plain:])
}

func (t *Terms) show() {
	t.Term = t.written
	if t.field.Flags&HexTerms != 0 && !t.quiet {
		t.text = hex.AppendEncode(t.text[:0], t.written)
		t.Term = t.text
	}
}

// Only returns the document of a term that occurs once in a single document, without the cost of a List. The caller
// checks that the segment has the document.
func (t *Terms) Only() (doc uint32, ok bool) { return uint32(t.doc), !t.several }

// Documents returns the term's posting list. The field must not be a column.
func (t *Terms) Documents() List {
	l := List{field: t.field, Docs: t.listed, before: -1, repeats: t.repeats}
	if !t.several {
		l.one = true
		l.doc = uint32(t.doc)
		return l
	}
	t.field.need(t.field.at.lists+int(t.list), t.field.at.lists+int(t.next))
	l.heads.data = t.field.lists[t.list:]
	l.long = t.listed > BlockDocs
	if l.long {
		rest := l.heads
		l.heads.data = rest.take(rest.number())
		l.heads.bad, l.data = rest.bad, rest.data
	}
	return l
}

// find returns the Terms that stand on a term, or nil if f does not have it.
func (f *Field) find(term []byte) (*Terms, error) {
	t, ok, err := f.From(term)
	if !ok || !bytes.Equal(t.Term, term) {
		return nil, err
	}
	return t, nil
}

// between returns the places [from, end) of the terms from lo to below end. An empty end is unbounded.
func (f *Field) between(lo, end []byte) (from, to uint64, err error) {
	from, err = f.below(lo)
	to = f.Terms
	if err == nil && len(end) > 0 && from < f.Terms {
		to, err = f.below(end)
	}
	return from, max(from, to), err
}

// below returns how many terms sort before one.
func (f *Field) below(term []byte) (uint64, error) {
	terms, ok, err := f.From(term)
	if !ok {
		return f.Terms, err
	}
	return terms.Place, nil
}
