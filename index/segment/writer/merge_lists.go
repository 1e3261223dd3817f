package writer

import (
	"errors"
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// mergeLists writes the smallest next term, with its documents from all parts.
func (m *merger) mergeLists() error {
	m.list.reset()
	m.runs = append(m.runs[:0], run{})
	err := m.eachWithNext(func(p *mergePart) error {
		before := len(m.list.docs)
		err := m.documents(p)
		if len(m.list.docs) > before {
			if before > 0 && m.list.docs[before-1] > m.list.docs[before] {
				m.runs = append(m.runs, run{start: before})
			}
			m.runs[len(m.runs)-1].end = len(m.list.docs)
		}
		return err
	})
	if err != nil {
		return err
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

// mergeWords is like mergeLists, for a word of templates. places has their new ordinals, by part.
func (m *merger) mergeWords(places [][]uint32) error {
	m.pairs = m.pairs[:0]
	err := m.eachWithNext(func(p *mergePart) error {
		for found := p.terms.Documents(); found.Docs > 0; {
			n, err := found.Next(&m.block)
			if err != nil {
				return err
			}
			for i, old := range m.block[:n] {
				if ordinal := places[p.order][old]; ordinal > 0 {
					m.pairs = append(m.pairs, uint64(ordinal)<<32|uint64(found.Freq(i)))
				}
			}
		}
		return nil
	})
	if err != nil || len(m.pairs) == 0 {
		return err
	}
	slices.Sort(m.pairs)
	m.list.reset()
	for _, pair := range slices.CompactFunc(m.pairs, func(a, b uint64) bool { return a>>32 == b>>32 }) {
		m.list.add(uint32(pair>>32), uint32(pair))
	}
	m.dictionary.addStored(m.term, &m.list)
	return nil
}

// collectLengths gathers the length of each document.
func (m *merger) collectLengths() {
	m.values.numbers = zeros(m.values.numbers, len(m.ids))
	to := m.values.numbers
	for _, s := range m.from {
		if f := s.part.field; f != nil && f.Flags&segment.HasLengths != 0 {
			f.ReadNumbers(s.first, to[:s.end-s.first])
		}
		to = to[s.end-s.first:]
	}
}
