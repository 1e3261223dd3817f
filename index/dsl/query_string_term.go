package dsl

import (
	"regexp"
	"strconv"
	"strings"
)

// term parses a phrase, a range, a regular expression or words, with any suffix.
func (s *stringParser) term(in scope, together bool) Query {
	switch {
	case typed(s.rest()) != "": // [::1]:80 is not a range
	case s.next('"'):
		return s.boosted(s.phraseTerm(in))
	case s.next('['):
		return s.boosted(s.rangeTerm(in, true))
	case s.next('{'):
		return s.boosted(s.rangeTerm(in, false))
	case s.beginsRegexp():
		s.pos++
		return s.boosted(s.regexpTerm(in))
	}
	w := s.word()
	switch {
	case w.raw == "":
		s.noTerm(in)
		return MatchNone{}
	case s.compares(in, w):
		return s.boosted(s.comparison(in, w))
	case w.wild:
		s.typed.mark(w.text)
		return s.boosted(s.named(in, s.wildTerm(in, w), w.pattern))
	case s.next('~'):
		return s.boosted(s.named(in, s.fuzzyTerm(in, w), w.pattern))
	case together && !strings.HasPrefix(s.rest(), "^"):
		if text := s.moreWords(w.text, in); text != w.text {
			s.typed.mark(text)
			s.typed.alternatives(true)
			s.typed.lastWord(s, text)
			return s.words(in, text)
		}
	}
	s.typed.mark(w.text)
	s.typed.lastWord(s, w.raw)
	return s.boosted(s.named(in, s.orUnescaped(in, s.words(in, w.text), w.text, w.verbatim), w.pattern))
}

// noTerm reports an error for input where a term was expected.
func (s *stringParser) noTerm(in scope) {
	switch {
	case s.rest() == "":
		s.fail("a clause is missing")
	case in.explicit && (s.rest()[0] == '-' || s.rest()[0] == '+'):
		s.fail(`a value that begins with %[1]c is written \%[1]c`, s.rest()[0])
	default:
		s.fail("unexpected [%c]", s.rest()[0])
	}
}

// word is a run of word characters, and of wildcards.
type word struct {
	raw      string // as written; empty if there is no word here
	text     string // without escapes
	pattern  string // with escapes for literal '*', '?' and '\' only
	wild     bool
	verbatim bool // its backslashes are text
}

var escapedOperator = regexp.MustCompile(`^\\(AND|OR|NOT|TO)\b`)

