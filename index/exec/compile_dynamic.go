package exec

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// A query on a Dynamic field compares each value by its own type: a number as a number, a date as a date, and a string
// by its words or as a whole. The learned Kind of the field only decides whether a query is rejected because no value
// could match it, and how a range with numeric bounds treats a field that has nothing but text.

// dynamic compiles a leaf on a Dynamic field.
func (c *compiler) dynamic(f mapping.Field, q dsl.Query) (node, error) {
	d := dynamicCompiler{compiler: c, field: f, words: f.Words() && !c.mapping.mapping.IsKeyword(q.(dsl.Leaf).FieldName())}
	if summary, known := c.mapping.mapping.Summary(f); known && !summary.Mixed {
		d.only = summary.Kind
	}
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
	words bool         // strings are also found by their words
	only  mapping.Kind // the kind of all known values; 0 if there are none, or several kinds
}

func (d *dynamicCompiler) leaf(q dsl.Query) (node, error) {
	switch q := q.(type) {
	case dsl.Range:
		return d.rangeOf(q)
	case dsl.Term:
		if q.CaseInsensitive {
			p, err := newFoldedTerm(q.Value.Text)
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
		return textNode{field: d.field, pattern: prefixPattern(q.Text)}, nil
	case dsl.Prefix:
		p, err := newPrefix(q.Value, q.CaseInsensitive)
		return d.spelled(q, p, q.Folded, err)
	case dsl.Wildcard:
		p, err := newWildcard(q.Pattern, q.CaseInsensitive)
		return d.spelled(q, p, q.Folded, err)
	case dsl.Regexp:
		p, err := newRegexp(q.Pattern, q.CaseInsensitive, d.limits.Memory)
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

// check rejects a value that cannot be equal to any value of the field, as Elasticsearch does.
func (d *dynamicCompiler) check(text string) (err error) {
	if d.part {
		return nil
	}
	switch d.only {
	case mapping.Long, mapping.Double, mapping.Boolean:
		_, err = d.exact(mapping.Field{Path: d.field.Path, Kind: d.only}, text)
	case mapping.Date:
		if _, is := mapping.ParseTime(text); !is {
			_, err = d.date(mapping.Field{Path: d.field.Path, Kind: d.only}, text)
		}
	}
	return err
}

// typed returns the number or boolean, and the dates, that text names. Each is nil if it names none.
func (d *dynamicCompiler) typed(text string) (scalar, dates node) {
	if term, ok := mapping.ScalarTerm(text); ok && !d.field.OnlyStrings() {
		scalar = termNode{d.field, term}
	}
	if !d.field.Words() || !mayBeDate(text) {
		return scalar, nil
	}
	low, high, err := dsl.DateSpan(dsl.Value{Kind: dsl.String, Text: text}, d.search.Now)
	if ms, is := mapping.ParseTime(text); err != nil && is {
		low, high, err = ms, ms, nil
	}
	switch {
	case err == nil && scalar == nil:
		dates = d.between(low, high)
	case err == nil:
		dates = rangeNode{d.field, d.field.DateRange(low, high)}
	}
	return scalar, dates
}

// between matches the dates from first to last, and the numbers that are such times in ms.
func (d *dynamicCompiler) between(first, last int64) node {
	numbers, quoted, _ := mapping.NumberRanges(millisBound(first), millisBound(last))
	return anyOf(rangeNode{d.field, d.field.DateRange(first, last)}, rangeNode{d.field, numbers}, rangeNode{d.field, quoted})
}

// mayBeDate is false for numbers that are neither a year nor a time in ms. Ids and counts then need no date clause,
// which could not be narrowed down by words if the records have to be read.
func mayBeDate(text string) bool {
	n, err := strconv.ParseFloat(text, 64)
	return err != nil || n >= 1900 && n < 2200 || n >= 1e11 && n < 1e13
}

// equal matches the documents that have one of the values, whole or as a word.
func (d *dynamicCompiler) equal(values ...dsl.Value) (node, error) {
	var whole, words []string
	var others []node
	for _, v := range values {
		if err := cmp.Or(d.limits.Memory.Add(textBytes(d.field, "", v.Text)), d.check(v.Text)); err != nil {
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
			others = append(others, textNode{field: d.field, pattern: equalPattern(mapping.KeyTerm([]byte(v.Text))), equal: v.Text})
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
	if p, ok := networkOf(text); ok && d.field.Words() {
		return textNode{field: d.field, pattern: p, noLong: true}
	}
	return nil
}

// analyzed compiles a match or a phrase. If each is true, any of its words may name a number, as in status:(200 404).
func (d *dynamicCompiler) analyzed(q dsl.Query, text string, each bool) (node, error) {
	if !d.words || d.isPunctuation(d.field, q) {
		if m, is := q.(dsl.Match); is && m.LastPrefix {
			return textNode{field: d.field, pattern: prefixPattern(text)}, nil
		} else if is {
			return d.near(q, text, m.Fuzziness, m.PrefixLength, false)
		}
		return d.equal(dsl.Value{Kind: dsl.String, Text: text})
	}
	named := []string{text}
	if _, isDate := mapping.ParseTime(text); each && !isDate && strings.ContainsFunc(text, unicode.IsSpace) {
		named = strings.Fields(text)
	}
	words, err := d.onWords(q)
	nodes := []node{words}
	for _, one := range named {
		err = cmp.Or(err, d.check(one))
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
	p, err := newFuzzy(text, edits, prefix)
	return d.spelled(q, p, folded, err)
}

// spelled is the documents with a word that q matches, or a whole value that p matches. A query string, which is
// folded, looks at the words of strings only, unless its pattern spans words.
func (d *dynamicCompiler) spelled(q dsl.Query, p pattern, folded bool, err error) (node, error) {
	if err != nil {
		return nil, err
	}
	whole := textNode{field: d.field, pattern: p}
	if !d.words {
		return whole, nil
	}
	whole.noStrings, whole.noLong = folded, matchesInOneWord(p)
	if spansWords(q) {
		whole.noStrings = false
		whole.pattern, err = d.valuePattern(q)
		if err != nil {
			return nil, err
		}
	}
	words, err := d.onWords(q)
	return anyOf(words, whole), err
}

// matchesInOneWord reports whether a value that p matches always has a word that p matches: p is a part of a word with
// no more than a star at each end. Long values need not be read from their records then.
func matchesInOneWord(p pattern) bool {
	var literal string
	switch p := p.(type) {
	case prefixPattern:
		literal = string(p)
	case wildcard:
		for i, r := range p.runes {
			if r >= 0 || r == anyRune || i > 0 && i < len(p.runes)-1 {
				literal += string(r)
			}
		}
	case fuzzyPattern:
		return len(p.text) < 32 // no long value is within two edits
	}
	return literal != "" && len(literal) < 32 && strings.Trim(literal, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

// rangeOf compares numbers if the bounds are numbers, dates if they are dates, and else whole values as text.
func (d *dynamicCompiler) rangeOf(q dsl.Range) (node, error) {
	f := d.field
	low, high := rangeBound(f, q.GT, q.GTE, false), rangeBound(f, q.LT, q.LTE, false)
	first, last, notDates := withISODates(q).Dates(d.search.Now)
	numbers, quoted, numeric := mapping.NumberRanges(low, high)
	asText := func() node {
		interval, _ := mapping.Field{Kind: mapping.Keyword}.Range(low, high)
		return textNode{field: f, pattern: intervalPattern(interval), noNumbers: numeric}
	}
	if addresses, err := (mapping.Field{Kind: mapping.IP}).Range(low, high); err == nil && f.Words() {
		return constantNode{textNode{field: f, pattern: addressPattern{interval: addresses}, noLong: true}}, d.checkRange(low, high, notDates, numeric)
	}
	var nodes []node
	switch {
	case f.OnlyStrings():
		nodes = []node{asText()}
	case numeric && (!f.Words() || d.only == mapping.Keyword):
		nodes = []node{rangeNode{f, numbers}, asText()}
	case !f.Words():
		nodes = []node{asText()}
	case numeric:
		nodes = []node{rangeNode{f, numbers}, rangeNode{f, quoted}}
		if notDates == nil {
			nodes = append(nodes, rangeNode{f, f.DateRange(first, last)})
		}
	case notDates == nil:
		nodes = []node{d.between(first, last)}
	default:
		nodes = []node{asText()}
	}
	return constantNode{anyOf(nodes...)}, d.checkRange(low, high, notDates, numeric)
}

func (d *dynamicCompiler) checkRange(low, high *mapping.Bound, notDates error, numeric bool) error {
	if d.part {
		return nil
	}
	switch d.only {
	case mapping.Long, mapping.Double:
		_, err := mapping.Field{Path: d.field.Path, Kind: d.only}.Range(low, high)
		return misfit(err)
	case mapping.Date:
		return misfit(notDates)
	case mapping.Keyword:
		if d.field.Words() && notDates == nil && !numeric {
			return misfit(refusef(dsl.IllegalArgument, "the bounds of the range on field [%s] are dates, but none of its "+
				"values is a date in a known format; use [%[1]s.keyword] to compare them as text", d.field.Path))
		}
	}
	return nil
}

// withISODates rewrites bounds that are dates as loggers write them, which the default format does not read.
func withISODates(q dsl.Range) dsl.Range {
	for _, v := range []*dsl.Value{&q.GT, &q.GTE, &q.LT, &q.LTE} {
		if ms, is := mapping.ParseTime(v.Text); is && q.Format == "" {
			if _, _, err := dsl.DateSpan(*v, time.Time{}); err != nil {
				v.Text = strconv.FormatInt(ms, 10)
			}
		}
	}
	return q
}

// millisBound is one end of the result of dsl.Range.Dates.
func millisBound(ms int64) *mapping.Bound {
	if ms == math.MinInt64 || ms == math.MaxInt64 {
		return nil
	}
	return &mapping.Bound{Text: strconv.FormatInt(ms, 10)}
}
