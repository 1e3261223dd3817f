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
	m.ids, m.from = make([]uint64, 0, docs), make([]origin, 0, docs)
	m.number()
	if len(m.ids) == 0 {
		return nil, 0, errNothing
	}
	m.file.lists = newSharedLists(len(m.ids))
	for _, name := range m.names() {
		if err := m.field(name); err != nil {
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
	from       []origin // of each document
	block      [segment.BlockDocs]uint32
	term       []byte
	old        []uint32     // places of one document
	heap       []*mergePart // the parts that have a next term, smallest first
}

// origin is where a document comes from.
type origin struct{ part, doc uint32 }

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
	places []uint32 // new term numbers, from 1; 0 if no document has the term anymore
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
			m.from = append(m.from, origin{uint32(first.order), first.next})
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

func (m *merger) names() (names []string) {
	for _, p := range m.parts {
		for _, f := range p.Fields() {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// field writes one field of all documents.
func (m *merger) field(name string) error {
	if m.keepPrefixed(name) {
		return nil
	}
	flags, err := m.open(name)
	if err != nil {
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
		if err := m.merge(); err != nil {
			return err
		}
		if err := m.file.flush(flushBytes); err != nil {
			return err
		}
	}
	if m.dictionary.terms == 0 {
		return nil // all documents that had it are gone
	}
	if err := m.collect(flags); err != nil {
		return err
	}
	m.file.addField(name, flags, m.dictionary.start, &m.dictionary, &m.values)
	return nil
}

// open starts the dictionary of a field, puts the parts that have terms into the heap, and returns the field's flags.
func (m *merger) open(name string) (segment.Flags, error) {
	flags, alike, size := segment.Flags(0), segment.HexTerms, 0
	for _, p := range m.parts {
		p.field = p.Field(name)
		if p.field != nil {
			flags, alike, size = flags|p.field.Flags, alike&p.field.Flags, size+p.field.DictionaryBytes()
		}
	}
	flags = flags&^(segment.HexTerms|segment.Bounded) | alike
	if flags&segment.HasLengths != 0 {
		flags |= segment.Bounded // also if the segments are older
	}
	m.collectLengths(flags)
	m.dictionary.reset(&m.file, flags, m.values.lengths)
	m.dictionary.out = slices.Grow(m.dictionary.out, size)
	m.heap = m.heap[:0]
	for _, p := range m.parts {
		if p.field == nil {
			continue
		}
		p.terms = p.field.Stored()
		if alike == 0 {
			p.terms = p.field.All()
		}
		p.places = p.places[:0]
		if p.field.Flags&segment.HasValues != 0 {
			p.places = append(p.places, make([]uint32, p.field.Terms)...)
		}
		if ok, err := p.advance(); err != nil {
			return 0, err
		} else if ok {
			m.heap = append(m.heap, p)
		}
	}
	for at := len(m.heap)/2 - 1; at >= 0; at-- {
		m.sink(at)
	}
	return flags, nil
}

// merge writes the smallest next term, with its documents from all parts.
func (m *merger) merge() error {
	m.list.reset()
	m.term = append(m.term[:0], m.heap[0].terms.Term...)
	head := m.heap[0].head
	m.runs = append(m.runs[:0], run{})
	for len(m.heap) > 0 && m.heap[0].head == head && bytes.Equal(m.heap[0].terms.Term, m.term) {
		p, before := m.heap[0], len(m.list.docs)
		if err := m.documents(p); err != nil {
			return err
		}
		if len(m.list.docs) > before {
			if before > 0 && m.list.docs[before-1] > m.list.docs[before] {
				m.runs = append(m.runs, run{start: before})
			}
			m.runs[len(m.runs)-1].end = len(m.list.docs)
			if len(p.places) > 0 {
				p.places[p.terms.Place] = uint32(m.dictionary.terms + 1)
			}
		}
		if ok, err := p.advance(); err != nil {
			return err
		} else if last := len(m.heap) - 1; !ok {
			m.heap[0], m.heap = m.heap[last], m.heap[:last]
		}
		m.sink(0)
	}
	merged := &m.list
	if len(m.runs) > 1 {
		m.sorted.mergeRuns(&m.list, m.runs)
		merged = &m.sorted
	}
	for i := 1; i < len(merged.docs); i++ {
		if merged.docs[i] <= merged.docs[i-1] { // the distance would wrap around, and its bitmap take 512 MiB
			return errDisordered
		}
	}
	if len(merged.docs) > 0 {
		m.dictionary.addStored(m.term, merged)
	}
	return nil
}

var errDisordered = errors.New("a segment is corrupt: the documents of a term are out of order")

// documents adds the documents that have the current term of p.
func (m *merger) documents(p *mergePart) error {
	if doc, ok := p.terms.Only(); ok && p.compact && doc < p.Docs() {
		m.list.add(uint32(p.numbers[0])+doc, 1)
		return nil
	}
	found := p.terms.Documents()
	withPlaces := p.field.Flags&segment.HasPlaces != 0
	for found.Docs > 0 {
		n, err := found.Next(&m.block)
		if err != nil {
			return err
		}
		if shift, ok := p.shift(m.block[0], m.block[n-1]); ok && !withPlaces && !found.Repeats() {
			m.list.addOnce(m.block[:n], shift)
			continue
		}
		for i, doc := range m.block[:n] {
			var places []byte
			if withPlaces {
				places = found.Places()
			}
			if number := p.numbers[doc]; number != Gone {
				m.list.add(uint32(number), found.Freq(i))
				if withPlaces {
					m.list.addPlaces(places)
				}
			}
		}
	}
	return nil
}

// shift returns what is added to the numbers of the documents from first to last, if that is the same for all.
func (p *mergePart) shift(first, last uint32) (by uint32, ok bool) {
	if p.compact {
		return uint32(p.numbers[0]), true
	}
	by = uint32(p.numbers[first]) - first
	return by, p.whole && uint32(p.numbers[last])-last == by
}

func (m *merger) collectLengths(flags segment.Flags) {
	v := &m.values
	v.lengths = v.lengths[:0]
	if flags&segment.HasLengths == 0 {
		return
	}
	v.lengths = resized(v.lengths, len(m.from))
	for doc, from := range m.from {
		v.lengths[doc] = 0
		if m.parts[from.part].field != nil {
			v.lengths[doc] = m.parts[from.part].field.Length(from.doc)
		}
	}
}

// collect gathers the values of each document.
func (m *merger) collect(flags segment.Flags) error {
	v := &m.values
	v.starts, v.places = v.starts[:0], v.places[:0]
	if flags&segment.HasValues == 0 {
		return nil
	}
	v.places = slices.Grow(v.places, len(m.from))
	for _, from := range m.from {
		p := m.parts[from.part]
		m.old = m.old[:0]
		if p.field != nil {
			m.old = p.field.Values(from.doc, m.old)
		}
		if flags&segment.HasMany != 0 {
			v.starts = append(v.starts, uint32(len(v.places)))
		} else if len(m.old) == 0 {
			v.places = append(v.places, 0)
		}
		for _, place := range m.old {
			if place == 0 || int(place) > len(p.places) {
				return segment.ErrFormat
			}
			v.places = append(v.places, p.places[place-1])
		}
	}
	if flags&segment.HasMany != 0 {
		v.starts = append(v.starts, uint32(len(v.places)))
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
