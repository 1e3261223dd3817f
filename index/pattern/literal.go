package pattern

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/chronik-stream/chronik/index/segment"
)

// literal is text that every match of a pattern contains. A pattern without a fixed beginning is tested against whole
// dictionaries, and looking for its literal rejects most terms several times faster than matching them.
type literal struct {
	text string
	fold bool // ASCII letters match in any case
}

// longestLiteral returns the longest run of runes without a placeholder. U+FFFD is one too, because it also matches
// bytes that are not UTF-8.
func longestLiteral(runes []rune, fold bool) literal {
	var longest []rune
	start := 0
	for i, r := range runes {
		switch {
		case r < 0 || r == utf8.RuneError:
			start = i + 1
		case i+1-start > len(longest):
			longest = runes[start : i+1]
		}
	}
	return literal{string(longest), fold}
}

// literalOfRegexp returns the longest literal among the parts that an expression puts one after the other.
func literalOfRegexp(text string) (longest literal) {
	re, err := syntax.Parse(text, syntax.Perl)
	if err != nil || re.Op != syntax.OpConcat {
		return longest
	}
	for _, part := range re.Sub {
		if part.Op != syntax.OpLiteral {
			continue
		}
		runes, fold := slices.Clone(part.Rune), part.Flags&syntax.FoldCase != 0
		for i, r := range runes {
			// Expressions fold by Unicode's rules, in which k and s also match the Kelvin sign and the long s.
			if fold && (r >= utf8.RuneSelf || foldRune(r) == 'k' || foldRune(r) == 's') {
				runes[i] = AnyRune
			}
		}
		if l := longestLiteral(runes, fold); len(l.text) > len(longest.text) {
			longest = l
		}
	}
	return longest
}

// mayBeIn is false only if term does not contain l.
func (l literal) mayBeIn(term string) bool {
	if !l.fold {
		return strings.Contains(term, l.text)
	}
	const lower = 0x20
	for ; len(term) >= len(l.text); term = term[1:] {
		same := 0
		for same < len(l.text) && term[same]|lower == l.text[same]|lower {
			same++
		}
		if same == len(l.text) {
			return true
		}
	}
	return false
}

// Contained returns bytes that every match of p contains in just that case. There may be none.
func Contained(p Pattern) segment.Contained {
	var l literal
	switch p := p.(type) {
	case wildcard:
		l = p.literal
	case expression:
		l = p.literal
	case Fuzzy: // an edit removes one character, which must be one byte
		ascii := slices.DeleteFunc([]byte(p.text), func(c byte) bool { return c >= utf8.RuneSelf })
		return segment.Contained{Bytes: ascii, Lacking: p.Edits}
	}
	if l.fold {
		return segment.Contained{}
	}
	return segment.Contained{Bytes: []byte(l.text)}
}

// Matcher returns a function that tests the terms of a dictionary against p.
func Matcher(p Pattern) func(term []byte) bool {
	return func(term []byte) bool { return p.Score(Borrowed(term)) > 0 }
}

// Borrowed returns term as a string without copying it, for a call that does not keep the string.
func Borrowed(term []byte) string { return unsafe.String(unsafe.SliceData(term), len(term)) }
