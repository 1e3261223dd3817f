package exec

import (
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// A text in search.mapping, or PATH.text, is indexed as a Dynamic field if at all. That has no words for a number or a
// boolean, but in a text they are words like any other. So a query on it has two parts: the index decides it for the strings, and
// the records with another value are read. Most chunks have no such record. In a chunk without the field, the second part does all.

// declaredText compiles a query on text, whose Dynamic field is values.
func (c *compiler) declaredText(text, values mapping.Field, q dsl.Leaf) (node, error) {
	words, err := c.on(text, q)
	if err != nil {
		return nil, err
	}
	whole, err := c.wholeValue(text, q, words)
	if err != nil {
		return nil, err
	}
	indexedWords, err := c.on(values.WordField(), q)
	var indexedWhole node
	if n, is := whole.(valueNode); is {
		indexedWhole = textNode{field: values, pattern: n.pattern, noNumbers: true}
	} else if n, is := whole.(patternNode); is {
		indexedWhole = patternNode{values.WordField(), n.pattern}
	}
	indexed := inField(values, anyOf(indexedWords, indexedWhole))
	if n, is := indexed.(fieldNode); is {
		n.indexOnly = true
		indexed = n
	}
	return anyOf(indexed, inField(text, anyOf(words, whole))), err
}

// withoutWords opens the documents in which a declared text may have a value that the index has no words for.
func (o *opener) withoutWords(text mapping.Field) (cursor, error) {
	f := mapping.Field{Path: text.Path, Kind: mapping.Dynamic}
	if docs, indexed, err := o.unindexed(f); !indexed {
		return docs, err
	}
	numbers, _, _ := mapping.NumberRanges(nil, nil)
	no, _ := mapping.ScalarTerm("false")
	yes, _ := mapping.ScalarTerm("true")
	dates := f.DateRange(math.MinInt64, math.MaxInt64) // the index has their words, but not their text
	return o.open(anyOf(rangeNode{f, numbers}, rangeNode{f, dates}, anyTermOf(f, []string{no, yes})), false, maybe)
}
