// Package pattern tests terms against prefixes, intervals, wildcards, regular expressions and fuzzy terms. It knows nothing of
// queries or documents: package exec compiles a query to a Pattern, and scans dictionaries and records with it.
//
// A scan can avoid most calls of Score. Candidates is the part of a dictionary that may have matches, and Contained has bytes
// that every match contains. Neither ever excludes a term that matches.
//
// A Pattern is immutable, and safe for concurrent use. Its size is bounded, and matching never takes exponential time. The
// constructors reject a client's mistake with a *dsl.Error.
package pattern

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// Pattern matches a set of terms.
type Pattern interface {
	// Score returns a term's score, or 0 if it does not match. It does not keep term.
	Score(term string) float64

	// Anchored reports whether matching terms have a fixed prefix, so that only part of a dictionary is scanned.
	Anchored() bool

	// Start returns that prefix.
	Start() string
}

// Equal matches one term.
type Equal string

func (p Equal) Score(term string) float64 { return oneIf(term == string(p)) }
func (p Equal) Anchored() bool            { return true }
func (p Equal) Start() string             { return string(p) }

// Interval matches the terms of an interval.
type Interval mapping.Interval

func (p Interval) Score(term string) float64 {
	return oneIf(mapping.Interval(p).Contains([]byte(term)))
}
func (p Interval) Anchored() bool { return true }

func (p Interval) Start() string {
	n := 0
	for n < min(len(p.Lo), len(p.End)) && p.Lo[n] == p.End[n] && p.Lo[n] < utf8.RuneSelf {
		n++
	}
	return p.Lo[:n]
}

// Prefix matches the terms that begin with it.
type Prefix string

func (p Prefix) Anchored() bool { return p != "" }

func (p Prefix) Start() string { return string(p) }

func (p Prefix) Score(term string) float64 { return oneIf(strings.HasPrefix(term, string(p))) }

// MaxBytes bounds a pattern, in bytes. A term has at most 1 KiB.
const MaxBytes = 2 << 10

// maxFuzzy bounds a fuzzy term, in bytes.
const maxFuzzy = 256

func checkPattern(text string) error {
	if len(text) > MaxBytes {
		return dsl.Errorf(dsl.IllegalArgument, "a pattern may be %d bytes long, found [%d]", MaxBytes, len(text))
	}
	return nil
}

// expression is a regular expression that must match a whole term. Go's regexp takes linear time.
type expression struct {
	re      *regexp.Regexp
	prefix  string // the prefix of all matching terms
	literal literal
}

func newExpression(text string) (Pattern, error) {
	alone, err := regexp.Compile(text) // compile it alone first, so that an extra parenthesis cannot close ours
	if err == nil {
		prefix, _ := alone.LiteralPrefix()
		e := expression{prefix: prefix, literal: literalOfRegexp(text)}
		e.re, err = regexp.Compile(`^(?s:` + text + `)$`)
		if err == nil {
			return e, nil
		}
	}
	return nil, dsl.Errorf(dsl.IllegalArgument, "failed to parse regexp [%s]: %v", text, err)
}

func (e expression) Score(term string) float64 {
	return oneIf(e.literal.mayBeIn(term) && e.re.MatchString(term))
}

func (e expression) Anchored() bool { return e.prefix != "" }

func (e expression) Start() string { return e.prefix }

// wildcard is a pattern with * and ?.
type wildcard struct {
	Runes   []rune
	fold    bool   // ASCII letters match in any case
	prefix  string // the prefix of all matching terms
	literal literal
}

// These stand for * and ? among the runes of a wildcard.
const (
	AnyText = -1
	AnyRune = -2
)

// FromRunes returns a wildcard. With fold, ASCII letters match in any case.
func FromRunes(runes []rune, fold bool) Pattern {
	w := wildcard{Runes: runes, fold: fold, literal: longestLiteral(runes, fold)}
	for _, c := range runes {
		if c < 0 || fold && IsLetter(c) {
			break
		}
		w.prefix += string(c)
	}
	return w
}

// IsLetter reports whether c is an ASCII letter.
func IsLetter(c rune) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

func foldRune(c rune) rune {
	if IsLetter(c) {
		return c | 0x20
	}
	return c
}

// NewWildcard parses a pattern: '*' is any text, '?' is one character, and '\' escapes the next character.
func NewWildcard(text string, fold bool) (Pattern, error) {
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
			c = AnyText
		case c == '?':
			c = AnyRune
		}
		runes = append(runes, c)
	}
	if escaped {
		runes = append(runes, '\\')
	}
	return FromRunes(runes, fold), checkPattern(text)
}

