package exec

import (
	"bytes"
	"slices"

	"github.com/blevesearch/bleve/v2/analysis"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// The index has most messages only as a template and variables. A test that does not depend on the variables is decided once for
// each template. Otherwise only the record can decide.

// textTest is a test on the strings of a record.
type textTest struct {
	*plainPhrase // a faster form of test, unless it is the zero value
	test         func(text []byte) bool
	onTemplate   func(text []byte) verdict // for a template with variables
	noDates      bool                      // a date fails; otherwise only its record has its text
}

// phraseTest returns the test for a phrase under the default analyzer.
func phraseTest(n phraseNode) textTest {
	t := textTest{plainPhrase: newPlainPhrase(n), test: n.occursIn}
	switch {
	case slices.ContainsFunc(n.terms, func(t phraseTerm) bool { return mapping.HasDigit([]byte(t.term)) }):
		t.onTemplate = func([]byte) verdict { return inRecord }
	case n.last == nil: // no placeholder is one of its words
		t.onTemplate = t.verdictOn
	default: // its last word is a prefix, which a variable may have
		t.onTemplate = func(text []byte) verdict {
			if n.occurs(slices.DeleteFunc(n.field.AnalyzeValue(text), func(t *analysis.Token) bool { return mapping.HasDigit(t.Term) })) {
				return passes
			}
			return inRecord
		}
	}
	return t
}

// patternTest returns the test for a pattern on whole values. A run that lies between two spaces without a variable passes.
func patternTest(p pattern.Pattern) textTest {
	onTemplate := func(text []byte) verdict {
		run, isRun := p.(pattern.Run)
		for piece := range bytes.SplitSeq(text, []byte(" ")) {
			if isRun && !mapping.HasDigit(piece) && run.OccursIn(pattern.Borrowed(piece)) {
				return passes
			}
		}
		return inRecord
	}
	return textTest{plainPhrase: &plainPhrase{}, test: pattern.Matcher(p), onTemplate: onTemplate}
}

func (t *textTest) verdictOn(text []byte) verdict {
	if has, known := t.occursIn(text); has || !known && t.test(text) {
		return passes
	}
	return fails
}

// passes applies the test to a string of a record.
func (t *textTest) passes(text string) bool {
	if t.noDates {
		if _, isDate := mapping.ParseTime(text); isDate {
			return false
		}
	}
	return t.verdictOn([]byte(text)) == passes
}

// templateMatcher tests the templates of a field, each once.
type templateMatcher struct {
	*textTest
	templates *column
	verdicts  verdicts // nil until one is needed
}

func (o *opener) newTemplateMatcher(f mapping.Field, test *textTest) *templateMatcher {
	return &templateMatcher{textTest: test, templates: o.indexColumn(mapping.Field{Path: f.TemplatesName()})}
}

// decide returns passes, fails or inRecord for the field's only value in a document. That is inRecord if it has no template.
func (m *templateMatcher) decide(doc uint64) (v verdict, err error) {
	column := m.templates.indexed
	ordinal, _ := column.Ordinal(doc)
	if ordinal == 0 {
		return inRecord, nil
	}
	if m.verdicts == nil {
		if err := m.templates.memory.Add(int64(column.Ordinals()/4 + 1)); err != nil {
			return untested, err
		}
		m.verdicts = make(verdicts, column.Ordinals()/4+1)
	}
	if m.verdicts.of(ordinal) == untested {
		err = column.Walk(ordinal, false, func(_ uint64, term []byte) { m.verdicts.set(ordinal, m.verdictOfTemplate(term)) })
	}
	return m.verdicts.of(ordinal), err
}

func (t *textTest) verdictOfTemplate(term []byte) verdict {
	text, whole := mapping.ParseTemplate(term)
	if whole {
		return t.verdictOn(text)
	}
	return t.onTemplate(text)
}
