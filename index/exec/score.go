package exec

import (
	"cmp"
	"maps"
	"math"

	"github.com/chronik-stream/chronik/index/mapping"
)

const (
	k1 = 1.2
	b  = 0.75
)

// bm25 scores one term as Elasticsearch does, which keeps the factor k1+1 that Lucene dropped.
type bm25 struct {
	weight  float64               // idf and k1+1
	average float64               // the average length of the field in documents that have it; 0 if it has no lengths
	lengths [usualLengths]float64 // the length normalization for each usual length
	once    [usualLengths]float64 // the scores of a term that occurs once, by length
}

// usualLengths is the length, in terms, below which nearly all texts fall.
const usualLengths = 128

func (m *bm25) score(freq, length uint32) float64 {
	if m.average == 0 || length == 0 {
		return m.weight / (1 + k1)
	}
	tf := float64(freq)
	if length < usualLengths {
		return m.weight * tf / (tf + m.lengths[length])
	}
	return m.weight * tf / (tf + m.lengthened(length))
}

// most returns an upper bound for the scores. With a nil receiver, every document scores 1.
func (m *bm25) most() float64 {
	if m == nil {
		return 1
	}
	return m.weight
}

func (m *bm25) lengthened(length uint32) float64 { return k1 * (1 - b + b*float64(length)/m.average) }

// Statistics holds what scores depend on besides the record itself: how many records have a field, its length, and how
// many records have a term. The statistics of all chunks in a search are merged before the first chunk is searched, so
// that all of them score consistently.
type Statistics struct {
	fields map[string]mapping.FieldCount
	terms  map[fieldTerm]uint64 // records that have it
}

type fieldTerm struct{ field, term string }

// NewStatistics returns empty statistics.
func NewStatistics() *Statistics {
	return &Statistics{fields: map[string]mapping.FieldCount{}, terms: map[fieldTerm]uint64{}}
}

// Merge adds what other counted.
func (s *Statistics) Merge(other *Statistics) {
	for field, counted := range other.fields {
		sum := s.fields[field]
		s.fields[field] = mapping.FieldCount{Docs: sum.Docs + counted.Docs, Terms: sum.Terms + counted.Terms}
	}
	for term, docs := range other.terms {
		s.terms[term] += docs
	}
}

// Equal reports whether both have the same counts.
func (s *Statistics) Equal(other *Statistics) bool {
	return maps.Equal(s.fields, other.fields) && maps.Equal(s.terms, other.terms)
}

// weigh returns the scorer for a term.
func (s *Statistics) weigh(f mapping.Field, term string) *bm25 {
	name := f.IndexName()
	of := s.fields[name]
	have := min(int64(s.terms[fieldTerm{name, term}]), of.Docs)
	m := &bm25{weight: (1 + k1) * math.Log(1+(float64(of.Docs-have)+0.5)/(float64(have)+0.5))}
	if f.Kind == mapping.Text && of.Docs > 0 {
		m.average = max(1, float64(of.Terms)/float64(of.Docs))
		for i := range m.lengths {
			m.lengths[i] = m.lengthened(uint32(i))
		}
	}
	for i := range m.once {
		m.once[i] = m.score(1, uint32(i))
	}
	return m
}

// weighed reports whether terms of f score by their rarity. Numbers, dates and addresses do not.
func weighed(f mapping.Field) bool {
	return f.Kind == mapping.Text || f.Kind == mapping.Keyword || f.Kind == mapping.Boolean
}

// weighedTerms are the terms of n whose statistics its scores need.
func weighedTerms(n node) []termNode {
	var terms []termNode
	var collect func(n node)
	collect = func(n node) {
		switch n := n.(type) {
		case termNode:
			if weighed(n.field) {
				terms = append(terms, n)
			}
		case phraseNode:
			for _, t := range n.terms {
				terms = append(terms, termNode{n.field, t.term})
			}
		case constantNode: // scores 1 whatever is inside
		case boolNode:
			for _, inner := range n.must {
				collect(inner)
			}
			for _, inner := range n.should {
				collect(inner)
			}
		default:
			for _, inner := range children(n, true) {
				collect(inner)
			}
		}
	}
	collect(n)
	return terms
}

// statistics collects the statistics for the terms of n in a chunk.
func (o *opener) statistics(n node, fields map[string]mapping.FieldCount) (*Statistics, error) {
	s := NewStatistics()
	for _, t := range weighedTerms(n) {
		path := t.field.IndexName()
		s.fields[path] = fields[path]
		key := fieldTerm{path, t.term}
		if _, known := s.terms[key]; known {
			continue
		}
		docs, err := o.docsWith(t)
		if err := cmp.Or(err, o.ctx.Err()); err != nil {
			return nil, err
		}
		s.terms[key] = docs
	}
	return s, nil
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
