package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// node is a query compiled for the fields and values of one topic. Nodes are used to open cursors, to check records
// (decider), and to find the words to highlight. This file defines all node types except valueNode and hasPatternNode.
type node interface {
	matchedBy(x *recordReader) bool // whether the record that x has read matches
}

type (
	allNode  struct{}
	noneNode struct{}

	// droppedNode is a clause that has no terms after analysis. The enclosing clause ignores it.
	droppedNode struct{}

	// termNode is one term, scored by BM25 where its field has statistics.
	termNode struct {
		field mapping.Field
		term  string
	}

	// anyTermNode matches any of several terms, with score 1.
	anyTermNode struct {
		field mapping.Field
		terms []string
	}

	patternNode struct {
		field   mapping.Field
		pattern pattern.Pattern
	}

	rangeNode struct {
		field    mapping.Field
		interval mapping.Interval
	}

	// existsNode matches the documents that have any of the fields.
	existsNode struct{ fields []mapping.Field }

	// phraseNode matches terms at fixed distances in one value of field, which is a Text.
	phraseNode struct {
		field mapping.Field
		terms []phraseTerm
		last  pattern.Pattern // the pattern for one more term after them; may be nil
		at    int             // the position of that term
		slop  int             // see dsl.MatchPhrase. With a slop, field has no Positions, and the values are checked
		// isDate means that the phrase is a date. It matches no value that is a date too, because those compare as times.
		isDate bool
	}

	// fieldNode is a query on one field that a chunk may not have indexed (mapping.Coverage).
	fieldNode struct {
		field     mapping.Field
		node      node
		indexOnly bool // another clause reads the records of such a chunk
	}

	// textNode matches the documents with a value of a Dynamic field whose whole text matches.
	textNode struct {
		field   mapping.Field
		pattern pattern.Pattern
		equal   string // the only text that matches, if the pattern is a literal

		// Values that other nodes of the query cover.
		noStrings, noLong, noNumbers bool
	}

	boolNode struct {
		must, should, mustNot, filter []node
		atLeast                       int // of should
	}

	disMaxNode struct {
		nodes []node
		tie   float64
	}

	constantNode struct{ node node }

	boostNode struct {
		node  node
		boost float64
	}
)

// phraseTerm is a term and its position in the phrase.
type phraseTerm struct {
	term string
	at   int
}

// children returns the nodes inside n. With positive, it omits those of must_not.
func children(n node, positive bool) []node {
	switch n := n.(type) {
	case boolNode:
		all := append(append(append([]node(nil), n.must...), n.should...), n.filter...)
		if !positive {
			all = append(all, n.mustNot...)
		}
		return all
	case disMaxNode:
		return n.nodes
	case constantNode:
		return []node{n.node}
	case boostNode:
		return []node{n.node}
	case fieldNode:
		return []node{n.node}
	}
	return nil
}

// visit calls do for n and all nodes inside it.
func visit(n node, positive bool, do func(node)) {
	do(n)
	for _, child := range children(n, positive) {
		visit(child, positive, do)
	}
}

// needsRecords reports whether the index alone cannot decide n, because it has a phrase on a text field without positions.
func needsRecords(n node) bool {
	found := false
	visit(n, false, func(n node) {
		phrase, is := n.(phraseNode)
		_, hasValues := phrase.field.ValuesField() // the values decide it
		found = found || is && !hasValues && !phrase.field.Positions
	})
	return found
}

// hasOptions reports whether a match of n need not match all clauses that add to its score.
func hasOptions(n node) (found bool) {
	visit(n, true, func(n node) {
		switch n := n.(type) {
		case boolNode:
			found = found || len(n.should) > n.atLeast
		case disMaxNode:
			found = found || len(n.nodes) > 1
		}
	})
	return found
}

// takes reports whether a value matches, given its term and its text.
func (n textNode) takes(term []byte, text string) bool {
	_, isString := mapping.StringOf(term)
	return !(n.noStrings && isString) && !(n.noNumbers && mapping.IsNumber(term)) && n.pattern.Score(text) > 0
}

// anyTermOf matches the documents with any of the terms.
func anyTermOf(f mapping.Field, terms []string) node {
	slices.Sort(terms)
	terms = slices.Compact(terms)
	switch len(terms) {
	case 0:
		return noneNode{}
	case 1:
		return termNode{f, terms[0]}
	}
	return anyTermNode{f, terms}
}
