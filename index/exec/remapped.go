package exec

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/budget"
)

// lookup is a mapping that remembers what a plan asked it.
type lookup struct {
	mapping         *schema.Mapping
	memory          *budget.Meter
	names, patterns []string
}

func (l *lookup) Field(path string) (schema.Field, bool) {
	if f, own := ownFields[path]; own {
		return f, true
	}
	l.names = append(l.names, path)
	return l.mapping.Field(path)
}

func (l *lookup) Expand(pattern string) []string {
	l.patterns = append(l.patterns, pattern)
	paths := l.mapping.Expand(pattern)
	if l.memory.Add(nodeCost*int64(len(paths))) != nil { // each becomes a clause
		return nil
	}
	return paths
}

// Reads says whether a chunk whose documents were made by an earlier mapping of the topic answers the search as one made by
// the plan's would: the config has changed, but not for any field that matters here.
func (p *Plan) Reads(earlier *schema.Mapping) bool {
	asked := p.program.asked
	if earlier.Earlier() && p.program.newer() {
		return false
	}
	return p.mapping.DiffersInFields(earlier) &&
		!slices.ContainsFunc(asked.names, func(path string) bool {
			now, known := p.mapping.Field(path)
			then, knew := earlier.Field(path)
			unnamed := !known && p.mapping.Dynamic() && !earlier.Dynamic() // the records may have it
			return path == schema.FieldsField || known != knew || now != then || unnamed
		}) &&
		!slices.ContainsFunc(asked.patterns, func(pattern string) bool {
			return !slices.Equal(p.mapping.Expand(pattern), earlier.Expand(pattern))
		})
}

// newer says that chunks of the release before lack something that the search asks for: how often equal numbers are there, and
// words of some scripts.
func (g *program) newer() bool {
	found := counts(g.aggs)
	look := func(n node) {
		visit(n, false, func(n node) {
			for _, term := range spelledTerms(n) {
				found = found || strings.ContainsFunc(term, func(r rune) bool { return r >= utf8.RuneSelf })
			}
		})
	}
	look(g.query)
	if g.post != nil {
		look(g.post)
	}
	for _, filter := range filtersOf(g.aggs) {
		look(filter)
	}
	return found
}

// counts says that an aggregation counts values, and not documents.
func counts(aggs []aggPlan) bool {
	return slices.ContainsFunc(aggs, func(p aggPlan) bool {
		switch a := p.agg.(type) {
		case dsl.MetricAgg:
			return a.Op != dsl.Min && a.Op != dsl.Max
		case dsl.PercentilesAgg:
			return true
		}
		return counts(p.subs)
	})
}

// spelledTerms are the terms of a leaf on a text.
func spelledTerms(n node) (terms []string) {
	switch n := n.(type) {
	case termNode:
		if n.field.Kind == schema.Text {
			terms = []string{n.term}
		}
	case phraseNode:
		for _, t := range n.terms {
			terms = append(terms, t.term)
		}
	}
	return terms
}
