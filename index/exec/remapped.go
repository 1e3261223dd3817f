package exec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// lookup is a mapping that records which fields a plan has used.
type lookup struct {
	mapping         *mapping.Mapping
	memory          *budget.Meter
	names, patterns []string
	expanded        map[string]bool // the paths that patterns other than * stand for
	objects         []string        // the paths that Below was asked for
	leftOut         error           // see Plan.LeftOut
	aliases         bool            // see Plan.NeedsAliases
}

func (l *lookup) leaveOut(why error) { l.leftOut = cmp.Or(l.leftOut, why) }

// LeftOut returns why a plan of NewPartPlan ignores values that the search may be meant for, or nil.
func (p *Plan) LeftOut() error { return p.program.asked.leftOut }

// Field returns the field that a search of a name reads.
func (l *lookup) Field(path string) (mapping.Field, bool) {
	if f, own := ownFields[path]; own {
		return f, true
	}
	l.names = append(l.names, path)
	return l.mapping.Resolve(path)
}

func (l *lookup) Expand(pattern string) []string {
	l.patterns = append(l.patterns, pattern)
	paths := l.expand(pattern)
	switch m := l.mapping; {
	case m.ListsAll() || pattern == everyField:
	case pattern != dsl.AllFields && len(paths) == 0: // no chunk is opened, so checkPatterns would not notice
		l.leaveOut(fmt.Errorf("the field pattern [%s] matches no indexed field, and not all fields are indexed; name the fields", pattern))
	case pattern == dsl.AllFields && !m.HasDefaultFields() && !m.Dynamic() && m.Config().Format != mapping.FormatNone:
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
func (p *Plan) Reads(earlier *mapping.Mapping) bool {
	asked := p.program.asked
	return p.mapping.DiffersInFields(earlier) &&
		!slices.ContainsFunc(asked.names, func(path string) bool {
			now, known := p.mapping.Resolve(path)
			then, knew := earlier.Resolve(path)
			ofOthers := path == mapping.FieldsField ||
				path == mapping.IgnoredField && !sameTypes(p.mapping.Config(), earlier.Config())
			return !mayBeUnindexed(now) && (ofOthers || known != knew || now != then)
		}) &&
		!slices.ContainsFunc(asked.patterns, func(pattern string) bool {
			unlisted := pattern != dsl.AllFields && p.mapping.Dynamic() && !earlier.ListsAll()
			return unlisted || !slices.Equal(p.mapping.Expand(pattern), earlier.Expand(pattern))
		})
}

func sameTypes(a, b mapping.Config) bool {
	return slices.Equal(a.Fields, b.Fields) && a.Declared == b.Declared
}

// DynamicFields returns the paths of the Dynamic fields that the search reads.
func (p *Plan) DynamicFields() (paths []string) {
	for _, name := range p.program.asked.names {
		if f, ok := p.mapping.Resolve(name); ok && f.Kind == mapping.Dynamic {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// UsesKey reports whether the search may read the key, or a field of it.
func (p *Plan) UsesKey() bool {
	ofKey := func(name string) bool {
		prefix, _, isPattern := strings.Cut(name, "*")
		return strings.HasPrefix(prefix, mapping.KeyField) || isPattern && name != dsl.AllFields && strings.HasPrefix(mapping.KeyField, prefix)
	}
	return slices.ContainsFunc(p.program.asked.names, ofKey) || slices.ContainsFunc(p.program.asked.patterns, ofKey)
}
