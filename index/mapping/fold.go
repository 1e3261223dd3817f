package mapping

import (
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"
)

// foldCase folds the case of term, so that words that differ only in case are equal: STRASSE matches straße, and ΟΔΟΣ
// matches οδός apart from the accent. In Turkish, I is the capital of ı, and İ that of i. It may overwrite term.
func foldCase(term []byte, turkish bool) []byte {
	at := 0
	for at < len(term) && term[at] < utf8.RuneSelf && !(turkish && term[at] == 'I') {
		if 'A' <= term[at] && term[at] <= 'Z' {
			term[at] += 'a' - 'A'
		}
		at++
	}
	if at == len(term) {
		return term
	}
	folded := append(make([]byte, 0, len(term)+1), term[:at]...)
	before := rune(0)
	if at > 0 {
		before = rune(term[at-1])
	}
	for at < len(term) {
		r, size := utf8.DecodeRune(term[at:])
		at += size
		switch {
		case r == 'ß' || r == 'ẞ':
			folded = append(folded, "ss"...)
		case r == 'ς':
			folded = utf8.AppendRune(folded, 'σ')
		case r == 'ſ':
			folded = append(folded, 's')
		case turkish && r == 'I' && (at == len(term) || !isDot(term[at:])):
			folded = utf8.AppendRune(folded, 'ı')
		case r == 'İ', r == 'I':
			folded = append(folded, 'i')
		case r == dotAbove && (before == 'i' || before == 'I' || before == 'İ'): // Unicode's decomposition of İ
		default:
			folded = utf8.AppendRune(folded, unicode.ToLower(r))
		}
		before = r
	}
	return folded
}

const dotAbove = '\u0307'

func isDot(text []byte) bool {
	r, _ := utf8.DecodeRune(text)
	return r == dotAbove
}

// turkishCase is the filter that lower-cases tokens as Turkish does.
type turkishCase struct{}

func (turkishCase) Filter(tokens analysis.TokenStream) analysis.TokenStream {
	for _, t := range tokens {
		t.Term = foldCase(t.Term, true)
	}
	return tokens
}
