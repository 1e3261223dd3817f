package brute

import (
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/mapping"
)

// Typed splits a text at spaces. The user thinks of each part as one unit.
func Typed(text string) [][]string {
	var all [][]string
	for _, thing := range strings.Fields(text) {
		if words := Words(thing); len(words) > 0 {
			all = append(all, words)
		}
	}
	return all
}

// Words splits a text into terms, independently of the real tokenizer. Non-ASCII text is left to the analyzer. A period
// between digits is part of the word.
func Words(text string) (words []string) {
	word, ascii := "", true
	runes := []rune(strings.ToLower(text) + " ")
	digit := func(i int) bool { return i >= 0 && i < len(runes) && runes[i] >= '0' && runes[i] <= '9' }
	for i, c := range runes {
		switch {
		case c == '.' && digit(i-1) && digit(i+1):
			word += "."
			continue
		case c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_' || c >= utf8.RuneSelf:
			word, ascii = word+string(c), ascii && c < utf8.RuneSelf
			continue
		case word == "":
		case ascii:
			words = append(words, word)
		default:
			for _, t := range mapping.Analyze(mapping.DefaultAnalyzer, []byte(word)) {
				words = append(words, string(t.Term))
			}
		}
		word, ascii = "", true
	}
	return words
}

// compounds are the terms that a value has in addition to its words, such as example.org. They come from the analyzer:
// the differential test compares those with OpenSearch's.
func compounds(text string) (terms []string) {
	f := mapping.Field{Kind: mapping.Text, Analyzer: mapping.DefaultAnalyzer}
	for _, t := range f.AnalyzeValue([]byte(text))[len(f.Analyze([]byte(text))):] {
		terms = append(terms, string(t.Term))
	}
	return terms
}
