package exec

import (
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/index/segment"
)

// A phrase or a pattern without a field asks whether any value of a record passes a test. mapping.ValueField gets its words from
// many fields, whose texts the index mostly has. So the search takes a pivot, which is a word that every passing value has, and
// tests the fields that have it in a document. It needs the record only if the index lacks one of those texts.

// anyPath decides a test for documents that are asked in ascending order.
type anyPath struct {
	o     *opener
	pivot node // a termNode or a patternNode on ValueField
	test  *textTest

	opened bool         // the fields below are set; a chunk without candidates does not pay for them
	lines  *textMatcher // of the records that are not JSON
	isLine *column      // nil unless the topic parses its lines
	paths  []pivotPath
	partly bool // paths lacks some, so no document is known to fail

	keywords []*textMatcher // of the mapped keywords, the last one that passed first; nil until a document needs them
}

// pivotPath is a field that has the pivot in some documents.
type pivotPath struct {
	docs    cursor
	matcher *textMatcher
}

// newAnyPath returns nil if the index cannot help with a test on the values of f. Every value that passes matches all
// implied nodes.
func (o *opener) newAnyPath(f mapping.Field, implied []node, test *textTest) (*anyPath, error) {
	if f.Path != mapping.ValueField || f.Analyzer != mapping.DefaultAnalyzer || !o.made.SharesIDs(f) || !o.tuning.anyPath {
		return nil, nil
	}
	pivot, err := o.pivotAmong(implied)
	if pivot == nil || err != nil {
		return nil, err
	}
	return &anyPath{o: o, pivot: pivot, test: test}, nil
}

// pivotAmong returns the rarest word, and else a pattern, or nil. A word with a digit comes after the others, because it
// may also be a number, or a part of a date.
func (o *opener) pivotAmong(nodes []node) (best node, err error) {
	const digitCost = 1 << 40
	least := uint64(end)
	for _, n := range nodes {
		cost := uint64(end)
		switch n := n.(type) {
		case patternNode:
			cost = 3 * digitCost
		case termNode:
			cost, err = o.estimate(fieldTerm{n.field.IndexName(), n.term})
			if mapping.IsID([]byte(n.term)) { // the count lacks the strings that are this id
				cost = 2 * digitCost
			} else if strings.ContainsAny(n.term, "0123456789") {
				cost += digitCost
			}
		}
		if err != nil {
			return nil, err
		}
		if cost < least {
			best, least = n, cost
		}
	}
	return best, nil
}

// decide returns passes, fails or undecided. a may be nil.
func (a *anyPath) decide(doc uint64) (verdict, error) {
	if a == nil {
		return undecided, nil
	}
	if !a.opened {
		a.opened = true
		if err := a.open(); err != nil {
			return untested, err
		}
	}
	// The parsed fields of a line may have what it lacks, such as its text without escapes. And its variables may be only in them.
	parsed := false
	if a.isLine != nil {
		ordinal, _ := a.isLine.indexed.Ordinal(doc)
		parsed = ordinal > 0
	}
	if v, err := a.lines.decide(doc); err != nil || v == passes || v == fails && !parsed {
		return v, err
	}
	needsMore := a.partly || parsed
	for _, p := range a.paths {
		at, err := p.docs.seek(doc)
		v := fails
		if at == doc {
			v, err = p.matcher.decide(doc)
		}
		if err != nil || v == passes {
			return v, err
		}
		needsMore = needsMore || v == undecided
	}
	if needsMore {
		return a.decideByKeywords(doc)
	}
	return fails, nil
}

// decideByKeywords returns passes or undecided.
func (a *anyPath) decideByKeywords(doc uint64) (verdict, error) {
	if a.keywords == nil {
		a.keywords = []*textMatcher{}
		for _, f := range a.o.made.Fields() {
			if declared, is := f.Declared(); is {
				f = declared
			}
			if f.Kind != mapping.Keyword || f.IsLearnedString() || !inValue(f) || a.o.chunk.Fields[f.Path].Docs == 0 {
				continue
			}
			a.keywords = append(a.keywords, a.o.newTextMatcher(f, a.test))
		}
	}
	for i, matcher := range a.keywords {
		if v, err := matcher.decide(doc); err != nil || v == passes {
			a.keywords[0], a.keywords[i] = matcher, a.keywords[0]
			return v, err
		}
	}
	return undecided, nil
}

// inValue reports whether ValueField has the words of a field.
func inValue(f mapping.Field) bool {
	return !f.IsHeader() && !strings.HasPrefix(f.Path, mapping.KeyField)
}

// holds is like decide, but reads the record if it must. n is the node of the test.
func (a *anyPath) holds(doc uint64, records *decider, n node) (bool, error) {
	v, err := a.decide(doc)
	if err != nil || v != undecided {
		return v == passes, err
	}
	return records.holds(doc, n)
}

func (a *anyPath) open() error {
	o := a.o
	defer func(leaves int) { o.leaves = leaves }(o.leaves) // the search does not name these terms
	a.lines = o.newTextMatcher(lineText, a.test)
	if o.made.Config().Parse != "" {
		a.isLine = o.indexColumn(mapping.Line)
	}
	others := append(o.snapshot.SharedTexts(), segment.OwnValueField)
	for _, learned := range o.made.Learned() {
		if !inValue(learned) {
			continue
		}
		words := learned.WordField()
		values, _ := words.ValuesField()
		if at, has := slices.BinarySearch(others[:len(others)-1], words.IndexName()); has {
			others = slices.Delete(others, at, at+1)
		}
		if err := a.openPath(words, values); err != nil {
			return err
		}
	}
	for _, name := range others {
		words := mapping.Field{Path: name, Kind: mapping.Text}
		if err := a.openPath(words, words); err != nil {
			return err
		}
	}
	return nil
}

// openPath adds a field if its words have the pivot.
func (a *anyPath) openPath(words, f mapping.Field) error {
	docs, err := a.pivotIn(words)
	switch {
	case err != nil || isEmpty(docs):
	case len(a.paths) == a.o.tuning.maxPivotLists:
		a.partly = true
	default:
		a.paths = append(a.paths, pivotPath{docs, a.o.newTextMatcher(f, a.test)})
	}
	return err
}

// pivotIn opens the documents with the pivot among the words of a path.
func (a *anyPath) pivotIn(words mapping.Field) (cursor, error) {
	if n, is := a.pivot.(patternNode); is {
		return a.o.termsIn(words, pattern.Candidates(n.pattern), pattern.Matcher(n.pattern), pattern.Contained(n.pattern))
	}
	term := a.pivot.(termNode).term
	if count, err := a.o.estimate(fieldTerm{words.IndexName(), term}); err != nil || count == 0 && !a.o.isSharedID(words, term) {
		return emptyCursor{}, err // an open list takes memory, and there may be hundreds of paths
	}
	return a.o.term(termNode{words, term}, false)
}

// required lists the leaves of n that every match of n matches.
func required(n node) []node {
	b, is := n.(boolNode)
	if !is {
		return []node{n}
	}
	var leaves []node
	for _, inner := range slices.Concat(b.must, b.filter) {
		leaves = append(leaves, required(inner)...)
	}
	return leaves
}
