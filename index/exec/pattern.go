package exec

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// pattern matches a set of terms.
type pattern interface {
	// score returns a term's score, or 0 if it does not match. It does not keep term.
	score(term string) float64

	// anchored reports whether matching terms have a fixed prefix, so that only part of a dictionary is scanned.
	anchored() bool

	// start returns that prefix.
	start() string
}

// equalPattern matches one term.
type equalPattern string

func (p equalPattern) score(term string) float64 { return oneIf(term == string(p)) }
func (p equalPattern) anchored() bool            { return true }
func (p equalPattern) start() string             { return string(p) }

// intervalPattern matches the terms of an interval.
type intervalPattern mapping.Interval

func (p intervalPattern) score(term string) float64 {
	return oneIf(mapping.Interval(p).Contains([]byte(term)))
}
func (p intervalPattern) anchored() bool { return true }

func (p intervalPattern) start() string {
	n := 0
	for n < min(len(p.Lo), len(p.End)) && p.Lo[n] == p.End[n] && p.Lo[n] < utf8.RuneSelf {
		n++
	}
	return p.Lo[:n]
}

type prefixPattern string

func (p prefixPattern) anchored() bool { return p != "" }

func (p prefixPattern) start() string { return string(p) }

func (p prefixPattern) score(term string) float64 { return oneIf(strings.HasPrefix(term, string(p))) }

// maxPattern bounds a pattern, in bytes. A term has at most 1 KiB.
const maxPattern = 2 << 10

// maxFuzzy bounds a fuzzy term, in bytes.
const maxFuzzy = 256

func checkPattern(text string) error {
	if len(text) > maxPattern {
		return refusef(dsl.IllegalArgument, "a pattern may be %d bytes long, found [%d]", maxPattern, len(text))
	}
	return nil
}

// expression is a regular expression that must match a whole term. Go's regexp takes linear time.
type expression struct {
	re      *regexp.Regexp
	prefix  string // the prefix of all matching terms
	literal literal
}

func newExpression(text string) (pattern, error) {
	alone, err := regexp.Compile(text) // compile it alone first, so that an extra parenthesis cannot close ours
	if err == nil {
		prefix, _ := alone.LiteralPrefix()
		e := expression{prefix: prefix, literal: literalOfRegexp(text)}
		e.re, err = regexp.Compile(`^(?s:` + text + `)$`)
		if err == nil {
			return e, nil
		}
	}
	return nil, refusef(dsl.IllegalArgument, "failed to parse regexp [%s]: %v", text, err)
}

func (e expression) score(term string) float64 {
	return oneIf(e.literal.mayBeIn(term) && e.re.MatchString(term))
}

func (e expression) anchored() bool { return e.prefix != "" }

func (e expression) start() string { return e.prefix }

// wildcard is a pattern with * and ?.
type wildcard struct {
	runes   []rune
	fold    bool   // ASCII letters match in any case
	prefix  string // the prefix of all matching terms
	literal literal
}

const (
	anyText = -1
	anyRune = -2
)

func newWildcardOf(runes []rune, fold bool) pattern {
	w := wildcard{runes: runes, fold: fold, literal: longestLiteral(runes, fold)}
	for _, c := range runes {
		if c < 0 || fold && isLetter(c) {
			break
		}
		w.prefix += string(c)
	}
	return w
}

func isLetter(c rune) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

func foldRune(c rune) rune {
	if isLetter(c) {
		return c | 0x20
	}
	return c
}

// newWildcard parses a pattern: '*' is any text, '?' is one character, and '\' escapes the next character.
func newWildcard(text string, fold bool) (pattern, error) {
	var runes []rune
	escaped := false
	for _, c := range text {
		switch {
		case escaped:
			escaped = false
		case c == '\\':
			escaped = true
			continue
		case c == '*':
			c = anyText
		case c == '?':
			c = anyRune
		}
		runes = append(runes, c)
	}
	if escaped {
		runes = append(runes, '\\')
	}
	return newWildcardOf(runes, fold), checkPattern(text)
}

