package dsl

import (
	"fmt"
	"slices"
	"strconv"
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
// Some text without spaces is one word here, although Lucene would parse it as syntax: an address with a port, a URL, a
// time, std::vector, and a path that cannot be a regular expression. See typed.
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
		p.err.Line, p.err.Col = 0, 0 // the text is not a request body
		return nil, p.err
	}
	return q, nil
}

// queryStringSpecials cannot start a word unless they are escaped. Only '+' and '-' can occur inside one.
const queryStringSpecials = " \t\n\r+-!():^[]\"{}~*?/"

// stringParser is a recursive descent parser for one query string.
type stringParser struct {
	stringLeaves
	text string
	pos  int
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
	s.pos = len(s.text) - len(strings.TrimLeft(s.rest(), " \t\n\r\u3000"))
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
		conjunction := s.conjunction(len(list.queries) > 0)
		modifier := s.modifier()
		if s.rest() == "" || s.rest()[0] == ')' {
			s.fail("a clause is missing")
			break
		}
		start := s.pos
		list.add(conjunction, modifier, s.clause(in, conjunction == noConjunction && modifier == noModifier), s.o.operator)
		texts, hasOr = append(texts, strings.TrimSpace(s.text[start:s.pos])), hasOr || conjunction == orConjunction
	}
	if hasOr && s.p.reading == "" {
		s.p.reading = list.reading(texts)
	}
	if s.p.reading == "" {
		s.p.reading = lowercaseOperator(texts, in.explicit)
	}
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
	case s.next('+'):
		m = required
	case s.next('-'), s.next('!'), s.keyword("NOT"):
		m = prohibited
	}
	s.space()
	return m
}

// clause parses a group or a term, optionally with a field. With together, adjacent words form one clause.
func (s *stringParser) clause(in scope, together bool) Query {
	if field, ok := s.field(in); ok {
		if field == "_exists_" {
			return s.boosted(s.exists())
		}
		in, together = scope{fields: []fieldBoost{{field: field, boost: 1}}, explicit: true}, false
	}
	if s.keyword("AND", "OR", "NOT", "&&", "||") {
		s.fail("a clause is missing")
		return MatchNone{}
	}
	if s.next('(') {
		return s.boosted(s.group(in))
	}
	return s.term(in, together && s.o.minimumShouldMatch == "")
}

func (s *stringParser) group(in scope) Query {
	defer s.p.leave()
	if !s.p.enter(s.at) {
		s.pos = len(s.text)
		return MatchNone{}
	}
	q := s.clauses(in)
	if !s.next(')') {
		s.fail("a closing parenthesis is missing")
	}
	return q
}

// field consumes a name and a colon, if they come next.
func (s *stringParser) field(in scope) (name string, ok bool) {
	if name := numberField(s.rest()); name != "" && !in.explicit {
		s.pos += len(name) + len(":")
		return name, true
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

// clauseList gathers the clauses of one level as Lucene's classic parser does.
type clauseList struct {
	queries []Query
	occurs  []modifier
}

// add appends a clause, and may change the previous one: AND makes it required, and OR makes it optional if AND is the
// default.
func (l *clauseList) add(c conjunction, m modifier, q Query, operator Operator) {
	if last := len(l.occurs) - 1; last >= 0 && l.occurs[last] != prohibited {
		switch {
		case c == andConjunction:
			l.occurs[last] = required
		case c == orConjunction && operator == And:
			l.occurs[last] = noModifier
		}
	}
	switch {
	case m == prohibited:
	case operator == And && c == orConjunction: // Lucene ignores a + here
		m = noModifier
	case operator == And || c == andConjunction:
		m = required
	}
	l.queries = append(l.queries, q)
	l.occurs = append(l.occurs, m)
}

// reading explains a list with an OR that does not offer alternatives, because AND and OR have no precedence. It is
// empty for any other list. texts has the text of each clause.
func (l *clauseList) reading(texts []string) string {
	var by [prohibited + 1][]string
	for i, m := range l.occurs {
		by[m] = append(by[m], texts[i])
	}
	if len(by[required]) == 0 || len(by[noModifier]) == 0 {
		return ""
	}
	return fmt.Sprintf("AND and OR have no precedence, so a record must match %.200s, and need not match %.200s. "+
		"Use parentheses for another meaning.", strings.Join(by[required], " AND "), strings.Join(by[noModifier], " OR "))
}

// lowercaseOperator explains a word such as "or" beside a clause with a field, where Kibana's query language has an
// operator. It is empty for plain words, such as: file not found.
func lowercaseOperator(texts []string, inField bool) string {
	if !inField && !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, ":") }) {
		return ""
	}
	for _, text := range texts {
		if strings.ContainsAny(text, `"(/[{`) {
			continue
		}
		for word := range strings.FieldsSeq(text) {
			if word == "or" || word == "and" || word == "not" {
				return fmt.Sprintf("%q is a word to find. For the operator, write %s.", word, strings.ToUpper(word))
			}
		}
	}
	return ""
}

func (l *clauseList) query() Query {
	if len(l.queries) == 1 && l.occurs[0] != prohibited {
		return l.queries[0]
	}
	var b Bool
	for i, q := range l.queries {
		switch l.occurs[i] {
		case required:
			b.Must = append(b.Must, q)
		case prohibited:
			b.MustNot = append(b.MustNot, q)
		default:
			b.Should = append(b.Should, q)
		}
	}
	return b
}

// escaped parses what follows a backslash: one character, or u and four hex digits.
func (s *stringParser) escaped() string {
	rest := s.rest()
	if rest == "" {
		s.fail("a backslash takes the next character literally, and there is none")
		return ""
	}
	if rest[0] == 'u' {
		code, err := strconv.ParseUint(rest[1:min(5, len(rest))], 16, 16)
		if err != nil || len(rest) < 5 {
			s.fail("\\u needs four hexadecimal digits")
			return ""
		}
		s.pos += 5
		return string(rune(code))
	}
	_, size := utf8.DecodeRuneInString(rest)
	s.pos += size
	return rest[:size]
}
