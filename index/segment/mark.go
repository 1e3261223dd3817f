package segment

import (
	"bytes"
	"slices"
	"strings"
)

// Marker finds the documents that have any of many terms. Its cost is linear in the terms and their lists, and it scans
// each column once, so their number is not limited.
type Marker struct {
	snapshot *Snapshot
	marks    []uint64
	docs     uint64
	scans    map[*Field]partScan // by column
}

type partScan struct {
	*scan
	part *part
}

// NewMarker returns a Marker that sets a bit in marks for each document. marks must have more than Docs bits.
func (s *Snapshot) NewMarker(marks []uint64) *Marker {
	return &Marker{snapshot: s, marks: marks, scans: map[*Field]partScan{}}
}

// Add adds a term, and reports whether any segment has it. IDField has the ids.
func (m *Marker) Add(field string, term []byte) (found bool, err error) {
	for i := range m.snapshot.parts {
		p := &m.snapshot.parts[i]
		if field == IDField {
			l := p.findID(term)
			found = found || l.Docs > 0
			if err := m.mark(p, &l); err != nil {
				return false, err
			}
		}
		for f := range p.sourcesOfTerm(field, term) {
			t, err := f.find(term)
			if t != nil {
				found, err = true, m.add(p, t)
			}
			if err != nil {
				return false, err
			}
		}
	}
	return found, nil
}

// AddOrdinals adds the ordinals [from, end) of a column of the same snapshot. They are above 0, and of one segment.
func (m *Marker) AddOrdinals(c *Column, from, end uint64) {
	column := c.partOf(from)
	at := slices.IndexFunc(m.snapshot.parts, func(p part) bool { return uint64(p.first) == column.first })
	s := m.scanOf(&m.snapshot.parts[at], column.Field)
	for ordinal := from; ordinal < end; ordinal++ {
		s.add(ordinal - column.before)
	}
}

func (m *Marker) scanOf(p *part, column *Field) partScan {
	s, begun := m.scans[column]
	if !begun {
		s = partScan{newScan(column), p}
		m.scans[column] = s
	}
	return s
}

// Selection describes terms of a field.
type Selection struct {
	Lo, End []byte                          // they are in [Lo, End). An empty End is unbounded
	Accept  func(term []byte) (bool, error) // filters them. Its error ends the walk

	// What is known of the terms that Accept takes saves reading most blocks of a dictionary.
	Text       Contained
	Separators string // they have none of these ASCII characters
}

// Contained is bytes that a term has, except for a few of them.
type Contained struct {
	Bytes   []byte
	Lacking int // at most
}

// AddAll adds the terms of a selection.
func (m *Marker) AddAll(field string, terms Selection) error {
	for i := range m.snapshot.parts {
		p := &m.snapshot.parts[i]
		for f := range p.sources(field) {
			if err := m.addSelected(p, f, &terms); err != nil {
				return err
			}
			if _, err := m.Finish(); err != nil { // so that only one column's choice takes memory
				return err
			}
		}
	}
	return nil
}

func (m *Marker) addSelected(p *part, f *Field, s *Selection) error {
	if f.hexLetters && CountLaterLetters(s.Text.Bytes) > s.Text.Lacking+1 { // ids are most of the terms of a log
		return nil
	}
	from, end, err := f.between(s.Lo, s.End)
	if err != nil || from == end {
		return err
	}
	verbatim := storedVerbatim(s.Text.Bytes)
	var run []byte // the last term of the previous block, up to its first separator
	terms, ok, err := f.From(s.Lo)
	for ; ok && terms.Place < end; ok, err = terms.Next() {
		wanted, err := s.Accept(terms.Term)
		if wanted && err == nil {
			err = m.add(p, terms)
		}
		if err == nil && terms.left == 0 && s.Separators != "" {
			run, err = terms.skipRun(run, s.Separators)
		}
		if err != nil {
			return err
		}
		for terms.left == 0 && terms.Place+1 < end && !f.blockHas((terms.Place+1)/BlockTerms, verbatim, s.Text.Lacking) {
			terms.Place += BlockTerms
		}
	}
	return err
}

// add adds the term that t stands on.
func (m *Marker) add(p *part, t *Terms) error {
	column := t.field.column()
	if column == nil {
		l := t.Documents()
		return m.mark(p, &l)
	}
	return m.scanOf(p, column).addTerm(t)
}

// Finish sets the remaining marks, and returns the approximate number of documents so far.
func (m *Marker) Finish() (docs uint64, err error) {
	var block [BlockDocs]uint32
	for _, s := range m.scans {
		s.repeats = nil // marks need no frequencies
		for n := 1; n > 0; {
			n, err = s.Next(&block)
			if err != nil {
				return 0, err
			}
			m.set(s.part, block[:n])
		}
	}
	clear(m.scans)
	return m.docs, nil
}

func (m *Marker) mark(p *part, l *List) error {
	var docs [BlockDocs]uint32
	for l.Docs > 0 {
		n, err := l.Next(&docs)
		if err != nil {
			return err
		}
		m.set(p, docs[:n])
	}
	return nil
}

func (m *Marker) set(p *part, docs []uint32) {
	m.docs += uint64(len(docs))
	for _, doc := range docs {
		if !p.deleted.Has(doc) {
			doc += p.first
			m.marks[doc/64] |= 1 << (doc % 64)
		}
	}
}

// skipRun is called on the last term of a block. If that begins with run, it skips the further blocks whose terms all do.
// It returns the term up to its first separator, for the next call.
func (t *Terms) skipRun(run []byte, separators string) ([]byte, error) {
	if len(run) == 0 || !bytes.HasPrefix(t.Term, run) {
		return append(run[:0], t.Term[:bytes.IndexAny(t.Term, separators)+1]...), nil
	}
	run[len(run)-1]++
	after, err := t.field.below(run)
	t.Place = max(t.Place+1, after/BlockTerms*BlockTerms) - 1
	return run[:0], err
}

// storedVerbatim returns the distinct bytes of text that a dictionary never packs. Terms take bytes only from the
// previous term of their block, so a block has all of these if one of its terms contains text.
func storedVerbatim(text []byte) (verbatim []byte) {
	for _, c := range text {
		if strings.IndexByte("0123456789abcdef", c) < 0 && !slices.Contains(verbatim, c) {
			verbatim = append(verbatim, c)
		}
	}
	return verbatim
}

// blockHas reports whether a block of the dictionary has all but a few of some bytes. It is true for a corrupt block,
// so that the caller reads it and fails.
func (f *Field) blockHas(block uint64, all []byte, lacking int) bool {
	if len(all) <= lacking {
		return true
	}
	if f.sparse != nil {
		f.needBlock(block)
	}
	from, end := f.blockSpan(block)
	if from >= end || end > len(f.dictionary) {
		return true
	}
	for i := 0; i < len(all) && lacking >= 0; i++ {
		if bytes.IndexByte(f.dictionary[from:end], all[i]) < 0 {
			lacking--
		}
	}
	return lacking >= 0
}
