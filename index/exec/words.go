package exec

import (
	"slices"

	index "github.com/blevesearch/bleve_index_api"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
)

// wordsOf makes n, a query on the words of a field that has Words, and of which the index has values.
func (c *compiler) wordsOf(n node) node {
	phrase := phraseNode{}
	switch n := n.(type) {
	case phraseNode:
		phrase = n
	case termNode:
		phrase = phraseNode{field: n.field, terms: []phraseTerm{{n.term, 0}}}
	case patternNode:
		phrase = phraseNode{field: n.field, last: n.pattern}
	case boolNode:
		n.must, n.should = c.allWordsOf(n.must), c.allWordsOf(n.should)
		return n
	default:
		return n
	}
	if value, _ := c.mapping.mapping.Field(schema.ValueField); value.Analyzer == phrase.field.Analyzer {
		phrase.value = value
	}
	return phrase
}

func (c *compiler) allWordsOf(nodes []node) []node {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i] = c.wordsOf(n)
	}
	return nodes
}

// onWords is a query on a field that has Words, where it is about words: a text that is analysed, or what a query string spells.
func (c *compiler) onWords(f schema.Field, q dsl.Query) (n node, about bool, err error) {
	text := f
	text.Kind = schema.Text
	switch q := q.(type) {
	case dsl.Match, dsl.MatchPhrase, dsl.MatchPhrasePrefix:
		about = true
	case dsl.Prefix:
		about = q.Folded
	case dsl.Wildcard:
		about = q.Folded
	case dsl.Regexp:
		about = q.Folded
	case dsl.Fuzzy:
		about = q.Folded
	}
	if !about {
		return nil, false, nil
	}
	if n, err = c.on(text, q); err != nil {
		return nil, true, err
	}
	return c.wordsOf(withField(n, f)), true, nil
}

// withField is n, which was made for the same field as a text.
func withField(n node, f schema.Field) node {
	switch n := n.(type) {
	case phraseNode:
		n.field = f
		return n
	case termNode:
		n.field = f
		return n
	case patternNode:
		n.field = f
		return n
	case boolNode:
		for _, inside := range [][]node{n.must, n.should} {
			for i := range inside {
				inside[i] = withField(inside[i], f)
			}
		}
	}
	return n
}

// words opens the documents with a phrase in a field that has Words.
func (o *opener) words(n phraseNode) (cursor, error) {
	having, err := o.having(n.field.Path)
	if err != nil {
		return nil, err
	}
	cursors := []cursor{having}
	if n.value.Path != "" {
		for _, t := range n.terms {
			c, err := o.term(termNode{n.value, t.term}, false)
			if err != nil {
				return nil, err
			}
			cursors = append(cursors, c)
		}
		if n.last != nil {
			terms, err := o.matching(n.value, n.last)
			if err != nil {
				return nil, err
			}
			last, err := o.anyTerm(n.value.Path, terms)
			if err != nil {
				return nil, err
			}
			cursors = append(cursors, last)
		}
	}
	accept, err := o.hasWords(n)
	return scored{&checked{cursor: newAllOf(cursors, nil), accept: accept}, 1}, err
}

// maxJudged is how many different values are remembered: many fields have few.
const maxJudged = 1024

// hasWords looks at the values of a document.
func (o *opener) hasWords(n phraseNode) (func(doc uint64) (bool, error), error) {
	values, err := o.column(n.field)
	if err != nil {
		return nil, err
	}
	judged := map[string]bool{}
	return func(doc uint64) (bool, error) {
		terms, err := values.terms(doc)
		for _, term := range terms {
			has, known := judged[string(term)]
			if !known {
				has = n.occurs(n.field.Analyze(term))
				if len(judged) < maxJudged {
					judged[string(term)] = has
				}
			}
			if has {
				return true, err
			}
		}
		return false, err
	}, nil
}

// long opens the documents of n by asking their records. Those that have no such word need not be asked.
func (o *opener) long(n longNode) (cursor, error) {
	long, err := o.term(termNode{n.field, schema.LongValue}, false)
	if err != nil || o.chunk.Record == nil {
		return emptyCursor{}, err
	}
	cursors := []cursor{long}
	for _, word := range n.words {
		c, err := o.term(termNode{n.value, word}, false)
		if err != nil {
			return nil, err
		}
		cursors = append(cursors, c)
	}
	records := o.newDecider(n)
	return scored{&checked{cursor: newAllOf(cursors, nil), accept: func(doc uint64) (bool, error) { return records.holds(doc, n) }}, 1}, nil
}

// withLong is the documents that have one term of f, which is Short, in the index or in their records.
func (c *compiler) withLong(f schema.Field, text, term string) node {
	long := longNode{field: f, pattern: equalPattern(term)}
	if value, _ := c.mapping.mapping.Field(schema.ValueField); value.Analyzer == schema.DefaultAnalyzer {
		if f.Kind == schema.Double {
			v, _ := schema.ParseDouble([]byte(term))
			text = schema.NumberWord(v)
		}
		long.value = value
		for _, token := range value.Analyze([]byte(text)) {
			long.words = append(long.words, string(token.Term))
		}
	}
	return constantNode{disMaxNode{nodes: []node{termNode{f, term}, long}}}
}

// equalPattern is one term.
type equalPattern string

func (p equalPattern) score(term string) float64 { return oneIf(term == string(p)) }
func (p equalPattern) anchored() bool            { return true }
func (p equalPattern) candidates(r index.IndexReader, field string) (index.FieldDict, error) {
	return r.FieldDictPrefix(field, []byte(p))
}
