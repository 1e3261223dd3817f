package segment

import (
	"bytes"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"
)

// A search needs little of a segment: a part of a dictionary, a list, a column. So a segment in tiered storage is a
// file with holes, and each read is preceded by a call of need that fills them. A hole reads as zeros, so a missing call
// gives wrong results. Reads may pass the end of what they need, but ignore those bytes.

// Outline is the data that a Sparse has from the start.
type Outline struct {
	Tail    []byte              `json:"tail"`              // of the segment: ids, directory and footer
	Deleted []byte              `json:"deleted,omitempty"` // a Roaring bitmap of documents
	Samples map[string][]Sample `json:"samples,omitempty"` // by field, ascending
}

// Sample is the start of a block of a dictionary. It saves a lookup the downloads of a binary search.
type Sample struct {
	Block uint32 `json:"block"`
	At    uint32 `json:"at"` // in the dictionary
	Term  []byte `json:"term"`
}

// Outline describes a snapshot of one segment, with a Sample for about every step bytes of a dictionary. data is that
// segment, and is valid as long as the snapshot.
func (s *Snapshot) Outline(step int) (o Outline, data []byte, err error) {
	if len(s.parts) != 1 {
		return o, nil, ErrFormat
	}
	p := s.parts[0]
	o.Tail, o.Samples = bytes.Clone(p.data[p.tail:]), map[string][]Sample{}
	if p.deleted != nil {
		o.Deleted, err = roaring.FromDense(p.deleted, false).ToBytes()
		if err != nil {
			return o, nil, err
		}
	}
	for _, f := range p.fields {
		t, last := f.All(), 0
		for block := range f.blockCount() {
			at := f.blockAt(block)
			if int(at)-last < step {
				continue
			}
			t.open(block)
			if t.in.bad {
				return o, nil, ErrFormat
			}
			t.show()
			o.Samples[f.Name], last = append(o.Samples[f.Name], Sample{uint32(block), at, bytes.Clone(t.Term)}), int(at)
		}
	}
	return o, p.data, nil
}

// Sparse is a segment whose bytes arrive when a search needs them. Several searches may read it at once.
type Sparse struct {
	segment *Segment
	deleted Bits
	samples map[string][]Sample
}

// OpenSparse opens a segment of which data so far has only the end, Outline.Tail.
func OpenSparse(data []byte, o *Outline) (*Sparse, error) {
	segment, err := openDirectory(data)
	if err != nil || len(data)-segment.tail != len(o.Tail) {
		return nil, ErrFormat
	}
	s := &Sparse{segment: segment, samples: o.Samples}
	deleted := roaring.New()
	if len(o.Deleted) > 0 && deleted.UnmarshalBinary(o.Deleted) != nil {
		return nil, ErrFormat
	}
	s.deleted, err = segment.BitsOf(deleted)
	return s, err
}

// Close does nothing: a Sparse holds no resources.
func (s *Sparse) Close() {}

// Snapshot returns a snapshot for one goroutine, which must recover a LoadError. It is valid as long as the data of s.
// Closing it calls release, unless that is nil. A nil s has no documents.
func (s *Sparse) Snapshot(load Load, release func() error) (*Snapshot, error) {
	snapshot := &Snapshot{release: release}
	if s == nil {
		return snapshot, nil
	}
	own := *s.segment
	own.loading = &loading{s, load, map[*Field]*Field{}}
	return snapshot, snapshot.Add(&own, s.deleted)
}

// Load makes the bytes [from, end) of a Sparse readable. It is called often, mostly for bytes that are already loaded.
type Load func(from, end int) error

// LoadError is the value of the panic that ends a search whose Load has failed. Most reads cannot return an error, and
// a search recovers from panics anyway, because a mapped file can fault.
type LoadError struct{ Err error }

// loading is one search of a Sparse.
type loading struct {
	*Sparse
	load   Load
	fields map[*Field]*Field // its own copies
}

type sparseField struct {
	*loading
	around          []Sample
	numbers, counts bool // whether these sections are loaded
}

// field returns the search's own copy of a field. Either may be nil.
func (l *loading) field(shared *Field) *Field {
	if l == nil || shared == nil {
		return shared
	}
	f := l.fields[shared]
	if f == nil {
		f = new(*shared)
		f.sparse, l.fields[shared] = &sparseField{loading: l, around: l.samples[f.Name]}, f
		f.templates, f.numbers.key = l.field(f.templates), l.field(f.numbers.key)
	}
	return f
}

func check(err error) {
	if err != nil {
		panic(LoadError{err})
	}
}

func (f *Field) need(from, end int) {
	if f.sparse != nil {
		f.sparse.need(from, end)
	}
}

func (l *loading) need(from, end int) {
	if from > end || end > len(l.segment.data) {
		check(ErrFormat)
	} else if from < end {
		check(l.load(from, end))
	}
}

func (f *Field) needNumbers() {
	if f.sparse != nil && !f.sparse.numbers {
		f.loadNumbers()
	}
}

func (f *Field) loadNumbers() {
	f.need(f.at.starts, f.at.counts)
	check(f.readNumbers(f.sparse.segment.data))
	f.sparse.numbers = true
	if f.numbers.key != nil {
		f.numbers.key.needNumbers()
	}
}

func (f *Field) needCounts() {
	if f.sparse != nil && !f.sparse.counts {
		f.need(f.at.counts, f.at.end)
		check(f.readCounts(f.sparse.segment.data))
		f.sparse.counts = true
	}
}

// needBlock loads a block of the dictionary.
func (f *Field) needBlock(block uint64) {
	entry := f.at.blocks + blockEntry*int(block)
	f.need(entry, min(entry+2*blockEntry, f.at.starts))
	from, end := f.blockSpan(block)
	f.need(f.at.dictionary+from, f.at.dictionary+end)
}

// needAround loads the blocks [low, high) between two samples. Those before begin with a lesser term, and those after
// with a greater one.
func (f *Field) needAround(term []byte) (low, high int) {
	samples := f.sparse.around
	if len(samples) == 0 { // the dictionary is small, and its table follows it
		f.need(f.at.dictionary, f.at.starts)
		return 0, int(f.blockCount())
	}
	first, next := Sample{}, Sample{Block: uint32(f.blockCount()), At: uint32(len(f.dictionary))}
	above := sort.Search(len(samples), func(i int) bool { return bytes.Compare(samples[i].Term, term) > 0 })
	if above > 0 {
		first = samples[above-1]
	}
	if above < len(samples) {
		next = samples[above]
	}
	f.need(f.at.blocks+blockEntry*int(first.Block), min(f.at.blocks+blockEntry*int(next.Block+1), f.at.starts))
	f.need(f.at.dictionary+int(first.At), f.at.dictionary+int(next.At))
	return int(first.Block), int(next.Block)
}
