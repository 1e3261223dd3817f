package exec

import (
	"errors"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/index/segment"
)

// onField opens n from the index if the chunk has its field, and else by reading records.
func (o *opener) onField(n fieldNode, scores bool, how certainty) (cursor, error) {
	candidates, indexed, err := o.unindexed(n.field)
	switch {
	case err != nil:
		return nil, err
	case indexed:
		return o.open(n.node, scores, how)
	case n.indexOnly || isEmpty(candidates) || o.chunk.Record == nil:
		return emptyCursor{}, nil
	}
	if value, has := o.made.Field(mapping.ValueField); has && value.Analyzer == mapping.DefaultAnalyzer {
		if words := wordsImplied(n.node, value); words != nil {
			narrow, err := o.open(words, false, maybe)
			if err != nil {
				return nil, err
			}
			candidates = newAllOf([]cursor{candidates}, []cursor{narrow})
		}
	}
	records := o.newDecider(n.node)
	return scored{newChecked(candidates, func(doc uint64) (bool, error) { return records.holds(doc, n.node) }), 1}, nil
}

// unindexed returns the documents whose records can have values of f that the index lacks.
func (o *opener) unindexed(f mapping.Field) (docs cursor, indexed bool, err error) {
	if _, declared := f.Declared(); declared && f.Kind == mapping.Text {
		docs, err = o.withoutWords(f)
		return docs, false, err
	}
	switch o.made.Coverage(f) {
	case mapping.Overflowed:
		docs, err = o.overflowed()
	case mapping.Unindexed:
		docs, err = o.every()
	default:
		return nil, true, nil
	}
	return docs, false, err
}

// overflowed opens the documents with a field that the chunk has not learned.
func (o *opener) overflowed() (cursor, error) {
	return o.term(termNode{mapping.Field{Path: mapping.OverflowField}, mapping.OverflowTerm}, false)
}

// checkPatterns fails if a field pattern of the search may match fields that the chunk cannot list.
func (o *opener) checkPatterns(patterns []string) error {
	at := slices.IndexFunc(patterns, func(p string) bool { return p != dsl.AllFields || !o.mapping.HasDefaultFields() })
	if at < 0 || !o.made.Dynamic() {
		return nil
	}
	docs, err := o.overflowed()
	if err != nil || isEmpty(docs) {
		return err
	}
	return dsl.Errorf(dsl.IllegalArgument, "the field pattern [%s] cannot be expanded, because topic [%s] has fields that "+
		"are not indexed; name the fields, or raise [search.max.fields]", patterns[at], o.chunk.Topic)
}

// wordsImplied returns a query on ValueField that matches every record that n matches, or nil if there is none.
// ValueField has the words of all strings and numbers.
func wordsImplied(n node, value mapping.Field) node {
	switch n := n.(type) {
	case termNode:
		return termImplies(n.field, n.term, value)
	case anyTermNode:
		var each []node
		for _, term := range n.terms {
			each = append(each, termImplies(n.field, term, value))
		}
		return anyImplied(each)
	case phraseNode:
		var all []node
		for _, t := range n.terms {
			all = append(all, termNode{value, t.term})
		}
		return allImplied(all)
	case textNode:
		return allWords(n.equal, value)
	case disMaxNode:
		var each []node
		for _, inner := range n.nodes {
			each = append(each, wordsImplied(inner, value))
		}
		return anyImplied(each)
	case boolNode:
		var all []node
		for _, inner := range n.must {
			all = append(all, wordsImplied(inner, value))
		}
		if n.atLeast > 0 {
			all = append(all, wordsImplied(disMaxNode{nodes: n.should}, value))
		}
		return allImplied(all)
	case constantNode:
		return wordsImplied(n.node, value)
	}
	return nil
}

func termImplies(f mapping.Field, term string, value mapping.Field) node {
	if _, isWord := f.ValuesField(); isWord || (f.Kind == mapping.Text && term != "true" && term != "false") {
		return allWords(term, value)
	}
	text, ok := mapping.Spelling([]byte(term))
	if f.Kind != mapping.Dynamic || !ok || text == "true" || text == "false" || len(text) > mapping.MaxKeyword {
		return nil
	}
	return allWords(text, value)
}

// allWords matches the documents with all words of text in f. It returns nil if text has no words.
func allWords(text string, f mapping.Field) node {
	var all []node
	for _, token := range f.Analyze([]byte(text)) {
		all = append(all, termNode{f, string(token.Term)})
		if len(all) == maxImplied {
			break
		}
	}
	return allImplied(all)
}

// maxImplied is how many words of a text narrow down the records to read. More would rarely leave fewer.
const maxImplied = 16

func allImplied(nodes []node) node {
	nodes = slices.DeleteFunc(nodes, func(n node) bool { return n == nil })
	if len(nodes) == 0 {
		return nil
	}
	return boolNode{filter: nodes}
}

func anyImplied(nodes []node) node {
	if len(nodes) > maxImplied*maxImplied || slices.ContainsFunc(nodes, func(n node) bool { return n == nil }) {
		return nil
	}
	return boolNode{should: nodes, atLeast: 1}
}

