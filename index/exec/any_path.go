package exec

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// A phrase or a pattern without a field asks whether any value of a record passes a test. mapping.ValueField has only the
// words of those values, but the learned paths have most strings whole, so the index can usually decide without the
// record. It takes a pivot, which is a word that every passing value has:
//
//   - A document passes if a path has the pivot and a string that passes.
//   - It fails if no such string passes, and those paths have the pivot as often as ValueField has it. Then the pivot
//     is in no other value: not in a mapped field, a number or a record that is not JSON.
//
// A mapped keyword has no words, so it cannot have the pivot, but a document passes if one of its keywords does.
//
// Only the other documents need their records, and those with a string that neither the index nor a template can decide.

// anyPath decides a test for documents that are asked in ascending order.
type anyPath struct {
	o     *opener
	pivot node // a termNode or a patternNode on ValueField
	test  *textTest

	opened bool             // the fields below are set; a chunk without candidates does not pay for them
	lines  *templateMatcher // of the records that are not JSON
	isLine *column          // nil unless the topic parses its lines
	paths  []pivotPath
	words  []pivotWord
	partly bool // words lacks some, so no document is known to fail

	keywords []*valueMatcher // of the mapped keywords, the last one that passed first; nil until a document needs them
}

// pivotPath is a learned path that has the pivot in some documents.
type pivotPath struct {
	docs    cursor
	matcher *valueMatcher
}

// pivotWord is a word of the pivot in ValueField, and in each of the paths.
type pivotWord struct {
	term  string
	all   *termCursor
	paths []*termCursor
}

// newAnyPath returns nil if the index cannot help with a test on the values of f. Every value that passes matches all
// implied nodes.
func (o *opener) newAnyPath(f mapping.Field, implied []node, test textTest) (*anyPath, error) {
	if f.Path != mapping.ValueField || f.Analyzer != mapping.DefaultAnalyzer || !o.made.SharesIDs(f) || !o.tuning.anyPath {
		return nil, nil
	}
	pivot, err := o.pivotAmong(implied)
	if pivot == nil || err != nil {
		return nil, err
	}
	return &anyPath{o: o, pivot: pivot, test: &test}, nil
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

// decide returns passes, fails or inRecord. a may be nil.
func (a *anyPath) decide(doc uint64) (verdict, error) {
	if a == nil {
		return inRecord, nil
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
	undecided := a.partly || parsed
	for _, p := range a.paths {
		at, err := p.docs.seek(doc)
		v := fails
		if at == doc {
			v, err = p.matcher.decide(doc)
		}
		if err != nil || v == passes {
			return v, err
		}
		undecided = undecided || v == inRecord
	}
	for i := 0; i < len(a.words) && !undecided; i++ {
		elsewhere, err := a.words[i].isElsewhere(doc)
		if err != nil {
			return untested, err
		}
		undecided = elsewhere
	}
	if undecided {
		return a.decideByKeywords(doc)
	}
	return fails, nil
}

// decideByKeywords returns passes or inRecord.
func (a *anyPath) decideByKeywords(doc uint64) (verdict, error) {
	if a.keywords == nil {
		a.keywords = []*valueMatcher{}
		for _, f := range a.o.made.Fields() {
			if declared, is := f.Declared(); is {
				f = declared
			}
			if f.Kind != mapping.Keyword || f.IsLearnedString() || !inValue(f) || a.o.chunk.Fields[f.Path].Docs == 0 {
				continue
			}
			a.keywords = append(a.keywords, a.o.newValueMatcher(f, &textTest{plainPhrase: &plainPhrase{}, test: a.test.test}))
		}
	}
	for i, matcher := range a.keywords {
		if v, err := matcher.decide(doc); err != nil || v == passes {
			a.keywords[0], a.keywords[i] = matcher, a.keywords[0]
			return v, err
		}
	}
	return inRecord, nil
}

// inValue reports whether ValueField has the words of a field.
func inValue(f mapping.Field) bool {
	return !f.IsHeader() && !strings.HasPrefix(f.Path, mapping.KeyField)
}

// holds is like decide, but reads the record if it must. n is the node of the test.
func (a *anyPath) holds(doc uint64, records *decider, n node) (bool, error) {
	v, err := a.decide(doc)
	if err != nil || v != inRecord {
		return v == passes, err
	}
	return records.holds(doc, n)
}

// isElsewhere reports whether a document has the word outside the paths.
func (w *pivotWord) isElsewhere(doc uint64) (bool, error) {
	left, err := w.all.frequency(doc)
	for i := 0; i < len(w.paths) && left > 0 && err == nil; i++ {
		var times int
		times, err = w.paths[i].frequency(doc)
		left -= times
	}
	return left > 0, err
}

func (a *anyPath) open() error {
	o := a.o
	defer func(leaves int) { o.leaves = leaves }(o.leaves) // the search does not name these terms
	a.lines = o.newTemplateMatcher(mapping.Field{Path: mapping.ValueField}, a.test)
	if o.made.Config().Parse != "" {
		a.isLine = o.indexColumn(mapping.Line)
	}
	if err := a.openWords(); err != nil {
		return err
	}
	for _, learned := range o.made.Learned() {
		if !inValue(learned) {
			continue
		}
		if err := a.openPath(learned.WordField()); err != nil {
			return err
		}
	}
	return nil
}

// openWords opens the words of the pivot that ValueField has.
func (a *anyPath) openWords() error {
	var words []string
	switch n := a.pivot.(type) {
	case termNode:
		words = []string{n.term}
	case patternNode:
		var err error
		words, err = a.o.expand([]termSpan{{field: mapping.ValueField, Interval: pattern.Candidates(n.pattern), accept: pattern.Matcher(n.pattern)}})
		if err != nil && err != errTooMany {
			return err
		}
		if err != nil || len(words) > a.o.tuning.maxPivotLists {
			words, a.partly = nil, true
		}
	}
	for _, word := range words {
		all, err := a.o.storedTerm(fieldTerm{mapping.ValueField, word}, nil)
		if err != nil {
			return err
		}
		a.words = append(a.words, pivotWord{term: word, all: all})
	}
	return nil
}

// openPath adds a path if it has the pivot. words is its WordField.
func (a *anyPath) openPath(words mapping.Field) error {
	docs, err := a.pivotIn(words)
	if err != nil || isEmpty(docs) {
		return err
	}
	if len(a.paths) == a.o.tuning.maxPivotLists {
		a.partly = true
		return nil
	}
	f, _ := words.ValuesField()
	a.paths = append(a.paths, pivotPath{docs, a.o.newValueMatcher(f, a.test)})
	for i := range a.words {
		w := &a.words[i]
		t := fieldTerm{words.IndexName(), w.term}
		count, countErr := a.o.estimate(t)
		err = cmp.Or(err, countErr)
		if err == nil && count > 0 {
			var c *termCursor
			c, err = a.o.storedTerm(t, nil)
			w.paths = append(w.paths, c)
		}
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
