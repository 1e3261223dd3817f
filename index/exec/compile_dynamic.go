package exec

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
)

// A query on a Dynamic field compares each value by its own type: a number as a number, a date as a date, and a string
// by its words or as a whole. What other records have in the field never decides a match.

// dynamic compiles a leaf on a Dynamic field.
func (c *compiler) dynamic(f mapping.Field, q dsl.Query) (node, error) {
	d := dynamicCompiler{compiler: c, field: f, words: f.Words() && !c.mapping.mapping.IsKeyword(q.(dsl.Leaf).FieldName())}
	n, err := d.leaf(q)
	return inField(f, n), err
}

// inField returns n as a fieldNode, unless it does not depend on the values of f.
func inField(f mapping.Field, n node) node {
	switch n.(type) {
	case nil, noneNode, allNode, droppedNode:
		return n
	}
	return fieldNode{field: f, node: n}
}

type dynamicCompiler struct {
	*compiler
	field mapping.Field
	words bool // strings are also found by their words
}

func (d *dynamicCompiler) leaf(q dsl.Query) (node, error) {
	switch q := q.(type) {
	case dsl.Range:
		return d.rangeOf(q)
	case dsl.Term:
		if q.CaseInsensitive {
			p, err := pattern.NewFoldedTerm(q.Value.Text)
			return d.spelled(q, p, false, err)
		}
		return d.equal(q.Value)
	case dsl.Terms:
		n, err := d.equal(q.Values...)
		return constantNode{n}, err
	case dsl.Match:
		return d.analyzed(q, q.Text, q.Operator == dsl.Or && q.MinimumShouldMatch == "")
	case dsl.MatchPhrase:
		return d.analyzed(q, q.Text, false)
	case dsl.MatchPhrasePrefix:
		if d.words {
			return d.onWords(q)
		}
		return textNode{field: d.field, pattern: pattern.Prefix(q.Text)}, nil
	case dsl.Prefix:
		p, err := pattern.NewPrefix(q.Value, q.CaseInsensitive)
		return d.spelled(q, p, q.Folded, err)
	case dsl.Wildcard:
		p, err := pattern.NewWildcard(q.Pattern, q.CaseInsensitive)
		return d.spelled(q, p, q.Folded, err)
	case dsl.Regexp:
		p, err := pattern.NewRegexp(q.Pattern, q.CaseInsensitive, d.limits.Memory)
		return d.spelled(q, p, q.Folded, err)
	case dsl.Fuzzy:
		return d.near(q, q.Value, q.Fuzziness, q.PrefixLength, q.Folded)
	}
	return nil, notKnown(q)
}

func (d *dynamicCompiler) onWords(q dsl.Query) (node, error) { return d.on(d.field.WordField(), q) }

// anyOf matches the documents of any of nodes, with the best score among them.
func anyOf(nodes ...node) node {
	var some []node
	dropped := false
	for _, n := range nodes {
		switch n.(type) {
		case nil, noneNode:
		case droppedNode:
			dropped = true
		default:
			some = append(some, n)
		}
	}
	switch {
	case len(some) == 1:
		return some[0]
	case len(some) > 1:
		return disMaxNode{nodes: some}
	case dropped:
		return droppedNode{}
	}
	return noneNode{}
}

// typed returns the number or boolean, and the dates, that text names. Each is nil if it names none.
func (d *dynamicCompiler) typed(text string) (scalar, dates node) {
	if term, ok := mapping.ScalarTerm(text); ok && !d.field.OnlyStrings() {
		scalar = termNode{d.field, term}
	}
	if !d.field.Words() || !mayBeDate(text) {
		return scalar, nil
	}
	low, high, err := d.period(d.field, text)
	switch {
	case err == nil && scalar == nil:
		dates = timesBetween(d.field, low, high)
	case err == nil:
		dates = rangeNode{d.field, d.field.DateRange(low, high)}
	}
	return scalar, dates
}

// mayBeDate is false for numbers that are neither a year nor a Unix time of our age. Ids and counts then need no date clause,
// which could not be narrowed down by words if the records have to be read.
func mayBeDate(text string) bool {
	n, err := strconv.ParseFloat(text, 64)
	return err != nil || n >= 1900 && n < 2200 || n >= 1e9 && n < 1e10 || n >= 1e11 && n < 1e13
}

// equal matches the documents that have one of the values, whole or as a word.
func (d *dynamicCompiler) equal(values ...dsl.Value) (node, error) {
	var whole, words []string
	var others []node
	for _, v := range values {
		if err := d.limits.Memory.Add(textBytes(d.field, "", v.Text)); err != nil {
			return nil, err
		}
		scalar, dates := d.typed(v.Text)
		if n, is := scalar.(termNode); is {
			whole = append(whole, n.term)
		}
		if dates != nil {
			others = append(others, dates)
		}
		term, _, _ := d.field.Term(v.Text)
		whole, words = append(whole, term), append(words, mapping.KeyTerm([]byte(v.Text)))
		others = append(others, d.network(v.Text))
		if d.field.MayBeInRecord(v.Text) {
			others = append(others, textNode{field: d.field, pattern: pattern.Equal(mapping.KeyTerm([]byte(v.Text))), equal: v.Text})
		}
	}
	others = append(others, anyTermOf(d.field, whole))
	if d.words {
		others = append(others, anyTermOf(d.field.WordField(), words))
	}
	return anyOf(others...), nil
}

