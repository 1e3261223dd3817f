package mapping

import (
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/bleve/v2/analysis"

	"github.com/chronik-stream/chronik/index/segment"
)

// Elasticsearch's standard tokenizer keeps api.example.org, don't and 1,000 in one piece, and ours splits them, so that
// example finds the host. A value therefore has both: the parts, and the compound at the position of its first part.
// Then term, wildcard and regexp queries find all that they find in Elasticsearch. A query's text has only the parts.

// AnalyzeValue returns the tokens that a value of f has in the index. f is a Text.
func (f Field) AnalyzeValue(text []byte) analysis.TokenStream {
	if f.Analyzer != DefaultAnalyzer {
		return f.Analyze(text)
	}
	return compoundAnalyzer{}.Analyze(text)
}

// compoundAnalyzer is DefaultAnalyzer with compounds. It does not modify its input.
type compoundAnalyzer struct{}

func (compoundAnalyzer) Analyze(text []byte) analysis.TokenStream {
	w := words{input: text}
	w.split()
	tokens, parts := append(w.tokens, w.wholes...), len(w.tokens)
	for _, t := range tokens[:parts] {
		for _, r := range innerWords(text, t.Start, t.End) {
			if r.end > 0 && t.End-t.Start == len(t.Term) { // its bytes are in their places
				term := t.Term[r.start-t.Start : r.end-t.Start]
				tokens = append(tokens, &analysis.Token{Term: term, Start: r.start, End: r.end, Position: t.Position, Type: t.Type})
			}
		}
	}
	for first := 0; first < parts; {
		end, size := first+1, len(tokens[first].Term)
		for ; end < parts && tokens[end].Start == tokens[end-1].End+1 && joins(text, tokens[end-1].End); end++ {
			size += 1 + len(tokens[end].Term)
		}
		if end > first+1 && size <= maxToken {
			compound := *tokens[first]
			compound.Term = append(make([]byte, 0, size), compound.Term...)
			for _, t := range tokens[first+1 : end] {
				compound.Term, compound.End = append(append(compound.Term, text[t.Start-1]), t.Term...), t.End
			}
			tokens = append(tokens, &compound)
		}
		first = end
	}
	return tokens
}

// joins reports whether Unicode's word boundary rules keep the characters on both sides of text[at] in one word.
func joins(text []byte, at int) bool {
	c := text[at]
	if !mayJoin(c) {
		return false
	}
	before, _ := utf8.DecodeLastRune(text[:at])
	after, _ := utf8.DecodeRune(text[at+1:])
	if unicode.IsDigit(before) && unicode.IsDigit(after) {
		return c != ':'
	}
	return c != ',' && c != ';' && isAlphabetic(before) && isAlphabetic(after)
}

func mayJoin(c byte) bool { return c == '.' || c == '\'' || c == ':' || c == ',' || c == ';' }

// isAlphabetic reports whether r is a letter of a script that separates its words.
func isAlphabetic(r rune) bool {
	const firstIdeographic = 0x2e80
	return unicode.IsLetter(r) && (r < utf8.RuneSelf || r < firstIdeographic && !unicode.In(r, unbroken...))
}

// wordList collects the terms of texts under DefaultAnalyzer in memory that it reuses.
type wordList struct {
	buf   []byte
	words []listedWord

	// Of the last text.
	variables []wordRange // the words for which its template has placeholders
	constants int         // its other words, without the compounds and the words inside others
}

type wordRange struct{ start, end int }

// listedWord is a word in wordList.buf.
type listedWord struct {
	wordRange
	variable bool // see segment.IsVariable
	replaced bool // it is one of wordList.variables. Those are listed in their order
}

func (l *wordList) addRange(start, end int, replaced bool) {
	l.words = append(l.words, listedWord{wordRange{start, end}, segment.IsVariable(l.buf[start:end]), replaced})
}

