package dsl

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// QueryStringOptions holds the defaults for a query string.
type QueryStringOptions struct {
	Fields   []string // the default fields, optionally with ^boost; empty means AllFields
	Operator Operator // the operator between clauses that have none
}

// ParseQueryString reads Lucene's classic syntax:
//
//	error warn  "a phrase"  level:warn  level:(warn OR fatal)  +must -not  NOT a  a AND b  a && b  a || b  !a
//	size:[1 TO 5}  size:>=10  host:web*  h?st  /regexp?/  eror~  eror~1  word^2.5  (a b)^2  _exists_:host  \*
//
// Text without spaces is one term, where Lucene would see several clauses, as in main(args). A URL, an address, a time,
// std::vector (see typed) and a path that cannot be a regular expression are terms too. A backslash before a letter or a
// digit is text.
//
// Like Lucene, it has no precedence among AND, OR and NOT: AND makes both of its neighbors required, NOT prohibits the
// next clause, and OR changes nothing. So "a AND b OR c" requires a and b, and c only adds to the score; use
// parentheses for any other meaning. Adjacent words are passed to the field's analyzer as one text. An empty text
// matches nothing.
func ParseQueryString(text string, options QueryStringOptions, limits Limits) (Query, error) {
	p := &parser{limits: limits}
	o := p.stringOptions()
	o.operator = options.Operator
	if len(options.Fields) > 0 {
		o.fields = p.fieldBoosts(listOption("fields", options.Fields))
	}
	q := p.parseQueryString(0, text, o)
	if p.err != nil {
		return nil, p.errorInText()
	}
	return q, nil
}

// errorInText returns the error without a position, for a text that is not a request body.
func (p *parser) errorInText() error {
	p.err.Line, p.err.Col = 0, 0
	return p.err
}

// queryStringSpecials cannot start a word unless they are escaped. Only '+' and '-' can occur inside one.
const queryStringSpecials = " \t\n\r+-!():^[]\"{}~*?/"

// stringParser is a recursive descent parser for one query string.
type stringParser struct {
	stringLeaves
	text  string
	pos   int
	typed *repairs // nil unless a user has typed the text; see Read
}

func (p *parser) parseQueryString(at int, text string, o stringOptions) Query {
	if !p.readable(at, text) {
		return MatchNone{}
	}
	if o.escape {
		text = escapeQueryString(text)
	}
	s := &stringParser{stringLeaves: stringLeaves{p: p, at: at, o: o}, text: text}
	s.space()
	if s.rest() == "" {
		return MatchNone{}
	}
	q := s.clauses(scope{fields: o.fields})
	if s.rest() != "" {
		s.fail("unexpected [%c]", s.text[s.pos])
	}
	return s.finish(q)
}

