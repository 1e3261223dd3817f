package writer

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/blevesearch/bleve/v2/document"
	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/segment"
)

// Batch builds one segment from terms. One goroutine uses it.
type Batch struct {
	b      *builder
	number uint64
}

// batches numbers all Batches, so that a Ref knows which one it belongs to.
var batches atomic.Uint64

// NewBatch returns an empty Batch. The caller releases it.
func NewBatch() *Batch { return &Batch{b: takeBuilder(), number: batches.Add(1)} }

// Release frees the Batch for reuse. The results of Segment and Document stay valid.
func (b *Batch) Release() { b.b.release() }

// Begin starts the next document. Ids must ascend.
func (b *Batch) Begin(id int64) { b.b.ids = append(b.b.ids, uint64(id)) }

// Ref caches the lookup of a name for Batch.Column. It keeps no memory of the Batch alive.
type Ref struct {
	batch  uint64
	column int
}

// Column returns a field of the current document. A Ref must always come with the same name, and a name with the same flags.
func (b *Batch) Column(ref *Ref, name string, flags segment.Flags) *Column {
	if ref.batch != b.number {
		*ref = Ref{b.number, b.b.column(name, flags).number}
	}
	c := b.b.columns[ref.column]
	c.doc = uint32(len(b.b.ids) - 1)
	return c
}

// AddField adds an analyzed field to the current document.
func (b *Batch) AddField(f Field) { b.Column(new(Ref), f.Name(), f.Flags()).addField(f) }

// Bytes returns an estimate of the memory that the documents take until Document has returned.
func (b *Batch) Bytes() (bytes int64) {
	for _, c := range b.b.columns {
		bytes += int64(c.bytes() + len(b.b.ids)/2) // a segment has a length or a value for every document
	}
	return bytes
}

// Columns yields the fields of all documents.
func (b *Batch) Columns() iter.Seq[*Column] { return slices.Values(b.b.columns) }

// Segment writes the segment. The Batch must have a document.
func (b *Batch) Segment() (*segment.Memory, error) { return b.b.write() }

// Document writes the segment, and returns it as one Bleve document, or nil if the Batch is empty. It must be the only
// document of its Bleve batch, in an index that uses Plugin. Bleve does not look for documents with the same ids, so
// the index must have none.
func (b *Batch) Document() (index.Document, error) {
	if len(b.b.ids) == 0 {
		return nil, nil
	}
	first := document.NewDocument(segment.ID(int64(b.b.ids[0])))
	written, err := b.Segment()
	return &carrier{first, written}, err
}

// carrier passes a finished segment through Bleve to Plugin.
type carrier struct {
	*document.Document
	segment *segment.Memory
}