// network is the strings that are addresses in the network that text names, or nil if it names none.
func (d *dynamicCompiler) network(text string) node {
	if a, err := netip.ParseAddr(text); err == nil && a.Is6() { // it has many spellings
		text = a.WithZone("").String() + "/128"
	}
	p, ok := networkOf(text)
	switch {
	case !ok || !d.field.Words():
		return nil
	case d.words && !strings.Contains(text, ":"): // an IPv4 address is one word
		return addressWords(d.field.WordField(), text)
	}
	return textNode{field: d.field, pattern: p, noLong: !p.inText}
}

// analyzed compiles a match or a phrase. If each is true, any of its words may name a number, as in status:(200 404).
func (d *dynamicCompiler) analyzed(q dsl.Query, text string, each bool) (node, error) {
	if !d.words || d.isPunctuation(d.field, q) {
		if m, is := q.(dsl.Match); is && m.LastPrefix {
			return textNode{field: d.field, pattern: pattern.Prefix(text)}, nil
		} else if is {
			return d.near(q, text, m.Fuzziness, m.PrefixLength, false)
		}
		return d.equal(dsl.Value{Kind: dsl.String, Text: text})
	}
	named := []string{text}
	_, isDate := mapping.ParseTime(text)
	if each && !isDate && strings.ContainsFunc(text, unicode.IsSpace) {
		named = strings.Fields(text)
	}
	words, err := d.onWords(q)
	if isDate {
		words, err = d.onWords(dsl.MatchPhrase{Text: text})
		if phrase, is := words.(phraseNode); is {
			phrase.isDate = true
			words = phrase
		}
	}
	if a, notAddress := netip.ParseAddr(text); notAddress == nil && a.Is6() { // ::1 is not the word 1
		words = nil
	}
	nodes := []node{words}
	for _, one := range named {
		scalar, dates := d.typed(one)
		nodes = append(nodes, scalar, dates, d.network(one))
	}
	return anyOf(nodes...), err
}

// near compiles a fuzzy query.
func (d *dynamicCompiler) near(q dsl.Query, text string, fuzziness dsl.Fuzziness, prefix int, folded bool) (node, error) {
	edits := fuzziness.Edits(text)
	if edits == 0 {
		if folded && d.words {
			text = d.field.WordField().Fold(text)
		}
		return d.equal(dsl.Value{Kind: dsl.String, Text: text})
	}
	p, err := pattern.NewFuzzy(text, edits, prefix)
	return d.spelled(q, p, folded, err)
}

// spelled is the documents with a word that q matches, or a whole value that p matches. A query string, which is
// folded, looks at the words of strings only, unless its pattern spans words.
func (d *dynamicCompiler) spelled(q dsl.Query, p pattern.Pattern, folded bool, err error) (node, error) {
	if err != nil {
		return nil, err
	}
	whole := textNode{field: d.field, pattern: p}
	if !d.words {
		return whole, nil
	}
	whole.noStrings, whole.noLong = folded, pattern.MatchesInOneWord(p)
	if spansWords(q) {
		whole.noStrings = false
		whole.pattern, err = d.valuePattern(q)
		if err != nil {
			return nil, err
		}
	}
	var pasted node
	if isPasted(q) {
		run, candidates := pastedRun(d.field.WordField(), q.(dsl.Wildcard))
		pasted = boolNode{filter: []node{candidates}, must: []node{textNode{field: d.field, pattern: run}}}
	}
	words, err := d.onWords(q)
	return anyOf(words, whole, pasted), err
}

// rangeOf compares times if the range has a date format or its bounds are dates, numbers if they are numbers, and else whole
// values as text.
func (d *dynamicCompiler) rangeOf(q dsl.Range) (node, error) {
	f := d.field
	low, high := rangeBound(f, q.GT, q.GTE, false), rangeBound(f, q.LT, q.LTE, false)
	first, last, notDates := d.times(f, q)
	numbers, quoted, numeric := mapping.NumberRanges(low, high)
	asText := func() node {
		interval, _ := mapping.Field{Kind: mapping.Keyword}.Range(low, high)
		return textNode{field: f, pattern: pattern.Interval(interval), noNumbers: numeric}
	}
	addresses, notAddresses := mapping.Field{Kind: mapping.IP}.Range(low, high)
	var nodes []node
	switch {
	case notAddresses == nil && f.Words():
		nodes = []node{textNode{field: f, pattern: addressPattern{interval: addresses}, noLong: true}}
	case f.OnlyStrings() || !f.Words() && !numeric:
		nodes = []node{asText()}
	case numeric && !d.words:
		nodes = []node{rangeNode{f, numbers}, asText()}
	case notDates != nil && (q.Format != "" || isDateMath(low) || isDateMath(high)):
		return nil, misfit(notDates)
	case notDates == nil && (q.Format != "" || !numeric):
		nodes = []node{timesBetween(f, first, last)}
		if summary, known := d.mapping.mapping.Summary(f); known && !summary.Mixed && summary.Kind == mapping.Keyword {
			d.mapping.leaveOut(fmt.Errorf("the bounds of the range on field [%s] are dates, but none of its values is a date "+
				"in a known format; use [%[1]s.keyword] to compare them as text", f.Path))
		}
	case numeric && notDates == nil:
		nodes = []node{rangeNode{f, numbers}, rangeNode{f, quoted}, rangeNode{f, f.DateRange(first, last)}}
	case numeric:
		nodes = []node{rangeNode{f, numbers}, rangeNode{f, quoted}}
	default:
		nodes = []node{asText()}
	}
	return constantNode{anyOf(nodes...)}, nil
}

// dateMath matches a bound that is meant as a time, so that a typo in it is an error and not a comparison of texts.
var dateMath = regexp.MustCompile(`^now[-+/]|\|\||^(19|20)\d\d-\d\d-\d`)

func isDateMath(b *mapping.Bound) bool { return b != nil && dateMath.MatchString(b.Text) }