func (s *stringParser) word() word {
	operator := comparisonLength(s.rest()) // as in at:>=2026-01-31T11:30:00Z
	if value := typed(s.rest()[operator:]); value != "" {
		whole := s.rest()[:operator+len(value)]
		s.pos += len(whole)
		return word{raw: whole, text: whole, pattern: withStars(whole), wild: strings.Contains(whole, "*")}
	}
	var w word
	var text, pattern strings.Builder
	start := s.pos
	path := !s.beginsRegexp()
	if escapedOperator.MatchString(s.rest()) {
		s.pos++
	}
	w.verbatim = s.hasTextBackslash(spaces + ":")
	for s.pos < len(s.text) {
		switch c := s.text[s.pos]; {
		case c == '\\':
			s.pos++
			literal := s.escaped(w.verbatim)
			text.WriteString(literal)
			if strings.ContainsAny(literal, `*?\`) {
				pattern.WriteByte('\\')
			}
			pattern.WriteString(literal)
			continue
		case c == '*' || c == '?':
			w.wild = true
		case c == '/' && path:
		case !s.inWord(s.pos), (c == '+' || c == '-') && s.pos == start:
			w.raw, w.text, w.pattern = s.text[start:s.pos], text.String(), pattern.String()
			return w
		}
		text.WriteByte(s.text[s.pos])
		pattern.WriteByte(s.text[s.pos])
		s.pos++
	}
	w.raw, w.text, w.pattern = s.text[start:s.pos], text.String(), pattern.String()
	return w
}

// moreWords appends the following plain words. It stops at a word that is followed by a colon, a boost or a fuzziness,
// or that an operator needs as its own clause.
func (s *stringParser) moreWords(text string, in scope) string {
	var b strings.Builder
	b.WriteString(text)
	for {
		before := s.pos
		s.space()
		if s.keyword("AND", "OR", "NOT", "&&", "||") {
			s.pos = before
			return b.String()
		}
		w := s.word()
		if w.raw == "" || w.wild || s.compares(in, w) || s.attached() || !s.ended() {
			s.pos = before
			return b.String()
		}
		b.WriteByte(' ')
		b.WriteString(w.text)
	}
}

// attached reports whether the next input binds to the previous word. It consumes nothing.
func (s *stringParser) attached() bool {
	before := s.pos
	defer func() { s.pos = before }()
	s.space()
	return s.rest() != "" && (strings.IndexByte(":^~", s.rest()[0]) >= 0 || s.keyword("AND", "OR", "&&", "||"))
}

// quoted consumes text through the closing mark, and unescapes it.
func (s *stringParser) quoted(mark byte) string {
	var b strings.Builder
	verbatim := s.hasTextBackslash(string(mark))
	for s.pos < len(s.text) {
		c := s.text[s.pos]
		s.pos++
		switch c {
		case mark:
			return b.String()
		case '\\':
			b.WriteString(s.escaped(verbatim))
		default:
			b.WriteByte(c)
		}
	}
	s.typed.unclosed(s, string(mark))
	s.fail("a closing %c is missing", mark)
	return ""
}

func (s *stringParser) phraseTerm(in scope) Query {
	start, verbatim := s.pos-1, s.hasTextBackslash(`"`)
	text := s.quoted('"')
	pattern := quoteWildcards(s.text[start:s.pos])
	s.typed.mark(text)
	slop := s.o.slop
	if s.next('~') {
		if n, err := strconv.ParseFloat(s.number(), 64); err == nil {
			slop = int(min(n, maxSlop+1))
		}
	}
	q := s.named(in, s.orUnescaped(in, s.phrase(in, text, slop), text, verbatim), pattern)
	if text == "" {
		return q
	}
	return s.named(in, q, quoteWildcards(text))
}

var controls = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t")

// orUnescaped lets q, which searches for a text with verbatim backslashes, also find a value that JSON shows as that text.
func (s *stringParser) orUnescaped(in scope, q Query, text string, verbatim bool) Query {
	if value := controls.Replace(text); verbatim && value != text {
		return DisMax{Queries: []Query{q, s.phrase(in, value, 0)}}
	}
	return q
}

// beginsRegexp reports whether a regular expression comes next. Its closing slash must end the word, so /var/log and
// /api/* are not.
func (s *stringParser) beginsRegexp() bool {
	if !strings.HasPrefix(s.rest(), "/") {
		return false
	}
	for i := s.pos + 1; i < len(s.text); i++ {
		switch s.text[i] {
		case '\\':
			i++
		case '/':
			return i > s.pos+1 && !s.inWord(i+1) && !strings.ContainsAny(s.text[i+1:min(i+2, len(s.text))], "*?/")
		}
	}
	return false
}

// directory matches a regular expression that matches no word, and is more likely a path, as in /my-app/.
var directory = regexp.MustCompile(`^[\pL\pN_.]+-[\pL\pN_.-]+$`)

// regexpTerm leaves escapes to the regular expression.
func (s *stringParser) regexpTerm(in scope) Query {
	start := s.pos
	for ; s.pos < len(s.text); s.pos++ {
		switch s.text[s.pos] {
		case '\\':
			s.pos++
		case '/':
			pattern := s.text[start:s.pos]
			s.pos++
			s.p.regexpSize(pattern, s.at)
			q := s.folded(in, func(field string) Query { return Regexp{Field: field, Pattern: pattern, Folded: true} })
			if directory.MatchString(pattern) {
				q = DisMax{Queries: []Query{q, s.phrase(in, "/"+pattern+"/", 0)}}
			}
			return q
		}
	}
	s.pos = len(s.text)
	s.fail(`a closing / is missing; a slash that starts no regular expression is written \/`)
	return MatchNone{}
}

func (s *stringParser) rangeTerm(in scope, closed bool) Query {
	low := s.bound()
	s.space()
	if !s.keyword("TO") {
		s.fail("a range is written [a TO b]")
	}
	high := s.bound()
	s.space()
	r := Range{TimeZone: s.o.timeZone, Folded: true}
	r.GTE = low
	if !closed {
		r.GT, r.GTE = low, Value{}
	}
	switch {
	case s.next(']'):
		r.LTE = high
	case s.next('}'):
		r.LT = high
	default:
		s.fail("a range ends with ] or }")
	}
	return s.between(in, r)
}

func (s *stringParser) between(in scope, r Range) Query {
	return s.folded(in, func(field string) Query {
		if r.open() {
			return Exists{Field: field}
		}
		r.Field = field
		return r
	})
}

// bound parses one side of a range, either quoted or up to a space or bracket. '*' means unbounded.
func (s *stringParser) bound() Value {
	s.space()
	if s.next('"') {
		return Value{Kind: String, Text: s.quoted('"')}
	}
	var b strings.Builder
	start := s.pos
	for s.pos < len(s.text) && strings.IndexByte(" \t\r\n]}", s.text[s.pos]) < 0 {
		c := s.text[s.pos]
		s.pos++
		if c == '\\' {
			b.WriteString(s.escaped(false))
		} else {
			b.WriteByte(c)
		}
	}
	switch s.text[start:s.pos] {
	case "":
		s.fail("a range needs two bounds, * for none")
		return Value{}
	case "*":
		return Value{}
	}
	return Value{Kind: String, Text: b.String()}
}

// comparisonLength returns the length of the >, >=, < or <= that text begins with, or 0.
func comparisonLength(text string) int {
	for _, operator := range [...]string{">=", "<=", ">", "<"} {
		if strings.HasPrefix(text, operator) {
			return len(operator)
		}
	}
	return 0
}

// compares reports whether a word is a comparison. Without a field it needs a number or a date, so that pasted text
// such as <init> or -> stays text.
func (s *stringParser) compares(in scope, w word) bool {
	operator := comparisonLength(w.raw)
	if operator == 0 || in.explicit || !isAll(in.fields) {
		return operator > 0
	}
	bound := w.text[operator:]
	_, notNumber := strconv.ParseFloat(bound, 64)
	_, notDate := ParseDate(Value{Kind: String, Text: bound}, "", "", false, s.p.now)
	return bound != "" && (notNumber == nil && strings.ContainsAny(bound, "0123456789") || notDate == nil)
}

// comparison reads >, >=, < and <=, whose value is the rest of the word or a quoted text.
func (s *stringParser) comparison(in scope, w word) Query {
	value, orEqual := strings.CutPrefix(w.text[1:], "=")
	if value == "" && s.next('"') {
		value = s.quoted('"')
	}
	if value == "" || w.wild {
		s.fail("a comparison is written field:>=10")
	}
	r, bound := Range{TimeZone: s.o.timeZone, Folded: true}, Value{Kind: String, Text: value}
	switch {
	case w.raw[0] == '>' && orEqual:
		r.GTE = bound
	case w.raw[0] == '>':
		r.GT = bound
	case orEqual:
		r.LTE = bound
	default:
		r.LT = bound
	}
	return s.between(in, r)
}

// wildTerm is field:*, which means that the field exists, or a pattern.
func (s *stringParser) wildTerm(in scope, w word) Query {
	switch {
	case strings.HasPrefix(s.rest(), "~"):
		s.fail("a word with wildcards has no fuzziness")
		return MatchNone{}
	case w.pattern == "*" && isAll(in.fields):
		s.p.leaf(s.at)
		return MatchAll{}
	case w.pattern == "*":
		return s.over(in, func(field string) Query { return Exists{Field: field} })
	case s.o.noLeadingWildcard && (w.pattern[0] == '*' || w.pattern[0] == '?'):
		s.fail("a leading [*] or [?] is not allowed")
		return MatchNone{}
	}
	if strings.HasSuffix(w.pattern, "*") && !strings.ContainsAny(w.pattern[:len(w.pattern)-1], `*?\`) {
		return s.prefix(in, w.text[:len(w.text)-1])
	}
	return s.folded(in, func(field string) Query { return Wildcard{Field: field, Pattern: w.pattern, Folded: true} })
}

func (s *stringParser) fuzzyTerm(in scope, w word) Query {
	fuzziness := s.o.fuzziness
	if digits := s.number(); digits != "" {
		var ok bool
		fuzziness, ok = parseFuzziness(digits)
		if !ok {
			s.fail("a fuzziness is a whole number of edits, as in word~1")
		}
		fuzziness = s.p.allowed(fuzziness, s.at, "the fuzziness of a word")
	}
	return s.fuzzy(in, w.text, fuzziness)
}
