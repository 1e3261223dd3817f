package writer

import (
	"slices"

	"github.com/chronik-stream/chronik/index/segment"
)

// findLiveValues sets the places of each part to 1 for the terms that its remaining documents have, and to 0 for the others.
func (m *merger) findLiveValues() {
	for _, p := range m.parts {
		if p.field == nil {
			continue
		}
		p.places = zeros(p.places, int(p.field.Terms)+1)
		for i := 1; p.whole && i < len(p.places); i++ {
			p.places[i] = 1
		}
	}
	for _, s := range m.from {
		p := s.part
		for doc := s.first; p.field != nil && !p.whole && doc < s.end; doc++ {
			m.old = p.field.Values(doc, m.old[:0])
			for _, ordinal := range m.old {
				p.places[min(ordinal, uint32(p.field.Terms))] = 1 // collectValues reports one that is too large
			}
			p.places[0] = 0
		}
	}
}

// mergeValues writes the smallest next term of a column, if a document still has it.
func (m *merger) mergeValues() error {
	live := false
	err := m.eachWithNext(func(p *mergePart) error {
		if place := &p.places[p.terms.Place+1]; *place != 0 {
			*place, live = uint32(m.dictionary.terms+1), true
		}
		return nil
	})
	if live {
		m.dictionary.addStored(m.term, nil)
	}
	return err
}

// collectValues gathers the new ordinals of each document.
func (m *merger) collectValues(name string) error {
	if segment.IsTemplates(name) { // their words are merged later
		m.templates[name] = make([][]uint32, len(m.parts))
		for i, p := range m.parts {
			m.templates[name][i] = slices.Clone(p.places)
		}
	}
	if m.dictionary.flags&segment.HasMany != 0 {
		return m.collectMany()
	}
	m.values.numbers = zeros(m.values.numbers, len(m.ids))
	to := m.values.numbers
	for _, s := range m.from {
		if p := s.part; p.field != nil {
			p.field.ReadNumbers(s.first, to[:s.end-s.first])
			if err := p.renumber(to[:s.end-s.first]); err != nil {
				return err
			}
		}
		to = to[s.end-s.first:]
	}
	return nil
}

func (m *merger) collectMany() error {
	v := &m.values
	v.starts, v.numbers = v.starts[:0], v.numbers[:0]
	for _, s := range m.from {
		for doc := s.first; doc < s.end; doc++ {
			start := len(v.numbers)
			v.starts = append(v.starts, uint32(start))
			if s.part.field != nil {
				v.numbers = s.part.field.Values(doc, v.numbers)
			}
			if err := s.part.renumber(v.numbers[start:]); err != nil {
				return err
			}
		}
	}
	v.starts = append(v.starts, uint32(len(v.numbers)))
	return nil
}

// renumber replaces ordinals of p with the new ones.
func (p *mergePart) renumber(ordinals []uint32) error {
	places := p.places
	for i, old := range ordinals {
		if int(old) >= len(places) {
			return segment.ErrFormat
		}
		ordinals[i] = places[old]
	}
	return nil
}
