package exec

import (
	"bytes"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// verdict records what is known about the value with a given ordinal.
type verdict uint8

const (
	untested verdict = iota
	passes
	fails
	inRecord // only the record can decide
)

// verdicts stores two bits for each ordinal.
type verdicts []uint8

func (all verdicts) of(ordinal uint64) verdict {
	return verdict(all[ordinal/4] >> (ordinal % 4 * 2) & 3)
}

// set changes only a verdict that is untested.
func (all verdicts) set(ordinal uint64, v verdict) {
	if all.of(ordinal) == untested {
		all[ordinal/4] |= uint8(v) << (ordinal % 4 * 2)
	}
}

// valueMatcher tests the strings of a Dynamic field or a keyword, each once.
type valueMatcher struct {
	*textTest
	tuning    *tuning
	values    *column
	templates *templateMatcher // for the strings that the column lacks

	verdicts verdicts // nil until it is worth its memory
	reads    []uint8  // by group of adjacent ordinals
	shared   []byte   // a buffer of matchBlock

	asked, walks int // how often a verdict was needed, and how often the dictionary was read for one
}

func (o *opener) newValueMatcher(f mapping.Field, test *textTest) *valueMatcher {
	return &valueMatcher{textTest: test, tuning: o.tuning, values: o.indexColumn(f), templates: o.newTemplateMatcher(f, test)}
}

// decide returns passes if a string of a document does, and else fails or inRecord.
func (m *valueMatcher) decide(doc uint64) (verdict, error) {
	if ordinal, _ := m.values.indexed.Ordinal(doc); ordinal > 0 {
		v, err := m.match(ordinal)
		if err == nil && v == inRecord {
			return m.templates.decide(doc)
		}
		return v, err
	}
	terms, err := m.values.terms(doc)
	all := fails
	for _, term := range terms {
		switch v := m.verdictOf(term); v {
		case passes:
			return v, err
		case inRecord:
			all = v
		}
	}
	return all, err
}

// prefetch lets the cache misses for the values of up to a block of documents overlap.
func (m *valueMatcher) prefetch(docs []uint32) {
	var ordinals [segment.BlockDocs]uint32
	m.values.indexed.OrdinalsOf(docs, ordinals[:])
	m.values.indexed.Prefetch(slices.DeleteFunc(ordinals[:len(docs)], func(ordinal uint32) bool {
		return ordinal == 0 || ordinal == segment.NoOrdinal || m.known(uint64(ordinal)) != untested
	}))
}

// known returns the verdict on an ordinal, if there is one already.
func (m *valueMatcher) known(ordinal uint64) verdict {
	if m.verdicts == nil {
		return untested
	}
	return m.verdicts.of(ordinal)
}

// match returns the verdict on an ordinal above 0.
func (m *valueMatcher) match(ordinal uint64) (verdict, error) {
	m.asked++
	if v := m.known(ordinal); v != untested {
		return v, nil
	}
	m.walks++
	if m.verdicts == nil {
		n, memory := int64(m.values.indexed.Ordinals()), m.values.memory
		bytes := n/4 + n/segment.BlockTerms + 2
		if int64(m.walks) < n/m.tuning.ordinalsPerWalk || memory.Used()+bytes > memory.Most()/16 {
			return m.matchOne(ordinal)
		}
		if err := memory.Add(bytes); err != nil {
			return untested, err
		}
		m.verdicts, m.reads = make(verdicts, n/4+1), make([]uint8, n/segment.BlockTerms+1)
	}
	reads := &m.reads[ordinal/segment.BlockTerms]
	*reads++
	if m.wanted != nil && (*reads%m.tuning.denseReads == 0 || *reads == 1 && m.asked > 2*m.walks) {
		err := m.matchBlock(ordinal)
		return m.verdicts.of(ordinal), err
	}
	v, err := m.matchOne(ordinal)
	m.verdicts.set(ordinal, v)
	return v, err
}

func (m *valueMatcher) matchOne(ordinal uint64) (v verdict, err error) {
	err = m.values.indexed.Walk(ordinal, false, func(_ uint64, term []byte) { v = m.verdictOf(term) })
	return v, err
}

// matchBlock checks an ordinal, along with those in its dictionary block that obviously contain the phrase. If the
// phrase is in a prefix that values share, as in the messages of one log statement, every value with that prefix
// contains it.
func (m *valueMatcher) matchBlock(ordinal uint64) error {
	first := true
	err := m.values.indexed.Walk(ordinal, true, func(other uint64, term []byte) {
		if first {
			m.shared, first = append(m.shared[:0], term[:m.endIn(term)]...), false
		}
		switch {
		case len(m.shared) > 0 && bytes.HasPrefix(term, m.shared):
			m.verdicts.set(other, passes)
			return
		case other == ordinal:
			m.verdicts.set(other, m.verdictOf(term))
		default:
			if text, is := mapping.StringOf(term); is && m.verbatimIn(text) {
				m.verdicts.set(other, passes)
			}
		}
		m.shared = m.shared[:0]
	})
	if err != nil || len(m.shared) == 0 {
		return err
	}
	above := append(bytes.Clone(m.shared[:len(m.shared)-1]), ' '+1)
	from, end, err := m.values.indexed.Between(ordinal, m.shared, above)
	for other := from; other < end && err == nil; other++ {
		m.verdicts.set(other, passes)
	}
	return err
}

func (m *valueMatcher) verdictOf(term []byte) verdict {
	if m.values.field.InRecord(term) || m.values.field.Kind == mapping.Dynamic && mapping.IsDate(term) && !m.noDates {
		return inRecord
	}
	text, is := mapping.StringOf(term)
	if m.values.field.Kind == mapping.Keyword {
		text, is = term, len(term) < mapping.MaxKeyword/2 // a long term is not the whole value
	}
	if !is {
		return fails
	}
	return m.verdictOn(text)
}
