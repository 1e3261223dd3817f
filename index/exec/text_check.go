package exec

import (
	"bytes"
	"slices"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/index/segment"
)

// Postings select the candidates for a phrase or a pattern, and one function then tests their texts. Those come from a column, from
// templates and variables, or else from the record. A textMatcher remembers the result for each value and template.

// textTest is a test on the strings of a record.
type textTest struct {
	passes func(text []byte) bool
	// ofExample returns what holds for all texts with a template, or with that part, given one of them. It may be nil.
	ofExample func(text []byte) verdict
	noDates   bool // a date fails, so its text is not needed
}

// phraseTest returns the test for a phrase under the default analyzer.
func phraseTest(n phraseNode) *textTest {
	plain := newPlainPhrase(n)
	occurs := func(text []byte) bool {
		has, known := plain.occursIn(text)
		return has || !known && n.occursIn(text)
	}
	if n.isDate {
		return &textTest{noDates: true, passes: func(text []byte) bool {
			_, isDate := mapping.ParseTime(pattern.Borrowed(text))
			return !isDate && occurs(text)
		}}
	}
	has := func(wanted func(word string) bool) bool {
		return slices.ContainsFunc(n.terms, func(t phraseTerm) bool { return wanted(t.term) })
	}
	fitsExample := slices.ContainsFunc(mapping.ExampleWords, func(example string) bool {
		return has(func(word string) bool { return word == example }) || n.last != nil && n.last.Score(example) > 0
	})
	needsVariables := n.last != nil || has(func(word string) bool { return segment.IsVariable([]byte(word)) })
	return &textTest{passes: occurs, ofExample: func(text []byte) verdict {
		switch {
		case !fitsExample && occurs(text):
			return passes
		case needsVariables:
			return undecided
		}
		return fails
	}}
}

// patternTest returns the test for a pattern on whole values. A run that lies between two spaces without a variable passes.
func patternTest(p pattern.Pattern) *textTest {
	t := &textTest{passes: pattern.Matcher(p)}
	if run, is := p.(pattern.Run); is {
		t.ofExample = func(text []byte) verdict {
			for piece := range bytes.SplitSeq(text, []byte(" ")) {
				if !mapping.HasDigit(piece) && run.OccursIn(pattern.Borrowed(piece)) {
					return passes
				}
			}
			return undecided
		}
	}
	return t
}

// verdict is what is known about the result of a test.
type verdict uint8

const (
	untested verdict = iota
	passes
	fails
	undecided // more of the text is needed, or the record
)

func (t *textTest) verdictOn(text []byte) verdict {
	if t.passes(text) {
		return passes
	}
	return fails
}
