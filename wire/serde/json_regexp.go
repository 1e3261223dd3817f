package serde

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// translation is a pattern of ECMAScript in Go's syntax.
type translation struct {
	out []byte
	// length replaces the repeat of a pattern like ^[a-z]{1,255}$, which then compiles to a few instructions.
	length *repeat
	// split says that a repeat above maxRepeat was written as several.
	split bool
}

// repeat is {least,most}. most is -1 if there is no limit.
type repeat struct{ least, most int }

const (
	// maxRepeat is the highest count that Go compiles.
	maxRepeat = 1000
	// maxSplitBytes bounds the text of a pattern whose repeats are split.
	maxSplitBytes = 4096

	// The members of \s and \S. Each ends with a range, so that a hyphen after it is literal.
	spaces    = `\t-\r \xa0\x{1680}\x{202f}\x{205f}\x{3000}\x{feff}\x{2028}\x{2029}\x{2000}-\x{200a}`
	nonSpaces = `\x00-\x08\x0e-\x1f!-\x9f\xa1-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027}\x{202a}-\x{202e}` +
		`\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff}`
)

var (
	repeatSyntax = regexp.MustCompile(`^\{(\d{1,9})(,(\d{0,9}))?\}\??`)
	escapeSyntax = regexp.MustCompile(`^\\(?s:u[dD][89abAB][[:xdigit:]]{2}\\u[[:xdigit:]]{4}|u[[:xdigit:]]{4}|` +
		`[ux]\{[[:xdigit:]]{1,6}\}|x[[:xdigit:]]{2}|[pP]\{\w{1,40}\}|[pP][A-Z]|c[a-zA-Z]|.)`)
)

// translate reports false for a pattern that it knows Go cannot express. Go's parser finds the others.
func (t *translation) translate(text string) bool {
	var groups []int
	atom := 0 // where the element begins in out that a repeat would apply to
	for text != "" {
		start, size, ok := len(t.out), 0, true
		switch {
		case text[0] == '\\':
			size, ok = t.escape(text, false)
		case text[0] == '[':
			size, ok = t.class(text)
		case text[0] == '{' && repeatSyntax.MatchString(text):
			match := repeatSyntax.FindStringSubmatch(text)
			size = len(match[0])
			ok = t.repeat(match, atom, text[size:])
		default:
			_, size = utf8.DecodeRuneInString(text)
			t.out = append(t.out, text[:size]...)
			if text[0] == '(' {
				groups = append(groups, start)
			} else if text[0] == ')' && len(groups) > 0 {
				start, groups = groups[len(groups)-1], groups[:len(groups)-1]
			}
		}
		if !ok {
			return false
		}
		atom, text = start, text[size:]
	}
	return true
}

func (t *translation) repeat(match []string, atom int, rest string) bool {
	var r repeat
	r.least, _ = strconv.Atoi(match[1]) // both are digits
	r.most = r.least
	if match[2] != "" {
		r.most, _ = strconv.Atoi(cmp.Or(match[3], "-1"))
	}
	switch {
	case r.most >= 0 && r.most < r.least:
		return false
	case atom == 1 && t.out[0] == '^' && (t.out[1] == '[' || t.out[1] == '.' || isClassEscape(t.out[1:])) && rest == "$":
		t.out, t.length = append(t.out, '*'), &r
	case max(r.least, r.most) <= maxRepeat:
		t.out = append(t.out, match[0]...)
	default:
		element := string(t.out[atom:])
		t.out, t.split = t.out[:atom], true
		for (r.least > 0 || r.most > 0) && len(t.out) <= maxSplitBytes {
			least := min(r.least, maxRepeat)
			most := max(least, min(r.most, maxRepeat))
			t.out = fmt.Appendf(t.out, "%s{%d,%d}", element, least, most)
			r.least -= least
			if r.most > 0 {
				r.most -= most
			}
		}
		if r.most < 0 {
			t.out = append(append(t.out, element...), '*')
		}
		return len(t.out) <= maxSplitBytes
	}
	return true
}

func isClassEscape(element []byte) bool {
	return len(element) > 1 && element[0] == '\\' && strings.IndexByte("dDwWpP", element[1]) >= 0
}

// class translates the character class that text begins with, and returns its size.
func (t *translation) class(text string) (size int, ok bool) {
	if strings.HasPrefix(text, "[^]") {
		t.out = append(t.out, `[\s\S]`...)
		return len("[^]"), true
	} else if strings.HasPrefix(text, "[]") { // empty in ECMAScript, and the start of a class in Java and Python
		return 0, false
	}
	t.out = append(t.out, '[')
	for at := 1; at < len(text); at += size {
		size = 1
		if text[at] == '\\' {
			size, ok = t.escape(text[at:], true)
			if !ok {
				return 0, false
			}
		} else if strings.HasPrefix(text[at:], "[:") { // a POSIX class to Go only
			return 0, false
		} else if t.out = append(t.out, text[at]); text[at] == ']' {
			return at + 1, true
		}
	}
	return 0, false
}

// escape translates the escape that text begins with, and returns its size.
func (t *translation) escape(text string, inClass bool) (size int, ok bool) {
	escape := escapeSyntax.FindString(text)
	hex := func(digits string) rune {
		n, _ := strconv.ParseInt(strings.Trim(digits, "{}"), 16, 32) // the syntax has been checked
		return rune(n)
	}
	switch {
	case escape == "":
		return 0, false
	case escape == `\s` || escape == `\S`:
		members := spaces
		if escape == `\S` {
			members = nonSpaces
		}
		if !inClass {
			members = "[" + members + "]"
		}
		t.out = append(t.out, members...)
	case escape == `\b` && inClass:
		t.out = append(t.out, `\x08`...)
	case escape[1] == 'c' && len(escape) == 3:
		t.out = fmt.Appendf(t.out, `\x%02x`, escape[2]%32)
	case escape[1] == 'u' && len(escape) > 2:
		first, second, pair := strings.Cut(escape[2:], `\u`)
		r := hex(first)
		if pair {
			r = utf16.DecodeRune(r, hex(second))
		}
		if utf16.IsSurrogate(r) || pair && r == unicode.ReplacementChar { // half a character
			return 0, false
		}
		t.out = fmt.Appendf(t.out, `\x{%x}`, r)
	default:
		t.out = append(t.out, escape...)
	}
	return len(escape), true
}
