package segment

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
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
	first   uint32          // number of its first document
	deleted *roaring.Bitmap // by the segment's own numbers; may be nil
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
		parts = append(parts, part{Segment: inside, deleted: one.Deleted()})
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

// Add appends a segment with its deleted documents, which may be nil.
func (s *Snapshot) Add(segment *Segment, deleted *roaring.Bitmap) error {
	if deleted != nil && deleted.IsEmpty() {
		deleted = nil
	}
	if deleted != nil {
		s.deleted += deleted.GetCardinality()
	}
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
		if p.deleted == nil {
			continue
		}
		p.deleted.Iterate(func(doc uint32) bool {
			if doc < p.docs {
				doc += p.first
				marks[doc/64] &^= 1 << (doc % 64)
			}
			return true
		})
	}
}

// Segments returns the number of segments. A sealed chunk has one.
func (s *Snapshot) Segments() int { return len(s.parts) }

// Docs is how many documents there are, deleted ones included.
func (s *Snapshot) Docs() uint64 { return s.docs }

// Live is how many documents are not deleted.
func (s *Snapshot) Live() uint64 { return s.docs - s.deleted }

// IDs lists the ids in [from, end) of the documents that are not deleted, segment by segment.
func (s *Snapshot) IDs(from, end int64) (ids []int64) {
	for _, p := range s.parts {
		for doc, _ := p.Find(from); doc < p.docs && p.ID(doc) < end; doc++ {
			if p.deleted == nil || !p.deleted.Contains(doc) {
				ids = append(ids, p.ID(doc))
			}
		}
	}
	return ids
}

// ID returns the id of a document, which must be below Docs.
func (s *Snapshot) ID(doc uint64) int64 {
	at := len(s.parts) - 1
	for uint64(s.parts[at].first) > doc {
		at--
	}
	return s.parts[at].ID(uint32(doc) - s.parts[at].first)
}

// Count is how many documents have a term.
func (s *Snapshot) Count(field string, term []byte) (docs uint64, err error) {
	for i := range s.parts {
		_, live, err := s.parts[i].live(field, term)
		if err != nil {
			return 0, err
		}
		docs += live
	}
	return docs, nil
}

// live returns the list of a term, and how many of its documents are not deleted.
func (p *part) live(field string, term []byte) (l List, docs uint64, err error) {
	l, ok, err := p.find(field, term)
	if !ok || p.deleted == nil {
		return l, l.Docs, err
	}
	gone, err := l.among(p.deleted)
	return l, l.Docs - gone, err
}

