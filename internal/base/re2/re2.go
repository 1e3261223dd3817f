// Package re2 compiles the regular expressions of clients. A short text can compile into a huge program, such as a{1000}
// repeated, so limiting the length of the text does not limit memory.
package re2

import (
	"regexp"
	"regexp/syntax"
	"strings"
)

const (
	// maxSize bounds the instructions of a compiled expression, and with them its memory and the time of a match.
	maxSize = 1 << 15
	// maxBytes and maxUnicodeClasses bound the memory for parsing. The three bytes of \pL are parsed into several KiB.
	maxBytes          = 4 * maxSize
	maxUnicodeClasses = 64
)

// Whole compiles an RE2 expression that must match a whole text.
func Whole(text string) (*regexp.Regexp, error) {
	tooLarge := &syntax.Error{Code: syntax.ErrLarge, Expr: text[:min(len(text), 100)]}
	if len(text) > maxBytes || strings.Count(strings.ToLower(text), `\p`) > maxUnicodeClasses {
		return nil, tooLarge
	}
	parsed, err := syntax.Parse(text, syntax.Perl) // alone, because a)|(b would escape the parentheses below
	if err != nil {
		return nil, err
	}
	if Size(parsed) > maxSize {
		return nil, tooLarge
	}
	return regexp.Compile(`\A(?:` + parsed.String() + `)\z`)
}

// Size estimates the instructions of an expression's program without compiling it. It is for callers with a budget of their own.
func Size(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += Size(sub)
	}
	return size * max(re.Min, re.Max, 1)
}