// replaces adds an ASCII word to the variables or the constants, and reports which. Leaving a variable in its template is always right,
// so a word that may end an escape stays. A word without a digit is replaced only in an id.
func (l *wordList) replaces(text []byte, start, end int, digit bool) bool {
	var replaced bool
	if n := len(l.variables); digit {
		replaced = start == 0 || !mayBeginCode[text[start-1]] || escapeLength(text[start-1], text[start:end]) == 0
	} else if n > 0 && l.variables[n-1].end == start-1 {
		replaced = text[start-1] == '-' && end < len(text) && text[end] == '-' && segment.IsHexGroup(text[start:end])
	}
	if replaced {
		l.variables = append(l.variables, wordRange{start, end})
	} else {
		l.constants++
	}
	return replaced
}

// add appends the terms that compoundAnalyzer returns, in any order. plain reports whether PlainValue can stand for text.
func (l *wordList) add(text []byte) (plain bool) {
	bytes, listed := len(l.buf), len(l.words)
	l.variables, l.constants = l.variables[:0], 0
	if l.addASCII(text) {
		return true
	}
	l.buf, l.words, l.variables, l.constants = l.buf[:bytes], l.words[:listed], l.variables[:0], 0
	for w := (words{input: text}); w.next(); {
		if w.ascii && w.end-w.start <= maxToken {
			l.replaces(text, w.start, w.end, HasDigit(text[w.start:w.end]))
		} else {
			l.constants++
		}
	}
	variables := l.variables
	for _, t := range (compoundAnalyzer{}).Analyze(text) {
		replaced := len(variables) > 0 && variables[0] == wordRange{t.Start, t.End}
		if replaced {
			variables = variables[1:]
		}
		l.buf = append(l.buf, t.Term...)
		l.addRange(len(l.buf)-len(t.Term), len(l.buf), replaced)
	}
	return false
}

// asciiWords has the lower case of each byte that is not a separator, and which of these kinds it is.
var asciiWords = func() (table [256]struct{ lower, kind uint8 }) {
	for c := range table {
		t := &table[c]
		t.lower = byte(c)
		switch {
		case class[c] == upper:
			t.lower, t.kind = byte(c)+'a'-'A', foundLetter
		case class[c] == notASCII:
			t.kind = foundOther
		case isDigit(byte(c)):
			t.kind = foundDigit
		case class[c] == letter:
			t.kind = foundLetter
		}
	}
	return table
}()

const (
	foundLetter = 1 << iota
	foundDigit
	foundOther
)

// addASCII is a fast path of add for most log text, without allocation. It returns false if text needs the general
// rules.
func (l *wordList) addASCII(text []byte) bool {
	base := len(l.buf)
	l.buf = append(l.buf, text...)
	lowered := l.buf[base:]
	compound := -1 // the start of the current compound
	for i := 0; i < len(text); i++ {
		if class[text[i]] == separator {
			if mayBeginCode[text[i]] && ColorCodeLength(text[i:]) > 0 {
				return false
			}
			continue
		}
		start, found := i, uint8(0)
		for {
			for ; i < len(text) && asciiWords[text[i]].kind != 0; i++ {
				found |= asciiWords[text[i]].kind
				lowered[i] = asciiWords[text[i]].lower
			}
			if found&foundOther != 0 {
				return false
			}
			if i+1 >= len(text) || text[i] != '.' || !isDigit(text[i-1]) || !isDigit(text[i+1]) {
				break
			}
			i++
		}
		if i-start > maxToken || i < len(text) && mayBeginCode[text[i]] && ColorCodeLength(text[i:]) > 0 {
			return false
		}
		digit := found&foundDigit != 0
		if digit || segment.IsHexGroup(text[start:i]) {
			l.words = append(l.words, listedWord{wordRange{base + start, base + i}, true, l.replaces(text, start, i, digit)})
		} else {
			l.words = append(l.words, listedWord{wordRange: wordRange{base + start, base + i}})
			l.constants++
		}
		if isDigit(text[start]) || start > 0 && mayBeginCode[text[start-1]] {
			for _, part := range innerWords(text, start, i) {
				if part.end > 0 {
					l.addRange(base+part.start, base+part.end, false)
				}
			}
		}
		switch continues := i+1 < len(text) && text[i] != ' ' && joins(text, i); {
		case continues && compound < 0:
			compound = start
		case !continues && compound >= 0:
			if i-compound <= maxToken {
				l.addRange(base+compound, base+i, false)
			}
			compound = -1
		}
	}
	return true
}
