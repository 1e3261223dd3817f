package exec

import (
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// A line of text has no fields, but a query may seem to name one: status:500 may be a part of the line, and a hit shows the line
// as the field value. Both depend only on the record itself and on the topic's configs.

// named compiles NAME:VALUE. A name that the topic's configs map is always a field.
func (c *compiler) named(q dsl.Named) (node, error) {
	n, err := c.node(q.Query)
	if _, has := c.mapping.mapping.Field(mapping.OwnPrefix + q.Name); has && q.Name != mapping.IDField && err == nil {
		inValue, err := c.node(dsl.RenameField(q.Query, q.Name, mapping.OwnPrefix+q.Name))
		return anyOf(n, inValue), err
	}
	_, own := ownFields[q.Name]
	f, known := c.mapping.mapping.Resolve(q.Name)
	if err != nil || own || strings.HasSuffix(q.Name, patternSuffix) || known && f.Kind != mapping.Dynamic || len(q.Pattern) > pattern.MaxBytes {
		return n, err
	}
	if _, seen := c.mapping.mapping.Field(q.Name); mutant.On(mutant.TextOnlyWithoutField) && seen {
		return n, nil
	}
	run, err := pattern.NewRun(q.Pattern, false)
	if err != nil {
		return nil, err
	}
	if _, dropped := n.(droppedNode); dropped {
		return n, nil
	}
	has, err := c.node(dsl.ExpandFields(dsl.Exists{Field: q.Name}, c.mapping.Expand))
	nodes := []node{n}
	for _, path := range c.mapping.mapping.Expand(dsl.AllFields) {
		// With another analyzer, the index could not narrow down the records to read.
		if f, _ := c.mapping.mapping.Resolve(path); f.Kind == mapping.Text && f.Analyzer == mapping.DefaultAnalyzer {
			text := containing(f, run)
			text.candidates = boolNode{filter: []node{text.candidates}, mustNot: []node{has}} // so that no other record is read
			nodes = append(nodes, boolNode{must: []node{text}, mustNot: []node{has}})
		}
	}
	return anyOf(nodes...), err
}

// containing matches the documents with a value of a Text that has a run.
func containing(f mapping.Field, run pattern.Run) valueNode {
	n := valueNode{field: f, pattern: run, candidates: allNode{}}
	switch {
	case f.Analyzer != mapping.DefaultAnalyzer:
	case slices.Contains(run.Runes, pattern.AnyText) || slices.Contains(run.Runes, pattern.AnyRune):
		n.candidates = wordsOfWildcard(f, run.Runes)
	default:
		if words := allWords(string(run.Runes), f); words != nil {
			n.candidates = words
		}
	}
	return n
}

// shownValue is the field of _source that has a record that is not a JSON object.
const shownValue = "value"

var isLine = termNode{mapping.Line, mapping.LineTerm}

// valueOrLine compiles a query on shownValue, which is f in a JSON object if known is true.
func (c *compiler) valueOrLine(q dsl.Leaf, f mapping.Field, known bool) (n node, err error) {
	if known {
		n, err = c.known(q, f)
	}
	text, hasText := c.mapping.mapping.Resolve(mapping.ValueField)
	if err != nil || !hasText || mutant.On(mutant.LineHasNoField) {
		return anyOf(n), err
	}
	words, err := c.on(text, q)
	if err != nil {
		return nil, err
	}
	whole, err := c.wholeValue(text, q, words)
	inLine := anyOf(words, whole)
	if _, dropped := inLine.(droppedNode); !dropped {
		inLine = boolNode{must: []node{inLine}, filter: []node{isLine}}
	}
	if r, is := q.(dsl.Range); is && hasNumericBounds(r) { // a line is not a number
		inLine = nil
	}
	return anyOf(n, inLine), err
}

func hasNumericBounds(q dsl.Range) bool {
	_, _, numeric := mapping.NumberRanges(rangeBound(mapping.Field{}, q.GT, q.GTE, false), rangeBound(mapping.Field{}, q.LT, q.LTE, false))
	return numeric
}