// escapeQueryString escapes every special character. AND, OR and NOT remain operators.
func escapeQueryString(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r > ' ' && r < utf8.RuneSelf && strings.ContainsRune(queryStringSpecials+`\&|`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

func (s *stringParser) fail(format string, args ...any) {
	shown := s.text
	if len(shown) > 100 {
		shown = shown[:100] + "…"
	}
	shown = strings.ToValidUTF8(shown, "")
	s.p.fail(s.at, ParsingException, "failed to parse query [%s] at character %d: %s", shown, utf8.RuneCountInString(s.text[:s.pos])+1, fmt.Sprintf(format, args...))
	s.pos = len(s.text)
}

func (s *stringParser) rest() string { return s.text[s.pos:] }

func (s *stringParser) space() {
	s.pos = len(s.text) - len(strings.TrimLeft(s.rest(), spaces))
}

// next consumes c, perhaps after space.
func (s *stringParser) next(c byte) bool {
	if !strings.HasPrefix(s.rest(), string(c)) {
		return false
	}
	s.pos++
	return true
}

// inWord reports whether a word that reaches i continues there.
func (s *stringParser) inWord(i int) bool {
	if i >= len(s.text) || strings.HasPrefix(s.text[i:], "\u3000") {
		return false
	}
	c := s.text[i]
	return c == '+' || c == '-' || strings.IndexByte(queryStringSpecials, c) < 0
}

// keyword consumes one of the words if it stands alone: OR* is a prefix, as in Lucene.
func (s *stringParser) keyword(words ...string) bool {
	for _, word := range words {
		rest, begins := strings.CutPrefix(s.rest(), word)
		if begins && !s.inWord(s.pos+len(word)) && !strings.HasPrefix(rest, "*") && !strings.HasPrefix(rest, "?") {
			s.pos += len(word)
			return true
		}
	}
	return false
}

// conjunction and modifier are the operators before a clause.
type (
	conjunction uint8
	modifier    uint8
)

const (
	noConjunction conjunction = iota
	andConjunction
	orConjunction
)

const (
	noModifier modifier = iota
	required
	prohibited
)

// clauses reads up to the end or a closing parenthesis.
func (s *stringParser) clauses(in scope) Query {
	var list clauseList
	var texts []string
	hasOr := false
	for {
		s.space()
		if s.rest() == "" || s.rest()[0] == ')' {
			break
		}
		before := s.pos
		conjunction := s.conjunction(len(list.queries) > 0)
		signed := s.pos
		modifier := s.modifier()
		if s.rest() == "" || s.rest()[0] == ')' {
			s.fail("a clause is missing")
			s.typed.mistake(before)
			break
		}
		start := s.pos
		s.typed.exclude(modifier, 1)
		q := s.clause(in, conjunction == noConjunction && modifier == noModifier)
		s.typed.exclude(modifier, -1)
		if s.p.err != nil {
			s.typed.mistake(signed + strings.LastIndexAny(s.text[signed:start], " \t\n\r") + 1) // with its + or -, but not its NOT
		}
		if modifier == prohibited && s.text[signed] == '-' {
			s.typed.excludes(s.text[signed:s.pos])
		}
		if modifier == prohibited && conjunction == orConjunction && s.p.reading == "" {
			excluded := fmt.Sprintf("%.200s", s.text[start:s.pos])
			s.p.reading = fmt.Sprintf("OR NOT excludes %s from all results. For an alternative, write OR (NOT %[1]s).", excluded)
		}
		list.add(conjunction, modifier, q, s.o.operator)
		texts, hasOr = append(texts, strings.TrimSpace(s.text[start:s.pos])), hasOr || conjunction == orConjunction
	}
	if hasOr && s.p.reading == "" {
		s.p.reading = list.reading(texts)
	}
	if s.p.reading == "" {
		s.p.reading = lowercaseOperator(texts, in.explicit)
	}
	s.typed.alternatives(list.implicit)
	if len(list.queries) == 0 {
		s.fail("a clause is missing")
	}
	return list.query()
}

func (s *stringParser) conjunction(allowed bool) conjunction {
	c, before := noConjunction, s.pos
	switch {
	case s.keyword("AND", "&&"):
		c = andConjunction
	case s.keyword("OR", "||"):
		c = orConjunction
	}
	if c != noConjunction && !allowed {
		s.pos = before
		s.fail("nothing stands before AND or OR")
	}
	s.space()
	return c
}

func (s *stringParser) modifier() modifier {
	m := noModifier
	switch {
	case s.bareOperator() > 0:
	case s.next('+'):
		m = required
	case s.next('-'), s.next('!'), s.keyword("NOT"):
		m = prohibited
	}
	s.space()
	return m
}

// bareOperator returns the length of a +, - or ! that stands alone or begins an arrow, or 0. As in Lucene, that is text: ERROR - timeout
// excludes nothing.
func (s *stringParser) bareOperator() int {
	rest := s.rest()
	if len(rest) < 2 || strings.IndexByte("+-!", rest[0]) < 0 {
		return 0
	}
	if after := strings.TrimLeft(rest, "+-!<>=|"); after == "" || after[0] == ')' || isSpace(after) {
		return len(rest) - len(after)
	}
	return 0
}

const spaces = " \t\n\r\u3000"

func isSpace(text string) bool {
	return len(strings.TrimLeft(text[:min(len(text), 3)], spaces)) < min(len(text), 3)
}

// clause parses a group or a term, optionally with a field. With together, adjacent words form one clause.
func (s *stringParser) clause(in scope, together bool) Query {
	start := s.pos
	if field, ok := s.field(); ok {
		if field == "_exists_" {
			return s.boosted(s.exists())
		}
		in, together = scope{fields: []fieldBoost{{field: field, boost: 1}}, explicit: true, name: s.text[start:s.pos]}, false
	}
	start = s.pos
	q := s.value(in, together)
	if s.ended() {
		return q
	}
	s.typed.setInTerm(true)
	for !s.ended() { // what Lucene would reject stays an error
		s.modifier()
		s.field()
		s.value(in, false)
		if s.p.err != nil {
			s.pos = len(s.text)
		}
	}
	s.typed.setInTerm(false)
	text := s.text[start:s.pos]
	if strings.Contains(text, "*") && !strings.ContainsAny(text, spaces+`"`) {
		w := word{raw: text, text: text, pattern: withStars(text), wild: true}
		return s.named(in, s.wildTerm(in, w), w.pattern)
	}
	return s.named(in, s.phrase(in, text, 0), quoteWildcards(text))
}

// ended reports whether a clause may end here.
func (s *stringParser) ended() bool {
	before := s.pos
	defer func() { s.pos = before }()
	return s.rest() == "" || s.rest()[0] == ')' || isSpace(s.rest()) || s.keyword("AND", "OR", "NOT", "&&", "||")
}

// value parses a group or a term.
func (s *stringParser) value(in scope, together bool) Query {
	start := s.pos
	switch {
	case s.keyword("AND", "OR", "NOT", "&&", "||"):
		s.fail("a clause is missing")
		return MatchNone{}
	case s.next('('):
		q := s.group(in)
		if text := s.text[start:s.pos]; !strings.ContainsAny(text, spaces) { // Error: (null)
			q = s.named(in, q, quoteWildcards(text))
		}
		return s.boosted(q)
	case s.bareOperator() > 0:
		s.pos += s.bareOperator()
		return s.words(in, s.text[start:s.pos])
	}
	return s.term(in, together && s.o.minimumShouldMatch == "")
}

// named lets q, which searches for a value in the field of a scope, also find the text NAME:VALUE. value is a wildcard pattern.
func (s *stringParser) named(in scope, q Query, value string) Query {
	if !in.explicit || isAll(in.fields) || value == "*" { // that asks whether the field exists
		return q
	}
	return Named{Query: q, Name: in.fields[0].field, Pattern: withStars(in.name) + value}
}

// withStars returns the wildcard pattern in which only the stars of a text are special.
var withStars = strings.NewReplacer(`\`, `\\`, `?`, `\?`).Replace

var quoteWildcards = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`).Replace

func (s *stringParser) group(in scope) Query {
	defer s.p.leave()
	if !s.p.enter(s.at) {
		s.pos = len(s.text)
		return MatchNone{}
	}
	q := s.clauses(in)
	if !s.next(')') {
		s.typed.unclosed(s, ")")
		s.fail("a closing parenthesis is missing")
	}
	return q
}

// quotedName matches the name of a field as JSON has it.
var quotedName = regexp.MustCompile(`^"([^"\\*]{1,255})": ?`)

// field consumes a name and a colon, if they come next.
func (s *stringParser) field() (name string, ok bool) {
	if quoted := quotedName.FindStringSubmatch(s.rest()); quoted != nil {
		s.pos += len(quoted[0])
		return quoted[1], true
	}
	before := s.pos
	w := s.word()
	s.space()
	if w.raw == "" || !s.next(':') {
		s.pos = before
		return "", false
	}
	if strings.Contains(w.pattern, "?") {
		s.fail("a field's name has no [?]")
	}
	s.space()
	return w.text, true
}

func (s *stringParser) exists() Query {
	var name string
	if s.next('"') {
		name = s.quoted('"')
	} else {
		name = s.word().text
	}
	if name == "" {
		s.fail("_exists_ needs the name of a field")
	}
	s.p.leaf(s.at)
	return Exists{Field: name}
}

// boosted parses a boost such as ^2.5 after q.
func (s *stringParser) boosted(q Query) Query {
	if !s.next('^') {
		return q
	}
	digits := s.number()
	boost, ok := parseBoost(digits)
	if !ok {
		s.fail("a boost is a number, as in word^2.5")
	}
	return boosted(q, boost)
}

// number consumes digits with an optional decimal point. No word may follow directly.
func (s *stringParser) number() string {
	rest := s.rest()
	n := len(rest) - len(strings.TrimLeft(rest, "0123456789."))
	s.pos += n
	if s.inWord(s.pos) {
		s.fail("unexpected [%c] after a number", s.text[s.pos])
	}
	return rest[:n]
}
