package writer

import (
	"unsafe"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// Column is one field of all documents of a segment that is being built.
type Column struct {
	table
	name    string
	number  int // in builder.columns
	flags   segment.Flags
	entries []entry               // in the order of their documents
	places  []index.TokenLocation // by entry, if the field has them
	lengths []uint32              // by document, if the field has them
	notes   []Note                // by term

	doc   uint32 // the current document
	last  uint32 // one more than the last document that has the field
	docs  int64  // that have the field
	words int64  // in all of them

	ordinals []uint32 // by term, once the column is written; 0 for a term that no document has
}

// entry is one occurrence of a term, which counts from 1. Among the words of templates, doc is the number of a template.
type entry struct{ term, doc uint32 }

// Note is what the caller has worked out about a template, for the further documents of the batch that have it.
type Note struct {
	Template       uint32 // its number; 0 if it has no words, so that documents need not name it
	Value          uint32 // the number of a term in another Column
	Length, Shared uint32 // its words, and how many of them count in segment.ValueField
	Plain          bool   // it is plain ASCII text
	CapitalID      bool   // it is an id with capitals
}

// Name returns the name of the field.
func (c *Column) Name() string { return c.name }

// Flags returns what the segment stores for the field.
func (c *Column) Flags() segment.Flags { return c.flags }

// Counts returns how many documents have the field, and how many terms they have together.
func (c *Column) Counts() (docs, terms int64) { return c.docs, c.words }

// Add adds a term to the current document. It copies text.
func (c *Column) Add(text []byte) {
	c.AddNumber(c.Intern(text))
	c.Lengthen(1)
}

// AddString is like Add, for a string.
func (c *Column) AddString(text string) { c.Add(bytesOf(text)) }

// bytesOf returns the bytes of text without copying them. They must not be changed.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// AddNumber is like Add, for a result of Intern. It does not count the term: see Lengthen.
func (c *Column) AddNumber(term uint32) { c.entries = append(c.entries, entry{term, c.doc}) }

// AddToTemplate adds a word to a template, which is a result of Intern in the column of templates.
func (c *Column) AddToTemplate(word []byte, template uint32) {
	c.entries = append(c.entries, entry{c.Intern(word), template})
}

// Lengthen records that the current document has the field, with that many more terms.
func (c *Column) Lengthen(terms uint32) {
	if c.last != c.doc+1 {
		c.last = c.doc + 1
		c.docs++
	}
	c.words += int64(terms)
	if c.flags&segment.HasLengths == 0 {
		return
	}
	for len(c.lengths) <= int(c.doc) {
		c.lengths = append(c.lengths, 0)
	}
	c.lengths[c.doc] += terms
}

// Recall returns the Note on a term.
func (c *Column) Recall(text []byte) (_ Note, ok bool) {
	number, _, _ := c.find(text)
	if number == 0 {
		return Note{}, false
	}
	return c.notes[number-1], true
}

// Remember adds the Note on a result of Intern. If Recall is used, each new term must get one at once.
func (c *Column) Remember(term uint32, n Note) {
	c.notes = append(c.notes[:term-1], n)
}

func (c *Column) addField(f Field) {
	c.Lengthen(0)
	for _, text := range f.Terms() {
		c.AddString(text)
	}
	c.places = append(c.places, f.Places()...)
}

func (c *Column) reset() {
	clear(c.places)
	*c = Column{
		table: table{c.text[:0], c.slots[:0], c.terms[:0]},
		name:  c.name, entries: c.entries[:0], places: c.places[:0], lengths: c.lengths[:0], notes: c.notes[:0], ordinals: c.ordinals[:0],
	}
}

// The memory of a Column's parts until its segment is written, including spare capacity, sorted copies, and their bytes
// in the segment.
const (
	entryBytes    = 24
	termBytes     = 128
	textByteBytes = 5
	docBytes      = 8
	placeBytes    = 128
)

func (c *Column) bytes() int {
	return entryBytes*len(c.entries) + termBytes*len(c.terms) + textByteBytes*len(c.text) + docBytes*len(c.lengths) +
		placeBytes*len(c.places)
}
