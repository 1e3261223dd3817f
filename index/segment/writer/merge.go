package writer

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	segmentapi "github.com/blevesearch/scorch_segment_api/v2"

	"github.com/chronik-stream/chronik/index/segment"
)

// Gone is the new number of a document that was dropped.
const Gone = math.MaxUint64

// errNothing cannot happen, because Bleve drops segments that have no documents left.
var errNothing = errors.New("all documents of the segments are dropped")

// Merge merges segments into one, without the documents in drops, and returns the new document numbers for each segment.
// It returns segmentapi.ErrClosed soon after closed is closed.
func Merge(segments []*segment.Segment, drops []*roaring.Bitmap, to io.Writer, closed <-chan struct{}) (numbers [][]uint64, size uint64, err error) {
	m := &merger{closed: closed, file: file{to: to}}
	return m.run(segments, drops)
}

func (m *merger) run(segments []*segment.Segment, drops []*roaring.Bitmap) (numbers [][]uint64, size uint64, err error) {
	numbers = make([][]uint64, len(segments))
	docs := 0
	for i, s := range segments {
		docs += int(s.Docs())
		numbers[i] = make([]uint64, s.Docs())
		part := &mergePart{Segment: s, numbers: numbers[i]}
		if i < len(drops) {
			part.dropped = drops[i]
		}
		m.parts = append(m.parts, part)
	}
	m.ids, m.templates = make([]uint64, 0, docs), map[string][][]uint32{}
	m.number()
	if len(m.ids) == 0 {
		return nil, 0, errNothing
	}
	m.find(segment.ValueField)
	m.collectLengths()
	m.file.setValueLengths(m.values.numbers)
	for _, f := range inWritingOrder(m.fields()) {
		if err := m.field(f.name, f.flags); err != nil {
			return nil, 0, err
		}
	}
	err = m.file.finish(m.ids)
	return numbers, uint64(m.file.at()), err
}

type merger struct {
	parts  []*mergePart // by the id of the first document
	ids    []uint64     // of all documents that stay
	closed <-chan struct{}

	file       file
	dictionary dictionary
	list       list
	sorted     list  // for a list that is not in order
	runs       []run // of list
	values     values
	from       []stretch             // in the new order
	templates  map[string][][]uint32 // by name and part: the places of the columns of templates
	block      [segment.BlockDocs]uint32
	term       []byte
	pairs      []uint64     // of templates and frequencies
	old        []uint32     // ordinals of one document
	heap       []*mergePart // the parts that have a next term, smallest first
}

// stretch is documents that follow each other in a part, and still do after the merge.
type stretch struct {
	part       *mergePart
	first, end uint32
}

// mergePart is one of the segments.
type mergePart struct {
	*segment.Segment
	dropped *roaring.Bitmap
	numbers []uint64 // the new document numbers
	next    uint32   // the next document to number
	order   int
	whole   bool // it lost no documents
	compact bool // and its new numbers have no gaps

	field  *segment.Field // nil: it has none of that name
	terms  *segment.Terms
	head   uint64   // of terms.Term
	places []uint32 // of a column: the new ordinal for each old one; 0 if no document has the term anymore
}

// skip skips dropped documents, and reports whether any documents are left.
func (p *mergePart) skip() bool {
	for ; p.next < p.Docs(); p.next++ {
		if p.dropped == nil || !p.dropped.Contains(p.next) {
			return true
		}
		p.numbers[p.next] = Gone
	}
	return false
}

// number sorts the documents by id. The documents of one segment are usually consecutive.
func (m *merger) number() {
	slices.SortStableFunc(m.parts, func(a, b *mergePart) int { return cmp.Compare(a.ID(0), b.ID(0)) })
	for i, p := range m.parts {
		p.order = i
	}
	for {
		var first *mergePart
		least, until := int64(math.MaxInt64), int64(math.MaxInt64)
		for _, p := range m.parts {
			if !p.skip() {
				continue
			}
			if id := p.ID(p.next); first == nil || id < least {
				first, least, until = p, id, least
			} else {
				until = min(until, id)
			}
		}
		if first == nil {
			break
		}
		for id := least; ; id = first.ID(first.next) {
			first.numbers[first.next] = uint64(len(m.ids))
			m.ids = append(m.ids, uint64(id))
			if n := len(m.from); n == 0 || m.from[n-1].part != first || m.from[n-1].end != first.next {
				m.from = append(m.from, stretch{first, first.next, first.next})
			}
			m.from[len(m.from)-1].end++
			first.next++
			if !first.skip() || first.ID(first.next) > until {
				break
			}
		}
	}
	for _, p := range m.parts {
		p.whole = !slices.Contains(p.numbers, Gone)
		p.compact = p.whole && p.numbers[p.Docs()-1]-p.numbers[0] == uint64(p.Docs()-1)
	}
}