// text opens the documents with a value whose text matches. It reads the records of values whose terms lack their text.
func (o *opener) text(n textNode) (cursor, error) {
	if n.equal != "" { // an anyTermNode has the value if the index keeps it
		asString, _, _ := mapping.Field{Kind: mapping.Dynamic}.Term(n.equal)
		terms := []string{asString}
		if scalar, ok := mapping.ScalarTerm(n.equal); ok {
			terms = append(terms, scalar)
		}
		terms = slices.DeleteFunc(terms, func(term string) bool { return !n.field.InRecord([]byte(term)) })
		inRecords, err := o.textInRecords(n, anyTermOf(n.field, terms))
		return scored{inRecords, 1}, err
	}
	ranges, dates := mapping.TextRanges(n.pattern.Start())
	unspelled := []node{rangeNode{n.field, dates}}
	var cursors []cursor
	for _, r := range ranges {
		if n.noStrings && mapping.IsStrings(r) {
			continue
		}
		if n.field.OnlyStrings() && !mapping.IsStrings(r) {
			unspelled = append(unspelled, rangeNode{n.field, r})
			continue
		}
		var contained segment.Contained
		if mapping.IsStrings(r) { // the terms of numbers are not their text
			contained = pattern.Contained(n.pattern)
		}
		c, err := o.termsIn(n.field, r, func(term []byte) bool {
			if text, is := mapping.StringOf(term); is {
				return n.takes(term, pattern.Borrowed(text))
			}
			text, ok := mapping.Spelling(term)
			return ok && n.takes(term, text)
		}, contained)
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, c)
	}
	inRecords, err := o.textInRecords(n, anyOf(unspelled...))
	if err != nil {
		return nil, err
	}
	return scored{o.newSomeOf(append(cursors, inRecords), 1), 1}, nil
}

// textInRecords checks the documents that unspelled matches, and those with a string that the column lacks.
func (o *opener) textInRecords(n textNode, unspelled node) (cursor, error) {
	if o.chunk.Record == nil {
		return emptyCursor{}, nil
	}
	short, err := o.open(unspelled, false, maybe)
	if err != nil {
		return nil, err
	}
	var long cursor = emptyCursor{}
	if !n.noStrings && !n.noLong {
		long, err = o.longCandidates(n)
		if err != nil {
			return nil, err
		}
	}
	candidates := o.newSomeOf([]cursor{short, long}, 1)
	if isEmpty(candidates) {
		return candidates, nil
	}
	var term []byte
	test := &textTest{passes: func(text []byte) bool {
		term = n.field.AppendStringTerm(term[:0], text)
		return n.matches(recordValue{text: pattern.Borrowed(text), term: pattern.Borrowed(term)})
	}}
	if !n.noStrings && n.equal == "" {
		test.ofExample = patternTest(n.pattern).ofExample
	}
	matcher, records := o.newTextMatcher(n.field.WordField(), test), o.newDecider(n)
	return newChecked(candidates, func(doc uint64) (bool, error) {
		if v, err := matcher.decide(doc); err != nil || v != undecided {
			return v == passes, err
		}
		return records.holds(doc, n)
	}), nil
}

// longCandidates opens the documents with a string that the index lacks, and that has the words of all matches.
func (o *opener) longCandidates(n textNode) (cursor, error) {
	f, whole := n.field.WordField(), n.equal
	if start := n.pattern.Start(); whole == "" {
		whole = start[:max(0, strings.LastIndexAny(start, " /-=\"[("))] // the rest may be a part of a word
	}
	words := allWords(whole, f)
	long, err := o.narrowed(termNode{n.field, mapping.LongValue}, words)
	if err != nil {
		return nil, err
	}
	if n.equal == "" {
		words = wordsOfPattern(f, n.pattern)
	}
	plain, err := o.narrowed(termNode{n.field, mapping.PlainValue}, words)
	if err != nil {
		return nil, err
	}
	return o.newSomeOf([]cursor{long, plain}, 1), nil
}

// narrowed opens the documents of a term, without those that words does not match. words may be nil.
func (o *opener) narrowed(n termNode, words node) (cursor, error) {
	all, err := o.term(n, false)
	if err != nil || isEmpty(all) || words == nil {
		return all, err
	}
	narrow, err := o.open(words, false, maybe)
	if _, tooMany := errors.AsType[*dsl.Error](err); tooMany {
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	return newAllOf([]cursor{all}, []cursor{narrow}), nil
}

// phraseInValues opens the candidates that have a phrase in a value of f, which is Dynamic.
func (o *opener) phraseInValues(candidates cursor, n phraseNode, f mapping.Field) (cursor, error) {
	if isEmpty(candidates) {
		return emptyCursor{}, nil
	}
	matcher, records := o.newTextMatcher(f, phraseTest(n)), o.newDecider(n)
	c := &checked{cursor: candidates, accept: func(doc uint64) (bool, error) {
		v, err := matcher.decide(doc)
		if err != nil || v != undecided || o.chunk.Record == nil {
			return v != fails, err
		}
		found := false
		there, err := records.read(doc)
		if there && err == nil {
			records.record.extractor.Each(n.field, func(text, _ string) { found = found || matcher.passes([]byte(text)) })
		}
		return found, err
	}}
	c.takesAny = o.tuning.rarestWord && o.chunk.Record != nil && n.last == nil
	return c, nil
}
