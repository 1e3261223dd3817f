package writer

import (
	"slices"
	"sync"
	"weak"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// Field is an analyzed field of one document.
type Field interface {
	Name() string
	Flags() segment.Flags

	// Terms lists the terms in text order, with repeats. For a field with doc values these are its values, and
	// duplicates are ignored.
	Terms() []string

	// Places returns the position of each of Terms. It is nil unless the field has segment.HasPlaces.
	Places() []index.TokenLocation
}

// idle caches the most recently used builder and its memory. A sync.Pool alone would hold one for each P, at about 30 MB
// each after a backlog. Here the pool only keeps that one builder alive until two collections pass without a batch.
var idle struct {
	mu    sync.Mutex // guards last
	last  weak.Pointer[builder]
	alive sync.Pool
}

func takeBuilder() *builder {
	idle.mu.Lock()
	defer idle.mu.Unlock()
	b := idle.last.Value()
	idle.last = (weak.Pointer[builder]{})
	if b == nil {
		b = &builder{byName: map[string]*Column{}}
	}
	return b
}

func keepBuilder(b *builder) {
	idle.alive.Get() // or the pool would grow
	idle.alive.Put(b)
	idle.mu.Lock()
	defer idle.mu.Unlock()
	idle.last = weak.Make(b)
}

type builder struct {
	ids     []uint64
	byName  map[string]*Column
	columns []*Column // the columns of byName, in the order first seen
	spare   []*Column // of earlier batches, the oldest first

	file       file
	dictionary dictionary
	list       list
	values     values
	postings   postings
	where      []byte
}

func (b *builder) column(name string, flags segment.Flags) *Column {
	c := b.byName[name]
	if c == nil {
		c = b.takeSpare(name)
		c.name, c.number, c.flags = name, len(b.columns), flags
		b.byName[name] = c
		b.columns = append(b.columns, c)
	}
	return c
}

// takeSpare returns an empty column, if possible the one that had the same name. Otherwise each would in time grow to
// the size of the largest field.
func (b *builder) takeSpare(name string) *Column {
	at := slices.IndexFunc(b.spare, func(c *Column) bool { return c.name == name })
	if at < 0 {
		return &Column{}
	}
	c := b.spare[at]
	b.spare = slices.Delete(b.spare, at, at+1)
	return c
}

// maxSpare bounds the columns that are kept for another batch, because one batch may have had very many fields.
const maxSpare = 256

// release forgets the documents.
func (b *builder) release() {
	for _, c := range b.columns {
		c.reset()
	}
	b.ids = b.ids[:0]
	slices.Reverse(b.columns) // the columns that were seen first are in most documents
	b.spare = append(b.spare, b.columns...)
	b.spare = slices.Delete(b.spare, 0, max(0, len(b.spare)-maxSpare))
	clear(b.byName)
	clear(b.columns)
	b.columns = b.columns[:0]
	b.file.reset()
	keepBuilder(b)
}
