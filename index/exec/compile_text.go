package exec

import (
	"slices"
	"strings"
	"unicode"

	"github.com/blevesearch/bleve/v2/analysis"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

func (c *compiler) match(f mapping.Field, q dsl.Match) (node, error) {
	if f.Kind != mapping.Text {
		if q.LastPrefix {
			return spelled(f, pattern.Prefix(q.Text), nil)
		}
		if q.Fuzziness != (dsl.Fuzziness{}) && f.Kind == mapping.Keyword {
			return c.fuzzy(f, q.Text, q.Fuzziness, q.PrefixLength)
		}
		return c.exact(f, q.Text)
	}
	tokens, err := analyse(f, q.Analyzer, q.Text)
	if err != nil {
		return nil, err
	}
	var words []node
	typed := unbroken(q.Text, tokens)
	for i, parts := range typed {
		word, err := c.word(f, q, parts)
		endsText := func(t *analysis.Token) bool { return t.End >= len(q.Text) } // a word that a space follows is complete
		if q.LastPrefix && i == len(typed)-1 && slices.ContainsFunc(parts, endsText) {
			word, err = endingInPrefix(phraseOf(f, parts)), nil
		}
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	switch {
	case len(words) == 0:
		return zeroTerms(q.ZeroTermsAll, q.LeftOut), nil
	case len(words) == 1: // as in Elasticsearch, minimum_should_match does not apply
		return words[0], nil
	case q.Operator == dsl.And:
		return boolNode{must: words}, nil
	}
	return boolNode{should: words, atLeast: max(1, q.MinimumShouldMatch.Count(len(words)))}, nil
}

// unbroken groups the tokens of text that no space separates. Text typed without spaces is one unit, like
// connection-timeout, user@example.com or a path.
func unbroken(text string, tokens analysis.TokenStream) (words []analysis.TokenStream) {
	end := 0 // of the previous token
	for _, t := range tokens {
		if len(words) == 0 || t.Start > end && strings.ContainsFunc(text[end:t.Start], unicode.IsSpace) {
			words = append(words, nil)
		}
		last := &words[len(words)-1]
		*last, end = append(*last, t), max(end, t.End)
	}
	return words
}

// word compiles one unit of typed text: a term, or several adjacent ones. With fuzziness, they may be in any order.
func (c *compiler) word(f mapping.Field, q dsl.Match, parts analysis.TokenStream) (node, error) {
	if len(parts) > 1 && q.Fuzziness == (dsl.Fuzziness{}) {
		return phraseOf(f, parts), nil
	}
	var all []node
	for _, token := range parts {
		n, err := c.fuzzy(f, string(token.Term), q.Fuzziness, q.PrefixLength)
		if err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	if len(all) == 1 {
		return all[0], nil
	}
	return boolNode{must: all}, nil
}

// analyse splits text into terms, with the field's analyzer if none is named.
func analyse(f mapping.Field, analyzer, text string) (analysis.TokenStream, error) {
	if analyzer == "" {
		return f.Analyze([]byte(text)), nil
	}
	if !mapping.IsAnalyzer(analyzer) {
		return nil, dsl.Errorf(dsl.IllegalArgument, "analyzer [%s] not found", analyzer)
	}
	return mapping.Analyze(analyzer, []byte(text)), nil
}

// zeroTerms compiles a text that has no terms after analysis.
func zeroTerms(all, leftOut bool) node {
	switch {
	case all:
		return allNode{}
	case leftOut:
		return droppedNode{}
	}
	return noneNode{}
}

// fuzzy matches the terms near text, or only text itself if no edit is allowed.
func (c *compiler) fuzzy(f mapping.Field, text string, fuzziness dsl.Fuzziness, prefix int) (node, error) {
	if !hasSpelling(f) {
		return c.exact(f, text)
	}
	edits := fuzziness.Edits(text)
	if edits == 0 {
		return c.exact(f, text)
	}
	p, err := pattern.NewFuzzy(text, edits, prefix)
	return patternNode{f, p}, err
}

// beginning compiles a prefix query such as web-1* on a text field. All words except the last must match exactly, and
// the last one is a prefix.
func (c *compiler) beginning(f mapping.Field, q dsl.Prefix) (node, error) {
	tokens := f.Analyze([]byte(q.Value))
	whole := len(tokens) > 0 && tokens[len(tokens)-1].End < len(q.Value)
	n, err := c.beginningOf(f, q, tokens, whole)
	if whole && err == nil && strings.HasSuffix(q.Value, ".") && unicode.IsDigit(rune(q.Value[len(q.Value)-2])) {
		number, err := c.beginningOf(f, q, tokens, false) // the word goes on in 10.0.0.1, and ends in db1.example.org
		return constantNode{anyOf(n, number)}, err
	}
	return n, err
}

// beginningOf is beginning for the tokens of q. whole means that the last one is complete.
func (c *compiler) beginningOf(f mapping.Field, q dsl.Prefix, tokens analysis.TokenStream, whole bool) (node, error) {
	switch {
	case whole && len(tokens) == 1:
		return termNode{f, string(tokens[0].Term)}, nil
	case whole:
		return phraseOf(f, tokens), nil
	case len(tokens) > 1:
		return c.phrase(f, dsl.MatchPhrase{Field: q.Field, Text: q.Value}, true)
	}
	start := 0 // /cart* is cart*
	if len(tokens) == 1 {
		start = tokens[0].Start
	}
	p, err := pattern.NewPrefix(f.Fold(q.Value[start:]), q.CaseInsensitive)
	return spelled(f, p, err)
}

// phrase matches the terms of text at adjacent positions. The last one may be a prefix.
func (c *compiler) phrase(f mapping.Field, q dsl.MatchPhrase, prefix bool) (node, error) {
	if f.Kind != mapping.Text {
		if prefix {
			return spelled(f, pattern.Prefix(q.Text), nil)
		}
		return c.exact(f, q.Text)
	}
	tokens, err := analyse(f, q.Analyzer, q.Text)
	if err != nil {
		return nil, err
	}
	if len(tokens) == 0 {
		return zeroTerms(q.ZeroTermsAll, q.LeftOut), nil
	}
	f.Positions = f.Positions && q.Slop == 0
	n := phraseOf(f, tokens)
	n.slop = q.Slop
	switch {
	case prefix:
		return endingInPrefix(n), nil
	case len(n.terms) == 1:
		return termNode{f, n.terms[0].term}, nil
	}
	return n, nil
}

// endingInPrefix returns n with its last term treated as a prefix.
func endingInPrefix(n phraseNode) node {
	last := n.terms[len(n.terms)-1]
	n.terms, n.last, n.at = n.terms[:len(n.terms)-1], pattern.Prefix(last.term), last.at
	if len(n.terms) == 0 {
		return patternNode{n.field, n.last}
	}
	return n
}

// phraseOf builds a phrase from tokens, keeping their distances.
func phraseOf(f mapping.Field, tokens analysis.TokenStream) phraseNode {
	n := phraseNode{field: f}
	for _, token := range tokens {
		n.terms = append(n.terms, phraseTerm{string(token.Term), token.Position - tokens[0].Position})
	}
	n.terms = slices.Clip(n.terms)
	return n
}
