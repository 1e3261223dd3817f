package segment

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/blevesearch/bleve/v2/index/scorch"
	index "github.com/blevesearch/bleve_index_api"
)

// Snapshot is the segments of an index at one moment. Documents are numbered consecutively across segments.
type Snapshot struct {
	parts   []part
	docs    uint64
	deleted uint64
	release func() error // may be nil
}

type part struct {
	*Segment
	first   uint32 // number of its first document
	deleted Bits   // by the segment's own numbers
}

// NewSnapshot returns an empty Snapshot.
func NewSnapshot() *Snapshot { return new(Snapshot) }

// Of returns the snapshot that r reads, which is a reader of scorch. Closing the snapshot closes r.
//
// Bleve's merges do not keep the segments in the order of their ids. Here they are, so that documents are mostly in
// offset order, which breaks ties and roughly follows time.
func Of(r index.IndexReader) (*Snapshot, error) {
	var parts []part
	for _, one := range r.(*scorch.IndexSnapshot).Segments() {
		inside, ok := Inside(one.Segment())
		if !ok {
			return nil, ErrFormat
		}
		deleted, err := inside.BitsOf(one.Deleted())
		if err != nil {
			return nil, err
		}
		parts = append(parts, part{Segment: inside, deleted: deleted})
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.Segment.first, b.Segment.first) })
	s := &Snapshot{release: r.Close}
	for _, p := range parts {
		if err := s.Add(p.Segment, p.deleted); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Close releases the segments.
func (s *Snapshot) Close() error {
	if s.release == nil {
		return nil
	}
	return s.release()
}

// Add appends a segment with its deleted documents.
func (s *Snapshot) Add(segment *Segment, deleted Bits) error {
	s.deleted += deleted.Count()
	s.parts = append(s.parts, part{segment, uint32(s.docs), deleted})
	s.docs += uint64(segment.docs)
	if s.docs > MaxDocs {
		return ErrFormat
	}
	return nil
}

// Whole reports whether no document is deleted, so that all numbers below Docs are documents.
func (s *Snapshot) Whole() bool { return s.deleted == 0 }

// MarkLive sets a bit in marks for each document that is not deleted. marks must be clear, and have more than Docs bits.
func (s *Snapshot) MarkLive(marks []uint64) {
	for i := range s.docs / 64 {
		marks[i] = math.MaxUint64
	}
	marks[s.docs/64] = 1<<(s.docs%64) - 1
	for _, p := range s.parts {
		p.deleted.removeFrom(marks, p.first)
	}
}

// Segments returns the number of segments. A sealed chunk has one.
func (s *Snapshot) Segments() int { return len(s.parts) }

// Segment returns one of the segments, and its deleted documents.
func (s *Snapshot) Segment(i int) (*Segment, Bits) { return s.parts[i].Segment, s.parts[i].deleted }

// Without returns a snapshot in which further documents of each segment are deleted. It is valid as long as s.
func (s *Snapshot) Without(docs []Bits) *Snapshot {
	rest := &Snapshot{parts: slices.Clone(s.parts), docs: s.docs}
	for i := range rest.parts {
		p := &rest.parts[i]
		p.deleted = p.deleted.union(docs[i])
		rest.deleted += p.deleted.Count()
	}
	return rest
}

// Docs is how many documents there are, deleted ones included.
func (s *Snapshot) Docs() uint64 { return s.docs }

// Live is how many documents are not deleted.
func (s *Snapshot) Live() uint64 { return s.docs - s.deleted }

// IDs lists the ids in [from, end) of the documents that are not deleted, segment by segment.
func (s *Snapshot) IDs(from, end int64) (ids []int64) {
	for _, p := range s.parts {
		for doc, _ := p.Find(from); doc < p.docs && p.ID(doc) < end; doc++ {
			if !p.deleted.Has(doc) {
				ids = append(ids, p.ID(doc))
			}
		}
	}
	return ids
}

// Span is the documents [From, End).
type Span struct{ From, End uint64 }

// Spans returns the documents with ids in [from, end), deleted ones included, in ascending order.
func (s *Snapshot) Spans(from, end int64) (spans []Span) {
	for _, p := range s.parts {
		low, _ := p.Find(from)
		high, _ := p.Find(end)
		if low < high {
			spans = append(spans, Span{uint64(p.first + low), uint64(p.first + high)})
		}
	}
	return spans
}

// ID returns the id of a document, which must be below Docs.
func (s *Snapshot) ID(doc uint64) int64 {
	at := len(s.parts) - 1
	for uint64(s.parts[at].first) > doc {
		at--
	}
	return s.parts[at].ID(uint32(doc) - s.parts[at].first)
}

// CountTerms returns how many terms a field has in [lo, end), summed over its dictionaries. An empty end is unbounded.
func (s *Snapshot) CountTerms(field string, lo, end []byte) (terms uint64, err error) {
	for _, part := range s.parts {
		for f := range part.sources(field) {
			from, to, err := f.between(lo, end)
			if err != nil {
				return 0, err
			}
			terms += to - from
		}
	}
	return terms, nil
}

// EachTerm visits the terms of a field in [lo, end), dictionary by dictionary, and each of those in ascending order. An empty end
// is unbounded. For a field with values, docs is how many documents of a segment have the term, deleted ones included. A term
// is valid during its visit.
func (s *Snapshot) EachTerm(field string, lo, end []byte, visit func(term []byte, docs uint64) error) error {
	for _, part := range s.parts {
		for f := range part.sources(field) {
			if err := f.eachTerm(lo, end, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *Field) eachTerm(lo, end []byte, visit func(term []byte, docs uint64) error) error {
	terms, ok, err := f.From(lo)
	for ; ok && (len(end) == 0 || bytes.Compare(terms.Term, end) < 0); ok, err = terms.Next() {
		docs := uint64(0)
		if f.Flags&HasValues != 0 {
			docs = f.count(terms.Place)
		}
		if err := visit(terms.Term, docs); err != nil {
			return err
		}
	}
	return err
}

// LeastID returns the smallest id of the documents from doc on. Merges can leave segments out of the order of their ids.
func (s *Snapshot) LeastID(doc uint64) int64 {
	least := int64(math.MaxInt64)
	for i := range s.parts {
		if p := &s.parts[i]; doc < uint64(p.first)+uint64(p.docs) {
			least = min(least, p.ID(uint32(max(doc, uint64(p.first)))-p.first))
		}
	}
	return least
}
