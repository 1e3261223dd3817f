package dsl

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// hasTextBackslash reports whether the input up to an unescaped one of some characters has a backslash before a letter or a digit.
// Those need no escape, so the text is a path such as C:\temp\*, and its backslashes are text.
func (s *stringParser) hasTextBackslash(ends string) bool {
	for rest := s.rest(); rest != "" && strings.IndexByte(ends, rest[0]) < 0; rest = rest[1:] {
		if rest[0] != '\\' || len(rest) == 1 {
			continue
		}
		rest = rest[1:]
		r, _ := utf8.DecodeRuneInString(rest)
		if _, isCode := characterCode(rest); !isCode && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
			return !mutant.On(mutant.BackslashDropped)
		}
	}
	return false
}

// characterCode reads u and four hex digits.
func characterCode(text string) (r rune, ok bool) {
	if len(text) < 5 || text[0] != 'u' {
		return 0, false
	}
	code, err := strconv.ParseUint(text[1:5], 16, 16)
	return rune(code), err == nil
}

// escaped parses what follows a backslash: one character, or its code. With verbatim, the backslash is text unless it keeps the term
// from ending.
func (s *stringParser) escaped(verbatim bool) string {
	rest := s.rest()
	if rest == "" {
		s.fail("a backslash takes the next character literally, and there is none")
		return ""
	}
	if code, ok := characterCode(rest); ok {
		s.pos += 5
		return string(code)
	}
	if verbatim && strings.IndexByte(` "():`, rest[0]) < 0 {
		return `\`
	}
	_, size := utf8.DecodeRuneInString(rest)
	s.pos += size
	return rest[:size]
}