// NewPrefix matches the terms that begin with text. With fold, ASCII letters match in any case.
func NewPrefix(text string, fold bool) (Pattern, error) {
	if fold {
		return FromRunes(append([]rune(text), AnyText), true), checkPattern(text)
	}
	return Prefix(text), nil
}

// NewFoldedTerm matches one term, with its ASCII letters in any case.
func NewFoldedTerm(text string) (Pattern, error) {
	return FromRunes([]rune(text), true), checkPattern(text)
}

func (w wildcard) Anchored() bool { return w.prefix != "" }

func (w wildcard) Start() string { return w.prefix }

func (w wildcard) Score(term string) float64 {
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
		case at < len(w.Runes) && w.Runes[at] == AnyText:
			star, from = at, in
			at++
			continue
		case at < len(w.Runes) && w.same(w.Runes[at], c):
			at, in = at+1, in+size
			continue
		case star < 0:
			return false
		}
		_, size = utf8.DecodeRuneInString(term[from:])
		from += size
		at, in = star+1, from
	}
	for at < len(w.Runes) && w.Runes[at] == AnyText {
		at++
	}
	return at == len(w.Runes)
}

func (w *wildcard) same(wanted, c rune) bool {
	return wanted == c || wanted == AnyRune || w.fold && wanted >= 0 && foldRune(wanted) == foldRune(c)
}

// Fuzzy matches the terms within some edits of text. An edit inserts, deletes or replaces a character, or swaps
// two.
type Fuzzy struct {
	text   string
	prefix string
	Edits  int
	runes  []rune
}

// NewFuzzy returns a Fuzzy whose first prefixLength characters allow no edit.
func NewFuzzy(text string, edits, prefixLength int) (Pattern, error) {
	if len(text) > maxFuzzy {
		return nil, dsl.Errorf(dsl.IllegalArgument, "a fuzzy term may have %d bytes, found [%d]", maxFuzzy, len(text))
	}
	runes := []rune(text)
	return Fuzzy{text: text, prefix: string(runes[:min(prefixLength, len(runes))]), Edits: edits, runes: runes}, nil
}

func (p Fuzzy) Anchored() bool { return p.prefix != "" }

func (p Fuzzy) Start() string { return p.prefix }

func (p Fuzzy) Score(term string) float64 {
	if !strings.HasPrefix(term, p.prefix) || p.lacksTooMany(term) {
		return 0
	}
	if d := editDistance(p.runes, []rune(term), p.Edits); d <= p.Edits {
		return 1 / float64(1+d)
	}
	return 0
}

// lacksTooMany rejects most terms of a dictionary cheaply. Each character of text that a term lacks takes an edit.
func (p Fuzzy) lacksTooMany(term string) bool {
	if length := utf8.RuneCountInString(term); length < len(p.runes)-p.Edits || length > len(p.runes)+p.Edits {
		return true
	}
	lacking := 0
	for i := 0; i < len(p.runes) && lacking <= p.Edits; i++ {
		if !strings.ContainsRune(term, p.runes[i]) {
			lacking++
		}
	}
	return lacking > p.Edits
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

// MatchesInOneWord reports whether a value that p matches always has a word that p matches: p is a part of a word with
// no more than a star at each end. Long values need not be read from their records then.
func MatchesInOneWord(p Pattern) bool {
	var literal string
	switch p := p.(type) {
	case Prefix:
		literal = string(p)
	case wildcard:
		for i, r := range p.Runes {
			if r >= 0 || r == AnyRune || i > 0 && i < len(p.Runes)-1 {
				literal += string(r)
			}
		}
	case Fuzzy:
		return len(p.text) < 32 && !strings.Contains(p.text, " ") // no long value and no message is within two edits
	}
	return literal != "" && len(literal) < 32 && strings.Trim(literal, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

// Candidates returns the terms that begin as all matches of p do.
// Candidates returns the terms that begin with the fixed prefix of p.
func Candidates(p Pattern) mapping.Interval {
	return mapping.Interval{Lo: p.Start(), End: p.Start() + "\xff"}
}

// Runes returns a wildcard that matches at least the terms that p matches.
func Runes(p Pattern) []rune {
	switch p := p.(type) {
	case Run:
		return p.Runes
	case wildcard:
		return p.Runes
	case expression:
		return slices.Concat([]rune{AnyText}, []rune(p.literal.text), []rune{AnyText})
	}
	return append([]rune(p.Start()), AnyText)
}
