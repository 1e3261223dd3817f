package segment

import "slices"

// ManyDocs is how many documents are read at once where a search wants all of them.
const ManyDocs = 2 * packedBlock

// Postings walks the documents that have a term, block by block.
type Postings struct {
	Docs    [BlockDocs]uint32 // of the block
	Count   uint64            // an estimate of all documents, which is 0 only if there are none
	Exact   bool              // Count is their number
	Field   string
	Repeats bool  // a document may have the term several times
	Bytes   int64 // the memory that it holds beside itself

	lists []partList // the current block belongs to the first one
	slots [BlockDocs]uint8
	thin  bool // some documents of the block are deleted, and slots has the original indexes of the others

	placed int    // how many documents of the block AppendPlaces has passed
	places []byte // of the last of them
}

// reader walks the documents of one segment that have a term: a List, a scan, or a mix of several. List describes the methods.
type reader interface {
	Next(to *[BlockDocs]uint32) (n int, err error)
	Freq(at int) uint32
	Skip(target uint32) error
	readFreqs(to []uint32)
	bound() Bound
	skipWhile(unwanted func(Bound) bool) (docs uint64, ended bool, err error)
}

type partList struct {
	reader
	part    *part
	lengths *Field // may be nil
}

// Postings finds the documents that have a term. IDField has the ids.
func (s *Snapshot) Postings(field string, term []byte) (*Postings, error) {
	p := &Postings{Field: field, Exact: true}
	for i := range s.parts {
		if err := p.open(&s.parts[i], term); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// readerBytes is about the memory of a List or a scan.
const readerBytes = 256

// open adds the documents of one segment.
func (p *Postings) open(part *part, term []byte) error {
	var readers []reader
	if p.Field == IDField {
		if l := part.findID(term); l.Docs > 0 && !part.deleted.Has(l.doc) {
			p.Count++
			p.lists = append(p.lists, partList{reader: &l, part: part})
		}
		return nil
	}
	var previous *Field // of the last reader
	for f := range part.sourcesOfTerm(p.Field, term) {
		t, err := f.find(term)
		if t == nil && err == nil {
			continue
		}
		var r reader
		if err == nil {
			r, err = p.readerOf(t, part.deleted)
		}
		if err != nil {
			return err
		}
		if previous != nil && !previous.excludes(f) {
			p.Exact, p.Repeats = false, true
		}
		readers, previous = append(readers, r), f
	}
	if len(readers) > 1 {
		p.Bytes += int64(len(readers)+1) * mixBytes
		readers[0] = newMix(readers)
	}
	if len(readers) > 0 {
		p.lists = append(p.lists, partList{readers[0], part, part.Field(p.Field)})
	}
	return nil
}

// readerOf opens the documents of the term that t stands on, and adds them to the Count.
func (p *Postings) readerOf(t *Terms, deleted Bits) (reader, error) {
	p.Bytes += readerBytes
	if column := t.field.column(); column != nil {
		s := newScan(column)
		err := s.addTerm(t)
		p.Count += s.left
		p.Bytes += int64(len(s.choice.set) + 2*len(s.repeats))
		p.Exact, p.Repeats = p.Exact && s.exact && deleted == nil, p.Repeats || s.most > 1 || column.isOrdered()
		return s, err
	}
	l := t.Documents()
	p.Count, p.Exact, p.Repeats = p.Count+l.Docs, p.Exact && deleted == nil, p.Repeats || l.repeats
	return &l, nil
}

// Between finds the documents with a value in [lo, end), and returns how many terms that range has in all segments. An empty
// end is unbounded. Times rise with the log, so for them it skips most blocks of the column.
func (s *Snapshot) Between(field string, lo, end []byte) (p *Postings, terms uint64, err error) {
	const fewTerms = 64 // whose counts are worth reading
	p = &Postings{Field: field, Exact: s.Whole()}
	for i := range s.parts {
		f := s.parts[i].Field(field)
		if f == nil || f.Flags&HasValues == 0 {
			continue
		}
		from, to, err := f.between(lo, end)
		if err != nil {
			return nil, 0, err
		}
		if from == to {
			continue
		}
		values := newScan(f)
		if to-from <= fewTerms {
			for place := from; place < to; place++ {
				values.add(place + 1)
			}
			p.Count += values.left
		} else {
			values.at, values.left, values.exact = 0, f.docs, false
			p.Count += 1 + f.docs*(to-from)/f.Terms
		}
		values.choice = choice{low: from + 1, high: to, size: to - from}
		p.Exact, terms = p.Exact && values.exact, terms+to-from
		p.lists = append(p.lists, partList{reader: values, part: &s.parts[i]})
	}
	return p, terms, nil
}

// Count is how many documents have a term. Where the dictionaries cannot tell, it reads the documents.
func (s *Snapshot) Count(field string, term []byte) (docs uint64, err error) {
	for i := range s.parts {
		p := Postings{Field: field, Exact: true}
		err := p.open(&s.parts[i], term)
		if p.Exact {
			docs += p.Count
		}
		for n := 1; !p.Exact && n > 0 && err == nil; docs += uint64(n) {
			n, err = p.Next()
		}
		if err != nil {
			return 0, err
		}
	}
	return docs, nil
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

// Next reads the next documents into Docs and returns their number, which is 0 at the end.
func (p *Postings) Next() (n int, err error) {
	for len(p.lists) > 0 {
		l := &p.lists[0]
		if m, is := l.reader.(*mix); is {
			l.reader = m.simplified()
		}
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

// Keep decides the leading documents that lie in the segment of the current block, if it can look them up in a column. That
// costs less than scanning the documents between them. It moves those with the term to the front of docs, and returns how many it
// has kept and decided. docs are ascending and not deleted, and p has passed none of them. Keep does not advance p.
func (p *Postings) Keep(docs []uint32) (kept, decided int) {
	if len(p.lists) == 0 {
		return 0, 0
	}
	s, is := p.lists[0].reader.(*scan)
	first := p.lists[0].part.first
	if !is || !s.begun || s.field.Flags&HasMany != 0 || docs[0] < first {
		return 0, 0
	}
	decided, _ = slices.BinarySearch(docs, first+uint32(s.field.docs))
	return s.keep(docs[:decided], first), decided
}

// drop takes deleted documents out of the block.
func (p *Postings) drop(n int, deleted Bits) (left int) {
	for i, doc := range p.Docs[:n] {
		if !deleted.Has(doc) {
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
	return l.lengths.Length(p.Docs[at] - l.part.first)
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
	l, is := p.lists[0].reader.(*List)
	if !is {
		return to, nil
	}
	for ; p.placed <= at; p.placed++ {
		p.places = l.Places()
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
	if l.lengths == nil || l.lengths.Flags&HasLengths == 0 {
		clear(to.Lengths[:n])
		return
	}
	l.lengths.needNumbers()
	l.lengths.numbers.gather(p.Docs[:n], l.part.first, to.Lengths[:n])
}

// Skip lets Next skip documents below target, though possibly not all of them. The caller must ignore those that
// remain, because their frequencies may be incomplete.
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
func (p *Postings) Bound() Bound { return p.lists[0].bound() }

// SkipWhile makes Next skip blocks for which unwanted is true, though perhaps not all of them, and returns how many
// documents they have. The current block can no longer be read.
func (p *Postings) SkipWhile(unwanted func(Bound) bool) (docs uint64, err error) {
	for len(p.lists) > 0 && p.lists[0].part.deleted == nil {
		n, ended, err := p.lists[0].skipWhile(unwanted)
		docs += n
		if err != nil || !ended {
			return docs, err
		}
		p.lists = p.lists[1:]
	}
	return docs, nil
}
