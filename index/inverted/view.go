package inverted

import (
	"bytes"
	"math"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"
	index "github.com/blevesearch/bleve_index_api"
	segment "github.com/blevesearch/scorch_segment_api/v2"
)

// IDField is Bleve's name for the document ID field.
const IDField = "_id"

// view is a segment as Bleve reads it, one document at a time. It serves the reads that do not use a Snapshot.
type view struct {
	noBytes
	*Segment
}

// noBytes stubs out Bleve's counters of bytes read and written, which are never used.
type noBytes struct{}

func (noBytes) BytesRead() uint64     { return 0 }
func (noBytes) ResetBytesRead(uint64) {}
func (noBytes) BytesWritten() uint64  { return 0 }

func (v view) Count() uint64 { return uint64(v.docs) }
func (v view) Size() int     { return len(v.data) }

func (v view) Fields() []string {
	names := []string{IDField}
	for _, f := range v.fields {
		names = append(names, f.Name)
	}
	return names
}

func (v view) DocID(doc uint64) ([]byte, error) {
	if doc >= uint64(v.docs) {
		return nil, ErrFormat
	}
	return []byte(ID(v.ID(uint32(doc)))), nil
}

func (v view) VisitStoredFields(doc uint64, visit segment.StoredFieldValueVisitor) error {
	id, err := v.DocID(doc)
	if err == nil {
		visit(IDField, 't', id, nil)
	}
	return err
}

func (v view) DocNumbers(ids []string) (*roaring.Bitmap, error) {
	found := roaring.New()
	for _, text := range ids {
		if id, ok := ParseID([]byte(text)); ok {
			if doc, ok := v.Find(id); ok {
				found.Add(doc)
			}
		}
	}
	return found, nil
}

func (v view) Dictionary(field string) (segment.TermDictionary, error) {
	if field == IDField {
		return idDictionary{v.Segment}, nil
	}
	if f := v.Field(field); f != nil {
		return dictionary{f}, nil
	}
	return dictionary{&v.plain}, nil
}

// visited holds the state that VisitDocValues keeps open between calls.
type visited struct {
	noBytes
	of      *Segment
	columns map[string]*Column
}

func (v view) VisitDocValues(doc uint64, fields []string, visit index.DocValueVisitor, state segment.DocVisitState) (segment.DocVisitState, error) {
	open, ok := state.(*visited)
	if !ok || open.of != v.Segment {
		open = &visited{of: v.Segment, columns: map[string]*Column{}}
	}
	for _, field := range fields {
		if open.columns[field] == nil {
			whole := Snapshot{parts: []part{{Segment: v.Segment}}}
			open.columns[field] = whole.Column(field)
		}
		terms, err := open.columns[field].Terms(doc)
		if err != nil {
			return nil, err
		}
		for _, term := range terms {
			visit(field, term)
		}
	}
	return open, nil
}

func (v view) VisitableDocValueFields() (names []string, err error) {
	for _, f := range v.fields {
		if f.Flags&HasValues != 0 {
			names = append(names, f.Name)
		}
	}
	return names, nil
}

// dictionary is the terms of a field.
type dictionary struct{ *Field }

func (d dictionary) Cardinality() int { return int(d.Terms) }

func (d dictionary) Contains(term []byte) (bool, error) {
	_, ok, err := d.Find(term)
	return ok, err
}

func (d dictionary) PostingsList(term []byte, except *roaring.Bitmap, _ segment.PostingsList) (segment.PostingsList, error) {
	found, _, err := d.Find(term)
	return newPostings(found, except, err)
}

func (d dictionary) AutomatonIterator(a segment.Automaton, from, end []byte) segment.DictionaryIterator {
	terms, ok, err := d.From(from)
	if err != nil {
		return &entries{err: err}
	}
	return &entries{accept: a, end: end, current: func() ([]byte, uint64, bool) { return terms.Term, terms.Docs, ok }, next: func() (err error) {
		ok, err = terms.Next()
		return err
	}}
}

// entries lists the terms of a dictionary that are below end and pass an automaton, which may be nil.
type entries struct {
	accept  segment.Automaton
	end     []byte
	current func() (term []byte, docs uint64, ok bool)
	next    func() error
	err     error
}

func (e *entries) Next() (*index.DictEntry, error) {
	for e.err == nil {
		term, docs, ok := e.current()
		if !ok || e.end != nil && bytes.Compare(term, e.end) >= 0 {
			return nil, nil
		}
		entry := &index.DictEntry{Term: string(term), Count: docs}
		e.err = e.next()
		if accepts(e.accept, entry.Term) {
			return entry, nil
		}
	}
	return nil, e.err
}