// EachTerm visits the terms of a field in [lo, end) in ascending order, segment by segment, with how many documents have
// each, deleted ones included. An empty end is unbounded. A term is valid during its visit.
func (s *Snapshot) EachTerm(field string, lo, end []byte, visit func(term []byte, docs uint64) error) error {
	for _, part := range s.parts {
		f := part.Field(field)
		if f == nil {
			continue
		}
		terms, ok, err := f.From(lo)
		for ; ok && (len(end) == 0 || bytes.Compare(terms.Term, end) < 0); ok, err = terms.Next() {
			if err := visit(terms.Term, terms.Docs); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Postings walks the documents that have a term, block by block.
type Postings struct {
	Docs    [BlockDocs]uint32 // of the block
	Count   uint64            // of all documents
	Field   string
	Repeats bool // a document may have the term several times

	lists []partList // the current block belongs to the first one
	slots [BlockDocs]uint8
	thin  bool // some documents of the block are deleted, and slots has the original indexes of the others

	placed int    // how many documents of the block AppendPlaces has passed
	places []byte // of the last of them
}

type partList struct {
	List
	part *part
}

// Postings finds the documents that have a term. IDField has the ids.
func (s *Snapshot) Postings(field string, term []byte) (*Postings, error) {
	p := &Postings{Field: field}
	for i := range s.parts {
		part := &s.parts[i]
		found, docs, err := part.live(field, term)
		if err != nil {
			return nil, err
		}
		p.Count += docs
		if docs == 0 {
			continue
		}
		if p.lists == nil {
			p.lists = make([]partList, 0, len(s.parts)-i)
		}
		p.lists, p.Repeats = append(p.lists, partList{found, part}), p.Repeats || found.repeats
	}
	return p, nil
}

func (s *Segment) find(field string, term []byte) (l List, ok bool, err error) {
	if field == IDField {
		l = s.findID(term)
		return l, l.Docs > 0, nil
	}
	if f := s.Field(field); f != nil {
		return f.Find(term)
	}
	return l, false, nil
}

// findID returns a list with the document that has an id, if any.
func (s *Segment) findID(term []byte) List {
	l := List{field: &s.plain}
	if id, ok := ParseID(term); ok {
		if doc, ok := s.Find(id); ok {
			l.Docs, l.one, l.doc = 1, true, doc
		}
	}
	return l
}

// among counts the deleted documents of l.
func (l List) among(deleted *roaring.Bitmap) (gone uint64, err error) {
	var docs [BlockDocs]uint32
	for {
		n, err := l.Next(&docs)
		if err != nil || n == 0 {
			return gone, err
		}
		for _, doc := range docs[:n] {
			if deleted.Contains(doc) {
				gone++
			}
		}
	}
}

// Next reads the next documents into Docs and returns their number, which is 0 at the end.
func (p *Postings) Next() (n int, err error) {
	for len(p.lists) > 0 {
		l := &p.lists[0]
		n, err = l.Next(&p.Docs)
		if err != nil {
			return 0, err
		}
		if n == 0 {
			p.lists = p.lists[1:]
			continue
		}
		p.placed = 0
		p.thin = l.part.deleted != nil
		if p.thin {
			n = p.drop(n, l.part.deleted)
		}
		if first := l.part.first; first > 0 {
			for i := range p.Docs[:n] {
				p.Docs[i] += first
			}
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, nil
}

// drop takes deleted documents out of the block.
func (p *Postings) drop(n int, deleted *roaring.Bitmap) (left int) {
	for i, doc := range p.Docs[:n] {
		if !deleted.Contains(doc) {
			p.Docs[left], p.slots[left] = doc, uint8(i)
			left++
		}
	}
	return left
}

// Freq is how often a document of the block has the term.
func (p *Postings) Freq(at int) uint32 {
	if p.thin {
		at = int(p.slots[at])
	}
	return p.lists[0].Freq(at)
}

// Length returns how many terms a document of the block has in the field, or 0 if it is not a text field.
func (p *Postings) Length(at int) uint32 {
	l := &p.lists[0]
	return l.field.Length(p.Docs[at] - l.part.first)
}

// Place is where a term is in a document.
type Place struct {
	Value      uint64 // which of the field's values has it, from 0
	Position   uint64 // among the words of that value, from 1
	Start, End uint64 // its bytes in that value
}

// AppendPlaces appends the places of the term in a document of the block, if the field has them. Within a block, at must
// not decrease.
func (p *Postings) AppendPlaces(to []Place, at int) ([]Place, error) {
	if p.thin {
		at = int(p.slots[at])
	}
	for ; p.placed <= at; p.placed++ {
		p.places = p.lists[0].Places()
	}
	in := source{data: p.places}
	for len(in.data) > 0 && !in.bad {
		place := Place{Position: in.number(), Start: in.number(), End: in.number()}
		for range min(in.number(), uint64(len(in.data))) { // at most one
			place.Value = in.number()
		}
		to = append(to, place)
	}
	return to, in.err()
}

// Counts holds the term frequencies and field lengths of a block's documents, which scoring needs.
type Counts struct{ Freqs, Lengths [BlockDocs]uint32 }

// ReadCounts reads the Counts of the n documents of the block.
func (p *Postings) ReadCounts(n int, to *Counts) {
	l := &p.lists[0]
	if p.thin {
		for i := range n {
			to.Freqs[i] = p.Freq(i)
		}
	} else {
		l.readFreqs(to.Freqs[:n])
	}
	if l.field.Flags&HasLengths == 0 {
		clear(to.Lengths[:n])
		return
	}
	l.field.needLengths()
	l.field.lengths.gather(p.Docs[:n], l.part.first, to.Lengths[:n])
}

// Skip lets Next skip documents below target, though possibly not all of them.
func (p *Postings) Skip(target uint64) error {
	for len(p.lists) > 0 && uint64(p.lists[0].part.first)+uint64(p.lists[0].part.docs) <= target {
		p.lists = p.lists[1:]
	}
	if len(p.lists) == 0 || uint64(p.lists[0].part.first) >= target {
		return nil
	}
	return p.lists[0].Skip(uint32(target) - p.lists[0].part.first)
}

// Bound returns the Bound of the current block.
func (p *Postings) Bound() Bound { return boundOf(p.lists[0].width, p.lists[0].shortest) }

// SkipWhile makes Next skip blocks for which unwanted is true, though perhaps not all of them, and returns how many
// documents they have. The current block can no longer be read.
func (p *Postings) SkipWhile(unwanted func(Bound) bool) (docs uint64, err error) {
	for len(p.lists) > 0 && p.lists[0].part.deleted == nil {
		n, err := p.lists[0].skipWhile(unwanted)
		docs += n
		if err != nil || p.lists[0].Docs > 0 {
			return docs, err
		}
		p.lists = p.lists[1:]
	}
	return docs, nil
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
