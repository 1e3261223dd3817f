package inverted

import (
	"context"
	"errors"

	index "github.com/blevesearch/bleve_index_api"
	segment "github.com/blevesearch/scorch_segment_api/v2"
)

// sparseReader replaces Bleve's reader, which would read all of a segment when it opens it, and parts of it on
// goroutines where a LoadError cannot be recovered.
type sparseReader struct {
	view    view // without a Segment if there are no documents
	loading loading
	release func() error // may be nil
}

// Reader returns a reader for one goroutine, which must recover a LoadError. It is valid as long as the data of s. A
// nil s has no documents.
func (s *Sparse) Reader(load Load) index.IndexReader { return s.OwningReader(load, nil) }

// OwningReader is like Reader, but the reader calls release when it is closed, unless that is nil.
func (s *Sparse) OwningReader(load Load, release func() error) index.IndexReader {
	if s == nil {
		return &sparseReader{view{Segment: new(Segment)}, loading{Sparse: new(Sparse)}, release}
	}
	r := &sparseReader{view{Segment: new(*s.segment)}, loading{s, load, map[*Field]*Field{}}, release}
	r.view.loading = &r.loading
	return r
}

func (r *sparseReader) snapshot() (*Snapshot, error) {
	s := NewSnapshot()
	if r.view.docs == 0 {
		return s, nil
	}
	return s, s.Add(r.view.Segment, r.loading.deleted)
}

func (r *sparseReader) DocCount() (uint64, error) {
	if r.loading.deleted == nil {
		return r.view.Count(), nil
	}
	return r.view.Count() - r.loading.deleted.GetCardinality(), nil
}

func (r *sparseReader) ExternalID(id index.IndexInternalID) (string, error) {
	text, err := r.view.DocID(id.Value())
	return string(text), err
}

func (r *sparseReader) Fields() ([]string, error) { return r.view.Fields(), nil }

func (r *sparseReader) Close() error {
	if r.release == nil {
		return nil
	}
	return r.release()
}

// Searches do not use these.

func (*sparseReader) Document(string) (index.Document, error) { return nil, errors.ErrUnsupported }
func (*sparseReader) GetInternal([]byte) ([]byte, error)      { return nil, errors.ErrUnsupported }
func (*sparseReader) InternalID(string) (index.IndexInternalID, error) {
	return nil, errors.ErrUnsupported
}
func (*sparseReader) DocIDReaderOnly([]string) (index.DocIDReader, error) {
	return nil, errors.ErrUnsupported
}

// unowned is a part of a reader that has no resources to release.
type unowned struct{ noBytes }

func (unowned) Close() error { return nil }
func (unowned) Size() int    { return 0 }

func (r *sparseReader) FieldDict(field string) (index.FieldDict, error) {
	return r.terms(field, nil, nil)
}

// FieldDictRange includes last.
func (r *sparseReader) FieldDictRange(field string, first, last []byte) (index.FieldDict, error) {
	if len(last) == 0 {
		return r.terms(field, first, nil)
	}
	return r.terms(field, first, append(last[:len(last):len(last)], 0))
}

func (r *sparseReader) FieldDictPrefix(field string, prefix []byte) (index.FieldDict, error) {
	for n := len(prefix); n > 0; n-- {
		if prefix[n-1] < 0xff {
			return r.terms(field, prefix, append(prefix[:n-1:n-1], prefix[n-1]+1))
		}
	}
	return r.terms(field, prefix, nil)
}

type termList struct {
	unowned
	segment.DictionaryIterator
	all int
}

func (l termList) Cardinality() int { return l.all }

func (r *sparseReader) terms(field string, from, end []byte) (index.FieldDict, error) {
	d, err := r.view.Dictionary(field)
	if err != nil {
		return nil, err
	}
	return termList{DictionaryIterator: d.AutomatonIterator(nil, from, end), all: d.Cardinality()}, nil
}

func (r *sparseReader) TermFieldReader(
	_ context.Context, term []byte, field string, _, lengths, places bool,
) (index.TermFieldReader, error) {
	d, err := r.view.Dictionary(field)
	if err != nil {
		return nil, err
	}
	list, err := d.PostingsList(term, r.loading.deleted, nil)
	if err != nil {
		return nil, err
	}
	return &termReader{docs: list.Iterator(true, lengths, places, nil), count: list.Count(), lengths: lengths}, nil
}

type termReader struct {
	unowned
	docs    segment.PostingsIterator
	count   uint64
	lengths bool
}

func (t *termReader) Count() uint64 { return t.count }

func (t *termReader) Next(to *index.TermFieldDoc) (*index.TermFieldDoc, error) { return t.from(0, to) }

func (t *termReader) Advance(id index.IndexInternalID, to *index.TermFieldDoc) (*index.TermFieldDoc, error) {
	return t.from(id.Value(), to)
}

func (t *termReader) from(doc uint64, to *index.TermFieldDoc) (*index.TermFieldDoc, error) {
	found, err := t.docs.Advance(doc)
	if found == nil {
		return nil, err
	}
	if to == nil {
		to = new(index.TermFieldDoc)
	}
	to.ID, to.Freq, to.Vectors = index.NewIndexInternalID(to.ID, found.Number()), found.Frequency(), to.Vectors[:0]
	if t.lengths {
		to.Norm = found.Norm()
	}
	for _, l := range found.Locations() {
		to.Vectors = append(to.Vectors, &index.TermFieldVector{
			Field: l.Field(), Pos: l.Pos(), Start: l.Start(), End: l.End(), ArrayPositions: l.ArrayPositions(),
		})
	}
	return to, nil
}

func (r *sparseReader) DocIDReaderAll() (index.DocIDReader, error) { return &docReader{of: r}, nil }

type docReader struct {
	unowned
	of   *sparseReader
	next uint64
}

func (d *docReader) Next() (index.IndexInternalID, error) {
	for deleted := d.of.loading.deleted; d.next < d.of.view.Count(); {
		d.next++
		if deleted == nil || !deleted.Contains(uint32(d.next-1)) {
			return index.NewIndexInternalID(nil, d.next-1), nil
		}
	}
	return nil, nil
}

func (d *docReader) Advance(id index.IndexInternalID) (index.IndexInternalID, error) {
	d.next = id.Value()
	return d.Next()
}

func (r *sparseReader) DocValueReader(fields []string) (index.DocValueReader, error) {
	return &valueReader{of: r.view, fields: fields}, nil
}

type valueReader struct {
	noBytes
	of     view
	fields []string
	state  segment.DocVisitState
}

func (v *valueReader) VisitDocValues(id index.IndexInternalID, visit index.DocValueVisitor) (err error) {
	v.state, err = v.of.VisitDocValues(id.Value(), v.fields, visit, v.state)
	return err
}