func accepts(a segment.Automaton, term string) bool {
	if a == nil {
		return true
	}
	state := a.Start()
	for i := 0; i < len(term) && a.CanMatch(state); i++ {
		state = a.Accept(state, term[i])
	}
	return a.IsMatch(state)
}

// idDictionary presents the ids as terms with one document each.
type idDictionary struct{ *Segment }

func (d idDictionary) Cardinality() int { return int(d.docs) }

func (d idDictionary) Contains(term []byte) (bool, error) {
	id, ok := ParseID(term)
	if ok {
		_, ok = d.Find(id)
	}
	return ok, nil
}

func (d idDictionary) PostingsList(term []byte, except *roaring.Bitmap, _ segment.PostingsList) (segment.PostingsList, error) {
	return newPostings(d.findID(term), except, nil)
}

func (d idDictionary) AutomatonIterator(a segment.Automaton, from, end []byte) segment.DictionaryIterator {
	doc := uint32(sort.Search(int(d.docs), func(i int) bool { return ID(d.ID(uint32(i))) >= string(from) }))
	return &entries{accept: a, end: end, current: func() ([]byte, uint64, bool) {
		if doc >= d.docs {
			return nil, 0, false
		}
		return []byte(ID(d.ID(doc))), 1, true
	}, next: func() error { doc++; return nil }}
}

// postings lists the documents of a term, minus those in except.
type postings struct {
	noBytes
	list   List
	except *roaring.Bitmap
	count  uint64
}

func newPostings(list List, except *roaring.Bitmap, err error) (segment.PostingsList, error) {
	p := &postings{list: list, except: except, count: list.Docs}
	if err == nil && except != nil {
		var gone uint64
		gone, err = list.among(except)
		p.count -= gone
	}
	return p, err
}

func (p *postings) Count() uint64 { return p.count }
func (p *postings) Size() int     { return 0 } // a statistic of Bleve's

func (p *postings) Iterator(_, _, places bool, _ segment.PostingsIterator) segment.PostingsIterator {
	return &postingsIterator{list: p.list, except: p.except, wantsPlaces: places}
}

// postingsIterator iterates over documents, and also represents the current one.
type postingsIterator struct {
	noBytes
	list        List
	except      *roaring.Bitmap
	wantsPlaces bool

	docs   [BlockDocs]uint32
	at, n  int
	places []byte
}

func (i *postingsIterator) Next() (segment.Posting, error) { return i.Advance(0) }

// Advance goes to the first document from doc on that was not visited.
func (i *postingsIterator) Advance(doc uint64) (segment.Posting, error) {
	if doc > math.MaxUint32 {
		return nil, nil
	}
	for {
		for i.at++; i.at < i.n; i.at++ {
			if i.wantsPlaces {
				i.places = i.list.Places()
			}
			if at := i.docs[i.at]; uint64(at) >= doc && (i.except == nil || !i.except.Contains(at)) {
				return i, nil
			}
		}
		if err := i.list.Skip(uint32(doc)); err != nil {
			return nil, err
		}
		var err error
		i.n, err = i.list.Next(&i.docs)
		if err != nil || i.n == 0 {
			return nil, err
		}
		i.at = -1
	}
}

func (i *postingsIterator) Number() uint64    { return uint64(i.docs[i.at]) }
func (i *postingsIterator) Frequency() uint64 { return uint64(i.list.Freq(i.at)) }
func (i *postingsIterator) Size() int         { return 0 }

// Norm returns the field's length in Bleve's form, or 0 if it is not a text field.
func (i *postingsIterator) Norm() float64 {
	length := i.list.field.Length(i.docs[i.at])
	if length == 0 {
		return 0
	}
	return 1 / math.Sqrt(float64(length))
}

func (i *postingsIterator) Locations() []segment.Location {
	var places []segment.Location
	for in := (source{data: i.places}); len(in.data) > 0; {
		p := location{field: i.list.field.Name, pos: in.number(), start: in.number(), end: in.number()}
		for range min(in.number(), uint64(len(in.data))) {
			p.array = append(p.array, in.number())
		}
		if in.bad {
			return nil
		}
		places = append(places, &p)
	}
	return places
}

// location is the position of a term in a document.
type location struct {
	field           string
	pos, start, end uint64
	array           []uint64
}

func (l *location) Field() string            { return l.field }
func (l *location) Start() uint64            { return l.start }
func (l *location) End() uint64              { return l.end }
func (l *location) Pos() uint64              { return l.pos }
func (l *location) ArrayPositions() []uint64 { return l.array }
func (l *location) Size() int                { return 0 }
