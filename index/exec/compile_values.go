package exec

import (
	"cmp"
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// A query must find the same records with a named field, a field pattern and the default field. The default field is
// usually mapping.ValueField, which has only words. This file adds what words cannot express: patterns that span
// punctuation, networks, values without words, dates and ranges.

// valueNode is the documents with a value of a Text field that a pattern matches as a whole.
type valueNode struct {
	field      mapping.Field
	pattern    pattern.Pattern
	candidates node // every match is among them
}

func (n valueNode) matchedBy(x *recordReader) bool {
	return slices.ContainsFunc(x.of(n.field), func(v recordValue) bool { return n.pattern.Score(v.text) > 0 })
}

func (o *opener) values(n valueNode) (cursor, error) {
	candidates, err := o.open(n.candidates, false, maybe)
	if _, tooMany := errors.AsType[*dsl.Error](err); tooMany {
		candidates, err = o.every()
	}
	if err != nil || o.chunk.Record == nil || isEmpty(candidates) {
		return emptyCursor{}, err
	}
	records := o.newDecider(n)
	paths, err := o.newAnyPath(n.field, required(n.candidates), patternTest(n.pattern))
	return scored{newChecked(candidates, func(doc uint64) (bool, error) { return paths.holds(doc, records, n) }), 1}, err
}

// textLeaf is a query on a mapped Text field. words is what it finds among the field's words.
func (c *compiler) textLeaf(f mapping.Field, q dsl.Leaf, words node) (node, error) {
	m := c.mapping.mapping
	if r, is := q.(dsl.Range); is && r.Folded && f.Path == mapping.ValueField && (m.Dynamic() || len(m.Config().Fields) > 1) {
		return c.rangeOfAnyField(r)
	}
	whole, err := c.wholeValue(f, q, words)
	if err != nil {
		return nil, err
	}
	nodes := []node{words, whole}
	if text, ok := textOf(q); ok && f.Path == mapping.ValueField {
		typed, typedError := c.typedValues(f, text)
		analyzed, err := c.otherAnalyzers(f, q, words)
		return anyOf(slices.Concat(nodes, typed, analyzed)...), cmp.Or(typedError, err)
	}
	return anyOf(nodes...), nil
}

// otherAnalyzers compiles q for the texts whose words differ from those of value, as stems do. words is q on value.
func (c *compiler) otherAnalyzers(value mapping.Field, q dsl.Query, words node) (nodes []node, _ error) {
	if _, dropped := words.(droppedNode); dropped { // the analyzer keyword would make a word of the & in a & b
		return nil, nil
	}
	for _, mapped := range c.mapping.mapping.Config().Fields {
		if mapped.Kind != mapping.Text || mapped.Analyzer == value.Analyzer {
			continue
		}
		f, _ := c.mapping.Field(mapped.Path)
		n, err := c.on(f, q)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// textOf returns the text of a query that looks for a value.
func textOf(q dsl.Query) (text string, ok bool) {
	switch q := q.(type) {
	case dsl.Match:
		return q.Text, !q.LastPrefix && q.Analyzer == ""
	case dsl.MatchPhrase:
		return q.Text, q.Analyzer == ""
	}
	return "", false
}

// wholeValue returns the values of f that q matches as a whole, or nil if their words are enough.
func (c *compiler) wholeValue(f mapping.Field, q dsl.Query, words node) (node, error) {
	n := valueNode{field: f, candidates: allNode{}}
	standard := f.Analyzer == mapping.DefaultAnalyzer
	text, _ := textOf(q)
	addresses, isNetwork := networkOf(text)
	switch {
	case isNetwork:
		n.pattern = addresses
		if standard && !strings.Contains(text, ":") { // an IPv4 address is one word
			return addressWords(f, text), nil
		}
	case c.isPunctuation(f, q) && (text == "" || f.Path != mapping.ValueField):
		n.pattern = pattern.Equal(text)
	case c.isPunctuation(f, q):
		run, err := pattern.NewRun(quoteWildcards(text), false)
		run.Spaced = true
		return containing(f, run), err
	case isPasted(q):
		n.pattern, n.candidates = pastedRun(f, q.(dsl.Wildcard))
	case spansWords(q):
		var err error
		n.pattern, err = c.valuePattern(q)
		if err != nil {
			return nil, err
		}
		others := boolNode{filter: []node{allNode{}}, mustNot: []node{words}}
		if standard {
			others.filter[0] = wordsOfPattern(f, n.pattern)
		}
		n.candidates = others
	default:
		return nil, nil
	}
	return n, nil
}

// isPunctuation reports whether q is a part of a query string that has no words, but asks for a value such as "-".
// In a text field, or without quotes, it does so only if the query has nothing else: a & b is a search for two words.
func (c *compiler) isPunctuation(f mapping.Field, q dsl.Query) bool {
	hasNoWords := func(text string) bool { return len(mapping.Analyze(mapping.DefaultAnalyzer, []byte(text))) == 0 }
	if phrase, is := q.(dsl.MatchPhrase); is && phrase.LeftOut && (c.literal || f.Kind == mapping.Dynamic) {
		return hasNoWords(phrase.Text) && !(mutant.On(mutant.EmptyPhraseDropped) && phrase.Text == "")
	}
	m, is := q.(dsl.Match)
	return is && m.LeftOut && c.literal && hasNoWords(m.Text)
}

var quoteWildcards = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`).Replace

// isPasted reports whether q is a pattern for single words whose wildcards may also stand for the punctuation
// between words, as in read?timeout, or for themselves, as in cart?id or why?.
func isPasted(q dsl.Query) bool {
	w, is := q.(dsl.Wildcard)
	return is && w.Folded && !spansWords(q) && strings.ContainsAny(strings.Trim(w.Pattern, "*"), "*?")
}

// addressWords matches the words of f that are addresses of an IPv4 network.
func addressWords(f mapping.Field, network string) node {
	addresses, _ := networkOf(network)
	return patternNode{f, addressPattern{interval: addresses.interval, prefix: sharedOctets(network)}}
}

// regexpSyntax matches the parts of a regular expression that are not literal punctuation.
var regexpSyntax = regexp.MustCompile(`\\([^\pL\pN_])|\\.|\[(?:\\.|[^\]])*\]|\{[^}]*\}|[.*+?|()]`)

// spansWords reports whether q is a pattern of a query string with a character that separates words, or with several words of a
// script without spaces.
func spansWords(q dsl.Query) bool {
	literal := ""
	if w, is := q.(dsl.Wildcard); is && w.Folded {
		literal = strings.NewReplacer("*", "", "?", "").Replace(w.Pattern)
	} else if r, is := q.(dsl.Regexp); is && r.Folded {
		literal = regexpSyntax.ReplaceAllString(r.Pattern, "$1")
	}
	separates := func(r rune) bool {
		return r != '_' && !unicode.IsLetter(r) && !unicode.IsNumber(r) && !unicode.IsMark(r)
	}
	return strings.ContainsFunc(literal, separates) || len(mapping.Analyze(mapping.DefaultAnalyzer, []byte(literal))) > 1
}

// valuePattern compiles a query for which spansWords is true. It ignores case, like the rest of a query string.
func (c *compiler) valuePattern(q dsl.Query) (pattern.Pattern, error) {
	if r, is := q.(dsl.Regexp); is {
		return pattern.NewRegexp(r.Pattern, true, c.limits.Memory)
	}
	return pattern.NewRun(q.(dsl.Wildcard).Pattern, true)
}

// pastedRun returns the run for a pattern for which isPasted is true, and a query on the words of f that all its matches have.
func pastedRun(f mapping.Field, q dsl.Wildcard) (pattern.Run, node) {
	if f.Analyzer != mapping.DefaultAnalyzer {
		return pattern.NewPasted(q.Pattern), allNode{}
	}
	return pattern.NewPasted(q.Pattern), wordsOfWildcard(f, []rune(q.Pattern))
}

// wordsOfPattern returns a query on the words of f. Any value that matches p also matches that query.
func wordsOfPattern(f mapping.Field, p pattern.Pattern) node {
	return wordsOfWildcard(f, pattern.Runes(p))
}

// wordsOfWildcard returns a query on the words of f. Any value that matches the runes of a wildcard also matches that
// query.
func wordsOfWildcard(f mapping.Field, runes []rune) node {
	var text strings.Builder
	for _, r := range runes {
		if r < 0 || r >= utf8.RuneSelf { // other scripts have their own word boundaries and case folding
			r = 0
		}
		text.WriteRune(unicode.ToLower(r))
	}
	inWord := func(r rune) bool { return pattern.IsLetter(r) || unicode.IsDigit(r) || r == '_' }
	var whole []node
	for piece := range strings.FieldsFuncSeq(text.String(), func(r rune) bool { return r != 0 && r != '.' && !inWord(r) }) {
		if !strings.Contains(piece, "\x00") {
			whole = append(whole, allWords(piece, f))
		}
	}
	if n := allImplied(whole); n != nil {
		return n
	}
	longest := ""
	for run := range strings.FieldsFuncSeq(text.String(), func(r rune) bool { return !inWord(r) }) {
		if len(run) > len(longest) {
			longest = run
		}
	}
	if longest == "" {
		return allNode{}
	}
	return patternNode{f, pattern.FromRunes(slices.Concat([]rune{pattern.AnyText}, []rune(longest), []rune{pattern.AnyText}), false)}
}

// typedValues returns the queries for the dates, addresses and numbers that text stands for, where the words of value differ
// from it.
func (c *compiler) typedValues(value mapping.Field, text string) (nodes []node, err error) {
	if term, isScalar := mapping.ScalarTerm(text); isScalar {
		if usual, ok := mapping.Spelling([]byte(term)); ok && usual != text && strings.ContainsAny(text, ".") {
			nodes = append(nodes, allWords(usual, value))
		}
		return nodes, nil
	}
	kind := mapping.IP
	_, isDate := mapping.ParseTime(text)
	first, last, _ := c.period(value, text)
	if isDate {
		overflowed := constantNode{termNode{mapping.Field{Path: mapping.OverflowField}, mapping.OverflowTerm}}
		kind, nodes = mapping.Date, []node{valueNode{value, datePattern{first, last}, overflowed}}
	} else if _, err := netip.ParseAddr(text); err != nil || !strings.Contains(text, ":") {
		return nil, nil
	}
	if day, ok := mapping.DayOf(text); ok && c.mapping.mapping.HidesTime() { // the day shows that the time is not that of the record's arrival
		event, _ := c.mapping.Field("@timestamp")
		nodes = append(nodes, constantNode{allImplied([]node{inField(event, rangeNode{event, event.DateRange(first, last)}), allWords(day, value)})})
	}
	for _, listed := range c.mapping.mapping.Fields() {
		if listed.Kind != kind && !(listed.Mixed && isDate) {
			continue
		}
		f, _ := c.mapping.Field(listed.Path)
		if f.Kind == mapping.Dynamic { // a number that nothing marks as a time is none
			nodes = append(nodes, fieldNode{field: f, node: rangeNode{f, f.DateRange(first, last)}})
			continue
		}
		n, err := c.node(dsl.Lenient{Query: dsl.Term{Field: f.Path, Value: dsl.Value{Kind: dsl.String, Text: text}}})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// datePattern is the strings that are dates from first to last.
type datePattern struct{ first, last int64 }

func (datePattern) Anchored() bool { return false }
func (datePattern) Start() string  { return "" }

func (p datePattern) Score(text string) float64 {
	ms, isDate := mapping.ParseTime(text)
	return oneIf(isDate && p.first <= ms && ms <= p.last)
}

// everyField is a pattern. dsl.AllFields means only the default fields.
const everyField = "**"

// rangeOfAnyField is a range without a field. Numeric bounds are compared only with numbers, and dates with dates.
func (c *compiler) rangeOfAnyField(q dsl.Range) (node, error) {
	numbers, quoted, numeric := mapping.NumberRanges(
		rangeBound(mapping.Field{}, q.GT, q.GTE, false), rangeBound(mapping.Field{}, q.LT, q.LTE, false))
	first, last, notDates := q.Dates(c.search.Now)
	dates := notDates == nil && !numeric
	paths := c.mapping.Expand(everyField)
	if dates {
		paths = append(paths, "@timestamp")
	}
	var nodes []node
	for _, path := range paths {
		f, _ := c.mapping.Field(path)
		if text, _ := c.mapping.mapping.ResolveText(path); text.Kind == mapping.Text {
			f = text
		}
		isNumber := f.Kind == mapping.Long || f.Kind == mapping.Double
		switch {
		case f.Kind == mapping.Dynamic && numeric:
			nodes = append(nodes, fieldNode{field: f, node: anyOf(rangeNode{f, numbers}, rangeNode{f, quoted})})
		case f.Kind == mapping.Dynamic && dates:
			nodes = append(nodes, fieldNode{field: f, node: rangeNode{f, f.DateRange(first, last)}})
		case path != mapping.ValueField && isNumber == numeric && isDate(f.Kind) == dates:
			q.Field = path
			n, err := c.node(dsl.Lenient{Query: q})
			if err != nil {
				return nil, err
			}
			nodes = append(nodes, n)
		}
	}
	return constantNode{anyOf(nodes...)}, nil
}

// addressPattern is the strings that are addresses in an interval of mapping.IPTerm.
type addressPattern struct {
	interval mapping.Interval
	prefix   string // of all strings that are worth testing
	inText   bool   // it also matches a string with such an address among other text
}

// sharedOctets returns how all addresses of an IPv4 network begin: 10.112. for 10.112.0.0/20.
func sharedOctets(network string) string {
	p, err := netip.ParsePrefix(network)
	if err != nil || !p.Addr().Is4() {
		return ""
	}
	return strings.Join(strings.SplitAfter(p.Addr().String(), ".")[:p.Bits()/8], "")
}

func networkOf(text string) (p addressPattern, ok bool) {
	if !strings.Contains(text, "/") {
		return p, false
	}
	p.interval, ok = mapping.PrefixRange(text)
	p.inText = strings.Contains(text, ":") // an IPv4 address is a word
	return p, ok
}

func (p addressPattern) Score(term string) float64 {
	if p.inText && strings.Count(term, ":") > 1 {
		p.inText = false
		for run := range strings.FieldsFuncSeq(term, func(r rune) bool { return r != ':' && r != '.' && !pattern.IsLetter(r) && !unicode.IsDigit(r) }) {
			if p.Score(strings.TrimRight(run, ".")) > 0 {
				return 1
			}
		}
		return 0
	}
	const longest = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255")
	if len(term) > longest || !strings.ContainsAny(term, ".:") {
		return 0
	}
	a, err := netip.ParseAddr(term)
	return oneIf(err == nil && p.interval.Contains([]byte(mapping.IPTerm(a))))
}

func (addressPattern) Anchored() bool  { return false }
func (p addressPattern) Start() string { return p.prefix }