// fields lists the fields of all parts. Each has HexTerms only if it has that in all.
func (m *merger) fields() (all []fieldSize) {
	byName := map[string]int{}
	for _, p := range m.parts {
		for _, f := range p.Fields() {
			at, known := byName[f.Name]
			if !known {
				at, byName[f.Name] = len(all), len(all)
				all = append(all, fieldSize{name: f.Name, flags: segment.HexTerms})
			}
			one := &all[at]
			one.flags = (one.flags|f.Flags)&^segment.HexTerms | one.flags&f.Flags
			one.terms = max(one.terms, int(f.Terms))
		}
	}
	return all
}

// find sets the field of each part.
func (m *merger) find(name string) {
	for _, p := range m.parts {
		p.field = p.Field(name)
	}
}

// field writes one field of all documents.
func (m *merger) field(name string, flags segment.Flags) error {
	if m.keepPrefixed(name) {
		return nil
	}
	m.find(name)
	next := m.mergeLists
	if text, is := segment.TextOfWords(name); is {
		next = func() error { return m.mergeWords(m.templates[segment.TemplatesOf(text)]) }
	}
	if flags&segment.HasValues != 0 {
		next = m.mergeValues
	}
	if err := m.open(flags); err != nil {
		return err
	}
	for steps := 1; len(m.heap) > 0; steps++ {
		if steps%1024 == 0 {
			select {
			case <-m.closed:
				return segmentapi.ErrClosed
			default:
			}
		}
		if err := cmp.Or(next(), m.file.flush(flushBytes)); err != nil {
			return err
		}
	}
	if flags&segment.HasValues != 0 {
		if err := m.collectValues(name); err != nil {
			return err
		}
	}
	if m.dictionary.terms > 0 || slices.ContainsFunc(m.values.numbers, func(n uint32) bool { return n > 0 }) { // else its documents are gone
		m.file.addField(name, &m.dictionary, &m.values)
	}
	return m.file.flush(flushBytes)
}

// open starts the dictionary of a field, and puts the parts that have terms into the heap.
func (m *merger) open(flags segment.Flags) error {
	m.values.numbers = m.values.numbers[:0]
	if flags&segment.HasLengths != 0 {
		m.collectLengths()
	}
	m.dictionary.reset(&m.file, flags, m.values.numbers)
	m.heap = m.heap[:0]
	size := 0
	for _, p := range m.parts {
		if p.field == nil {
			continue
		}
		if (p.field.Flags^flags)&^(segment.HexTerms|segment.HasMany) != 0 {
			return segment.ErrFormat
		}
		size += p.field.DictionaryBytes()
		p.terms = p.field.Stored()
		if flags&segment.HexTerms == 0 {
			p.terms = p.field.All()
		}
		if ok, err := p.advance(); err != nil {
			return err
		} else if ok {
			m.heap = append(m.heap, p)
		}
	}
	m.dictionary.out = slices.Grow(m.dictionary.out, size)
	for at := len(m.heap)/2 - 1; at >= 0; at-- {
		m.sink(at)
	}
	if flags&segment.HasValues != 0 {
		m.findLiveValues()
	}
	return nil
}

// eachWithNext sets m.term to the smallest next term, and visits the parts that have it, in their order.
func (m *merger) eachWithNext(visit func(p *mergePart) error) error {
	m.term = append(m.term[:0], m.heap[0].terms.Term...)
	for head := m.heap[0].head; len(m.heap) > 0 && m.heap[0].head == head && bytes.Equal(m.heap[0].terms.Term, m.term); m.sink(0) {
		p := m.heap[0]
		if err := visit(p); err != nil {
			return err
		}
		if ok, err := p.advance(); err != nil {
			return err
		} else if last := len(m.heap) - 1; !ok {
			m.heap[0], m.heap = m.heap[last], m.heap[:last]
		}
	}
	return nil
}

// advance goes to the next term, if there is one.
func (p *mergePart) advance() (ok bool, err error) {
	ok, err = p.terms.Next()
	p.head = head(p.terms.Term)
	return ok, err
}

// sink restores the heap below a part whose term has grown.
func (m *merger) sink(at int) {
	h := m.heap
	for below := 2*at + 1; below < len(h); at, below = below, 2*below+1 {
		if below+1 < len(h) && h[below+1].before(h[below]) {
			below++
		}
		if !h[below].before(h[at]) {
			return
		}
		h[at], h[below] = h[below], h[at]
	}
}

func (p *mergePart) before(other *mergePart) bool {
	if p.head != other.head {
		return p.head < other.head
	}
	return p.beforeByTerm(other)
}

func (p *mergePart) beforeByTerm(other *mergePart) bool {
	c := bytes.Compare(p.terms.Term, other.terms.Term)
	return c < 0 || c == 0 && p.order < other.order
}
