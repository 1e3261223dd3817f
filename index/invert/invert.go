package invert

import (
	"fmt"
	"slices"
	"sync"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/inverted"
)

// Field is what the fields of a document have to be, each of another name. It is analysed.
type Field interface {
	index.Field

	// Terms lists the terms in the order of the text, each as often as it stands there. A field with doc values has its
	// values here, of which only the first of equal ones counts.
	Terms() []string

	// Places says where each of Terms stands. It is nil unless the options include term vectors.
	Places() []index.TokenLocation
}

// Segment makes a segment of docs, at least one, in ascending order of their ids.
func Segment(docs []index.Document) (*inverted.Memory, error) {
	b := builders.Get().(*builder)
	defer b.release()
	for i, doc := range docs {
		if err := b.add(uint32(i), doc); err != nil {
			return nil, err
		}
	}
	return b.write()
}

// builders keep their memory from batch to batch.
var builders = sync.Pool{New: func() any { return &builder{byName: map[string]*Column{}} }}

type builder struct {
	ids     []uint64
	byName  map[string]*Column
	columns []*Column // those of byName, as they were met
	spare   []*Column

	file       file
	dictionary dictionary
	list       list
	values     values
	postings   postings
	where      []byte
}

func (b *builder) add(doc uint32, d index.Document) (err error) {
	id, ok := inverted.ParseID([]byte(d.ID()))
	if !ok {
		return fmt.Errorf("document %q: its id is no offset", d.ID())
	}
	b.ids = append(b.ids, uint64(id))
	d.VisitFields(func(f index.Field) {
		switch f := f.(type) {
		case Field:
			b.column(f.Name(), f.Options()).addField(doc, f)
		default:
			if f.Name() != inverted.IDField {
				err = fmt.Errorf("field %s of document %s is a %T", f.Name(), d.ID(), f)
			}
		}
	})
	return err
}

func (b *builder) column(name string, options index.FieldIndexingOptions) *Column {
	c := b.byName[name]
	if c == nil {
		if n := len(b.spare); n > 0 {
			c, b.spare = b.spare[n-1], b.spare[:n-1]
		} else {
			c = &Column{}
		}
		c.name, c.number = name, len(b.columns)
		b.byName[name] = c
		b.columns = append(b.columns, c)
	}
	c.options |= options
	return c
}

// maxSpare is how many columns wait for another batch: their number is that of the fields, of which there may be
// many once.
const maxSpare = 64

// release forgets the documents.
func (b *builder) release() {
	for _, c := range b.columns {
		c.reset()
	}
	b.ids = b.ids[:0]
	slices.Reverse(b.columns) // the next batch mostly meets the same fields in the same order
	b.spare = append(b.spare, b.columns...)
	b.spare = slices.Delete(b.spare, min(maxSpare, len(b.spare)), len(b.spare))
	clear(b.byName)
	clear(b.columns)
	b.columns = b.columns[:0]
	b.file.reset()
	builders.Put(b)
}
