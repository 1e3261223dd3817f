package exec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// lookup is a mapping that records which fields a plan has used.
type lookup struct {
	mapping         *schema.Mapping
	memory          *budget.Meter
	names, patterns []string
	expanded        map[string]bool // the paths that patterns other than * stand for
	objects         []string        // the paths that Below was asked for
	eventTime       *schema.Field   // the substitute for @timestamp in one chunk; may be nil
	leftOut         error           // see Plan.LeftOut
}

func (l *lookup) leaveOut(why error) { l.leftOut = cmp.Or(l.leftOut, why) }

// LeftOut returns why a plan of NewPartPlan ignores values that the search may be meant for, or nil.
func (p *Plan) LeftOut() error { return p.program.asked.leftOut }

// Field returns the field that a search of a name reads.
func (l *lookup) Field(path string) (schema.Field, bool) {
	if f, own := ownFields[path]; own {
		return f, true
	}
	l.names = append(l.names, path)
	f, ok := l.mapping.Resolve(path)
	if f.IsEventTime() && l.eventTime != nil {
		return *l.eventTime, true
	}
	return f, ok
}

func (l *lookup) Expand(pattern string) []string {
	l.patterns = append(l.patterns, pattern)
	paths := l.expand(pattern)
	switch m := l.mapping; {
	case m.ListsAll() || pattern == everyField:
	case pattern != dsl.AllFields && len(paths) == 0: // no chunk is opened, so checkPatterns would not notice
		l.leaveOut(fmt.Errorf("the field pattern [%s] matches no indexed field, and not all fields are indexed; name the fields", pattern))
	case pattern == dsl.AllFields && !m.HasDefaultFields() && !m.Dynamic() && m.Config().Format != schema.FormatNone:
		l.leaveOut(errors.New("a term without a field searches only the fields in search.fields; name a field, or add _value:text there"))
	}
	if l.expanded == nil {
		l.expanded = map[string]bool{}
	}
	for _, path := range paths {
		l.expanded[path] = l.expanded[path] || pattern != dsl.AllFields
	}
	return paths
}

// Below returns the paths of the known fields below an object.
func (l *lookup) Below(path string) []string {
	l.objects = append(l.objects, path)
	return l.expand(path + ".*")
}

func (l *lookup) expand(pattern string) []string {
	paths := l.mapping.Expand(pattern)
	if l.memory.Add(nodeCost*int64(len(paths))) != nil { // each becomes a clause
		return nil
	}
	return paths
}

// Reads reports whether a chunk that was built with an earlier mapping gives the same result as one with the plan's
// mapping. That holds if the fields of this search are unchanged, or can be read from the records.
func (p *Plan) Reads(earlier *schema.Mapping) bool {
	asked := p.program.asked
	if earlier.Earlier() && p.program.newer() || earlier.Foreign() && p.program.needsCompounds() {
		return false
	}
	return p.mapping.DiffersInFields(earlier) &&
		!slices.ContainsFunc(asked.names, func(path string) bool {
			now, known := p.mapping.Resolve(path)
			then, knew := earlier.Resolve(path)
			ofOthers := path == schema.FieldsField ||
				path == schema.IgnoredField && !sameTypes(p.mapping.Config(), earlier.Config())
			return !mayBeUnindexed(now) && (ofOthers || known != knew || now != then)
		}) &&
		!slices.ContainsFunc(asked.patterns, func(pattern string) bool {
			unlisted := pattern != dsl.AllFields && p.mapping.Dynamic() && !earlier.ListsAll()
			return unlisted || !slices.Equal(p.mapping.Expand(pattern), earlier.Expand(pattern))
		})
}

func sameTypes(a, b schema.Config) bool {
	return slices.Equal(a.Fields, b.Fields) && a.Declared == b.Declared
}

// DynamicFields returns the paths of the Dynamic fields that the search reads.
func (p *Plan) DynamicFields() (paths []string) {
	for _, name := range p.program.asked.names {
		if f, ok := p.mapping.Resolve(name); ok && f.Kind == schema.Dynamic {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// UsesKey reports whether the search may read the key, or a field of it.
func (p *Plan) UsesKey() bool {
	ofKey := func(name string) bool {
		prefix, _, isPattern := strings.Cut(name, "*")
		return strings.HasPrefix(prefix, schema.KeyField) || isPattern && name != dsl.AllFields && strings.HasPrefix(schema.KeyField, prefix)
	}
	return slices.ContainsFunc(p.program.asked.names, ofKey) || slices.ContainsFunc(p.program.asked.patterns, ofKey)
}

// anyNode reports whether test is true for a node of the queries and filters of g.
func (g *program) anyNode(test func(node) bool) (found bool) {
	roots := append(filtersOf(g.aggs), g.query)
	if g.post != nil {
		roots = append(roots, g.post)
	}
	for _, root := range roots {
		visit(root, false, func(n node) { found = found || test(n) })
	}
	return found
}

// newer reports whether the search needs something that chunks of release 0.1 lack: the counts of repeated numbers, or
// the words of some scripts.
func (g *program) newer() bool {
	notASCII := func(term string) bool {
		return strings.ContainsFunc(term, func(r rune) bool { return r >= utf8.RuneSelf })
	}
	return counts(g.aggs) || g.anyNode(func(n node) bool { return slices.ContainsFunc(spelledTerms(n), notASCII) })
}

// needsCompounds reports whether the search may be for a compound in a mapped text. Earlier releases indexed none.
func (g *program) needsCompounds() bool {
	return g.anyNode(func(n node) bool {
		fields := nodeFields(n)
		if len(fields) != 1 || fields[0].Kind != schema.Text || fields[0].Analyzer != schema.DefaultAnalyzer {
			return false
		}
		if _, isDynamic := fields[0].ValuesField(); isDynamic {
			return false
		}
		isCompound := func(term string) bool { return len(fields[0].Analyze([]byte(term))) > 1 }
		switch n := n.(type) {
		case termNode:
			return isCompound(n.term)
		case anyTermNode:
			return slices.ContainsFunc(n.terms, isCompound)
		case patternNode:
			prefix, is := n.pattern.(prefixPattern)
			return !matchesInOneWord(n.pattern) && (!is || isCompound(string(prefix)+"0") && isCompound(string(prefix)+"a"))
		}
		return false
	})
}

// counts reports whether an aggregation counts values rather than documents.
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

// spelledTerms returns the terms of a leaf on a text field.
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
