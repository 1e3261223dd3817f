package writer

import (
	"bytes"
	"hash/maphash"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"

	index "github.com/blevesearch/bleve_index_api"
)

// Column is one field of all documents of a segment that is being built.
type Column struct {
	name    string
	number  int // in builder.columns
	options index.FieldIndexingOptions
	text    []byte   // of all terms
	table   []uint32 // hash table with linear probing; see intern. Its length is a power of two
	terms   []term
	entries []entry // by document
	docs    []docLength
	places  []place
	first   uint32 // entry of the current document
	many    bool   // a document has several terms
	repeats bool   // an entry has a frequency above 1

	firstPlaces []uint32 // by entry: the first of its positions, from 1, or 0. Empty without positions
}

type term struct {
	head       uint64 // see head
	start, end uint32 // in text
	hash       uint32
	last       uint32 // of entries with this term
	docs       uint32 // the documents that have it
	twin       uint32 // see AddWithTwin: its number in the other Column, from 1, or noTwin; 0 until that is known
}

// entry is one term of one document.
type entry struct{ term, freq uint32 }

// docLength is how many terms a document has in the field, and the first of its entries.
type docLength struct{ doc, length, first uint32 }

type place struct {
	index.TokenLocation
	next uint32 // of the same entry, from 1
}

// Name returns the name of the field.
func (c *Column) Name() string { return c.name }

// Options returns the field's indexing options.
func (c *Column) Options() index.FieldIndexingOptions { return c.options }

// Counts returns how many documents have the field, and how many terms they have together.
func (c *Column) Counts() (docs, terms int64) {
	for _, d := range c.docs {
		terms += int64(d.length)
	}
	return int64(len(c.docs)), terms
}

// begin makes doc the current document, if it is not.
func (c *Column) begin(doc uint32) {
	if n := len(c.docs); n == 0 || c.docs[n-1].doc != doc {
		c.first = uint32(len(c.entries))
		c.docs = append(c.docs, docLength{doc: doc, first: c.first})
	}
}

// Add adds a term to the current document. It copies text.
func (c *Column) Add(text []byte) { c.add(c.intern(text)) }

const noTwin = math.MaxUint32

// AddWithTwin adds a term to c and, unless alone is true of it, to twin as well. That saves the second lookup, so twin
// and alone must be the same in all calls for c.
func (c *Column) AddWithTwin(text []byte, twin *Column, alone func(text []byte) bool) {
	id := c.intern(text)
	c.add(id)
	t := &c.terms[id]
	if t.twin == 0 {
		t.twin = noTwin
		if !alone(text) {
			t.twin = twin.intern(text) + 1
		}
	}
	if t.twin != noTwin {
		twin.add(t.twin - 1)
	}
}

func (c *Column) add(id uint32) {
	c.docs[len(c.docs)-1].length++
	t := &c.terms[id]
	if t.docs > 0 && t.last >= c.first {
		if !c.options.SkipFreqNorm() && !c.options.IncludeDocValues() {
			c.entries[t.last].freq++
			c.repeats = true
		}
		return
	}
	t.last = uint32(len(c.entries))
	t.docs++
	c.many = c.many || t.last > c.first
	c.entries = append(c.entries, entry{term: id, freq: 1})
}

// AddString is like Add, for a string.
func (c *Column) AddString(text string) { c.Add(bytesOf(text)) }

// bytesOf returns the bytes of text without copying them. They must not be changed.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

func (c *Column) addField(doc uint32, f Field) {
	c.begin(doc)
	terms := f.Terms()
	for _, text := range terms {
		c.AddString(text)
	}
	for i, at := range slices.Backward(f.Places()) { // so that the first one ends up at the head
		c.padFirstPlaces()
		first := &c.firstPlaces[c.terms[c.intern(bytesOf(terms[i]))].last]
		c.places = append(c.places, place{at, *first})
		*first = uint32(len(c.places))
	}
}

func (c *Column) padFirstPlaces() {
	c.firstPlaces = append(c.firstPlaces, make([]uint32, len(c.entries)-len(c.firstPlaces))...)
}

// The seeds are random, so that a producer cannot choose colliding terms. No segment depends on them.
var (
	seed       = maphash.MakeSeed()
	shortSeeds = [2]uint64{rand.Uint64(), rand.Uint64()}
)

// hashShort hashes a text of up to eight bytes by its head, as wyhash does.
func hashShort(head uint64, length int) uint32 {
	hi, lo := bits.Mul64(head^shortSeeds[0], shortSeeds[1]^uint64(length))
	hi, lo = bits.Mul64(hi^shortSeeds[1], lo^shortSeeds[0])
	return uint32(hi ^ lo)
}

// intern returns the number of a term, and adds the term if it is new. A Go map would take an allocation for each.
//
// Cache misses are most of the cost. So a slot has the high bits of the hash above the number of its term, from 1, and
// a short term is compared by its head alone.
func (c *Column) intern(text []byte) uint32 {
	if 2*len(c.terms) >= len(c.table) {
		c.grow()
	}
	first, hash := head(text), uint32(0)
	if len(text) <= 8 {
		hash = hashShort(first, len(text))
	} else {
		hash = uint32(maphash.Bytes(seed, text))
	}
	mask := uint32(len(c.table) - 1)
	slot := hash & mask
	for ; c.table[slot] != 0; slot = (slot + 1) & mask {
		if (c.table[slot]^hash)&^mask != 0 {
			continue
		}
		id := c.table[slot]&mask - 1
		t := &c.terms[id]
		if t.head == first && int(t.end-t.start) == len(text) && (len(text) <= 8 || bytes.Equal(c.textOf(t), text)) {
			return id
		}
	}
	start := uint32(len(c.text))
	c.text = append(c.text, text...)
	c.terms = append(c.terms, term{head: first, start: start, end: uint32(len(c.text)), hash: hash})
	c.table[slot] = hash&^mask | uint32(len(c.terms))
	return uint32(len(c.terms) - 1)
}

func (c *Column) grow() {
	size := max(16, 4*len(c.table))
	c.table = resized(c.table, size)
	clear(c.table)
	mask := uint32(size - 1)
	for id := range c.terms {
		hash := c.terms[id].hash
		slot := hash & mask
		for c.table[slot] != 0 {
			slot = (slot + 1) & mask
		}
		c.table[slot] = hash&^mask | uint32(id+1)
	}
}

func (c *Column) textOf(t *term) []byte { return c.text[t.start:t.end] }

func (c *Column) reset() {
	clear(c.places)
	*c = Column{
		name: c.name, text: c.text[:0], table: c.table[:0], terms: c.terms[:0], entries: c.entries[:0], docs: c.docs[:0],
		places: c.places[:0], firstPlaces: c.firstPlaces[:0],
	}
}

// endOf returns where the entries of c.docs[i] end.
func (c *Column) endOf(i int) uint32 {
	if i+1 < len(c.docs) {
		return c.docs[i+1].first
	}
	return uint32(len(c.entries))
}

// The memory of a Column's parts until its segment is written, including spare capacity, sorted copies, and their bytes
// in the segment.
const (
	entryBytes    = 24
	termBytes     = 112
	textByteBytes = 5
	docBytes      = 24
	placeBytes    = 128
)

func (c *Column) bytes() int {
	return entryBytes*len(c.entries) + termBytes*len(c.terms) + textByteBytes*len(c.text) + docBytes*len(c.docs) +
		placeBytes*len(c.places)
}