// newPrefix matches the terms that begin with text. With fold, ASCII letters match in any case.
func newPrefix(text string, fold bool) (pattern, error) {
	if fold {
		return newWildcardOf(append([]rune(text), anyText), true), checkPattern(text)
	}
	return prefixPattern(text), nil
}

func newFoldedTerm(text string) (pattern, error) {
	return newWildcardOf([]rune(text), true), checkPattern(text)
}

func (w wildcard) anchored() bool { return w.prefix != "" }

func (w wildcard) start() string { return w.prefix }

func (w wildcard) score(term string) float64 {
	return oneIf(w.literal.mayBeIn(term) && w.matches(term))
}

// matches reads term in one pass. On a mismatch it backtracks only to the last '*', which then consumes one more
// character.
func (w *wildcard) matches(term string) bool {
	at, in := 0, 0 // in runes, in term
	star, from := -1, 0
	for in < len(term) {
		c, size := utf8.DecodeRuneInString(term[in:])
		switch {
		case at < len(w.runes) && w.runes[at] == anyText:
			star, from = at, in
			at++
			continue
		case at < len(w.runes) && w.same(w.runes[at], c):
			at, in = at+1, in+size
			continue
		case star < 0:
			return false
		}
		_, size = utf8.DecodeRuneInString(term[from:])
		from += size
		at, in = star+1, from
	}
	for at < len(w.runes) && w.runes[at] == anyText {
		at++
	}
	return at == len(w.runes)
}

func (w *wildcard) same(wanted, c rune) bool {
	return wanted == c || wanted == anyRune || w.fold && wanted >= 0 && foldRune(wanted) == foldRune(c)
}

// fuzzyPattern matches the terms within some edits of text. An edit inserts, deletes or replaces a character, or swaps
// two.
type fuzzyPattern struct {
	text   string
	prefix string
	edits  int
	runes  []rune
}

func newFuzzy(text string, edits, prefixLength int) (pattern, error) {
	if len(text) > maxFuzzy {
		return nil, refusef(dsl.IllegalArgument, "a fuzzy term may have %d bytes, found [%d]", maxFuzzy, len(text))
	}
	runes := []rune(text)
	return fuzzyPattern{text: text, prefix: string(runes[:min(prefixLength, len(runes))]), edits: edits, runes: runes}, nil
}

func (p fuzzyPattern) anchored() bool { return p.prefix != "" }

func (p fuzzyPattern) start() string { return p.prefix }

func (p fuzzyPattern) score(term string) float64 {
	if !strings.HasPrefix(term, p.prefix) || p.lacksTooMany(term) {
		return 0
	}
	if d := editDistance(p.runes, []rune(term), p.edits); d <= p.edits {
		return 1 / float64(1+d)
	}
	return 0
}

// lacksTooMany rejects most terms of a dictionary cheaply. Each character of text that a term lacks takes an edit.
func (p fuzzyPattern) lacksTooMany(term string) bool {
	if length := utf8.RuneCountInString(term); length < len(p.runes)-p.edits || length > len(p.runes)+p.edits {
		return true
	}
	lacking := 0
	for i := 0; i < len(p.runes) && lacking <= p.edits; i++ {
		if !strings.ContainsRune(term, p.runes[i]) {
			lacking++
		}
	}
	return lacking > p.edits
}

// editDistance returns the optimal string alignment distance, or limit + 1 if that exceeds limit.
func editDistance(a, b []rune, limit int) int {
	if len(a)-len(b) > limit || len(b)-len(a) > limit {
		return limit + 1
	}
	before, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range a {
		row[0] = i + 1
		best := row[0]
		for j := range b {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(last[j]+cost, last[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
			best = min(best, row[j+1])
		}
		if best > limit {
			return limit + 1
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
