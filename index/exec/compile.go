package exec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/pattern"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// compiler turns a dsl tree into nodes for one mapping.
type compiler struct {
	mapping *lookup
	topic   string
	search  *dsl.Search
	limits  Limits

	// part means that this compiles for one part of a search: a chunk, or one of several topics. Its fields may have
	// different kinds than those of other parts. A value that does not fit then matches none of its records, and a
	// field that cannot be aggregated has no values.
	part bool
	// literal means that the query has no words at all. See isPunctuation.
	literal bool
	// zone is the time zone of the query string that is being compiled.
	zone string
}

// query compiles q, whose fields may still be patterns.
func (c *compiler) query(q dsl.Query) (node, error) {
	if q == nil {
		return allNode{}, nil
	}
	return c.whole(dsl.ExpandFields(q, c.mapping.Expand))
}

// whole compiles a query that cannot be dropped.
func (c *compiler) whole(q dsl.Query) (node, error) {
	n, err := c.node(q)
	if _, dropped := n.(droppedNode); dropped && err == nil {
		c.literal = true
		n, err = c.node(q)
		c.literal = false
	}
	if _, dropped := n.(droppedNode); dropped {
		return noneNode{}, err
	}
	return n, err
}

func (c *compiler) node(q dsl.Query) (node, error) {
	if err := c.limits.Memory.Add(nodeCost); err != nil {
		return nil, err
	}
	switch q := q.(type) {
	case dsl.MatchAll:
		return allNode{}, nil
	case dsl.MatchNone:
		return noneNode{}, nil
	case dsl.IDs:
		return c.ids(q)
	case dsl.Exists:
		if c.mapping.mapping.Constant(q.Field) != "" {
			return allNode{}, nil
		}
		if q.Field == shownValue {
			return constantNode{anyOf(c.exists(q), isLine)}, nil
		}
		return c.exists(q), nil
	case dsl.Bool:
		return c.boolean(q)
	case dsl.DisMax:
		nodes, err := nodesOf(q.Queries, c.node)
		if len(nodes) == 0 && len(q.Queries) > 0 {
			return droppedNode{}, err
		}
		return disMaxNode{nodes, q.TieBreaker}, err
	case dsl.ConstantScore:
		return c.around(q.Query, func(inner node) node { return constantNode{inner} })
	case dsl.Boosted:
		return c.around(q.Query, func(inner node) node { return boostNode{inner, q.Boost} })
	case dsl.Lenient:
		return c.lenient(q)
	case dsl.Named:
		return c.named(q)
	}
	leaf, is := q.(dsl.Leaf)
	if !is {
		return nil, notKnown(q)
	}
	outer := c.zone
	c.zone = cmp.Or(zoneOf(leaf), outer)
	n, err := c.leaf(leaf)
	c.zone = outer
	var misfit *misfitError
	if c.coversSeveralTypes(leaf) && errors.As(err, &misfit) {
		_, isRange := leaf.(dsl.Range) // its other bound may fit
		if (misfit.mayMatch || isRange) && !c.mapping.expanded[leaf.FieldName()] {
			c.mapping.leaveOut(misfit.refusal)
		}
		return noneNode{}, nil
	}
	return n, err
}

// coversSeveralTypes reports whether q is also asked of other topics or fields, where a value may fit that does not fit here.
func (c *compiler) coversSeveralTypes(q dsl.Leaf) bool {
	return c.part || c.mapping.expanded[q.FieldName()]
}

// around compiles a query and applies wrap to the result.
func (c *compiler) around(q dsl.Query, wrap func(node) node) (node, error) {
	inner, err := c.node(q)
	if _, dropped := inner.(droppedNode); dropped || err != nil {
		return inner, err
	}
	return wrap(inner), nil
}

// nodesOf compiles queries, skipping those that compile to nothing.
func nodesOf(queries []dsl.Query, compile func(dsl.Query) (node, error)) ([]node, error) {
	nodes := make([]node, 0, len(queries))
	for _, q := range queries {
		n, err := compile(q)
		if err != nil {
			return nil, err
		}
		if _, dropped := n.(droppedNode); !dropped {
			nodes = append(nodes, n)
		}
	}
	return nodes, nil
}

func (c *compiler) boolean(q dsl.Bool) (node, error) {
	var b boolNode
	compile := c.node
	if q.HasQueryString {
		compile = c.whole
	}
	given, left := 0, 0
	for _, part := range []struct {
		from *[]dsl.Query
		to   *[]node
	}{{&q.Must, &b.must}, {&q.Should, &b.should}, {&q.MustNot, &b.mustNot}, {&q.Filter, &b.filter}} {
		nodes, err := nodesOf(*part.from, compile)
		if err != nil {
			return nil, err
		}
		given, left = given+len(*part.from), left+len(nodes)
		*part.to, *part.from = nodes, (*part.from)[:len(nodes)] // Required needs only their number
	}
	if left == 0 && given > 0 {
		return droppedNode{}, nil
	}
	b.atLeast = q.Required()
	return b, nil
}

// lenient compiles q.Query, but matches nothing where a value does not fit its field. Exceeding a limit is still an
// error.
func (c *compiler) lenient(q dsl.Lenient) (node, error) {
	if inner := leniently(q.Query); inner != nil {
		return c.node(inner)
	}
	n, err := c.node(q.Query)
	if _, ok := errors.AsType[*misfitError](err); ok {
		return noneNode{}, nil
	}
	return n, err
}

// leniently pushes Lenient down to the leaves, so that among several fields only the ill-fitting ones match nothing. It
// returns nil for a leaf.
func leniently(q dsl.Query) dsl.Query {
	each := func(queries []dsl.Query) []dsl.Query {
		all := make([]dsl.Query, len(queries))
		for i, inner := range queries {
			all[i] = dsl.Lenient{Query: inner}
		}
		return all
	}
	switch q := q.(type) {
	case dsl.Bool:
		q.Must, q.Should, q.MustNot, q.Filter = each(q.Must), each(q.Should), each(q.MustNot), each(q.Filter)
		return q
	case dsl.DisMax:
		return dsl.DisMax{Queries: each(q.Queries), TieBreaker: q.TieBreaker}
	case dsl.ConstantScore:
		return dsl.ConstantScore{Query: dsl.Lenient(q)}
	case dsl.Boosted:
		return dsl.Boosted{Query: dsl.Lenient{Query: q.Query}, Boost: q.Boost}
	case dsl.Named:
		q.Query = dsl.Lenient{Query: q.Query}
		return q
	case dsl.Lenient:
		return q
	}
	return nil
}

// misfitError means that a value does not fit its field.
type misfitError struct {
	refusal  *dsl.Error
	mayMatch bool // the user may still mean some of the field's values, as with 192.168.* for an address
}

func unanswerable(format string, args ...any) error {
	return &misfitError{&dsl.Error{Type: dsl.IllegalArgument, Reason: fmt.Sprintf(format, args...)}, true}
}

func (e *misfitError) Error() string { return e.refusal.Error() }
func (e *misfitError) Unwrap() error { return e.refusal }

func misfit(err error) error {
	if err == nil {
		return nil
	}
	var known *dsl.Error
	if !errors.As(err, &known) {
		known = &dsl.Error{Type: dsl.IllegalArgument, Reason: err.Error()}
	}
	return &misfitError{refusal: known}
}

// exists also matches the fields below an object.
func (c *compiler) exists(q dsl.Exists) node {
	if _, own := ownFields[q.Field]; own {
		return allNode{}
	}
	var nodes []node
	var mapped existsNode
	for _, path := range append(c.mapping.Below(q.Field), q.Field) {
		switch f, ok := c.mapping.Field(path); {
		case !ok:
		case mayBeUnindexed(f):
			nodes = append(nodes, fieldNode{field: f, node: existsNode{[]mapping.Field{f}}})
		default:
			mapped.fields = append(mapped.fields, f)
		}
	}
	if len(mapped.fields) > 0 {
		nodes = append(nodes, mapped)
	}
	if f, ok := c.mapping.mapping.Resolve(q.Field); ok && f.Kind == mapping.Dynamic && f.Path == q.Field { // an object with leaves that were not learned
		below := mapping.Below(q.Field)
		var inRecords node = fieldNode{field: below, node: existsNode{[]mapping.Field{below}}}
		if _, isLeaf := c.mapping.mapping.Field(q.Field); isLeaf { // the index decides this for most records
			inRecords = boolNode{filter: []node{inRecords, boolNode{mustNot: slices.Clone(nodes)}}}
		}
		nodes = append(nodes, inRecords)
	}
	if len(nodes) < 2 {
		return anyOf(nodes...)
	}
	return constantNode{anyOf(nodes...)}
}

// mayBeUnindexed reports whether a chunk of the topic's mapping may have values of f only in its records.
func mayBeUnindexed(f mapping.Field) bool {
	_, declared := f.Declared()
	return declared || f.Kind == mapping.Dynamic || f.IsEventTime() || f.IsHeader()
}

// leaf compiles a query on one field. A field that the topic lacks matches nothing, as in Elasticsearch, and
// Plan.Unknown lists it.
func (c *compiler) leaf(q dsl.Leaf) (node, error) {
	path := q.FieldName()
	if slices.Contains(notSearched, path) {
		return nil, dsl.Errorf(dsl.IllegalArgument, "field [%s] cannot be searched by a query", path)
	}
	if of, is := strings.CutSuffix(path, patternSuffix); is {
		return c.hasPattern(of, q)
	}
	_, isRange := q.(dsl.Range)
	if err := c.checkType(path, isRange); err != nil {
		return nil, err
	}
	if c.mapping.mapping.IsFlattened(path) { // Elasticsearch would search all its keys
		return nil, unanswerable("field [%s] is an object: search one of its keys, or all of them with [%[1]s.*]", path)
	}
	f, ok := c.mapping.Field(path)
	if path == shownValue && (!ok || f.Kind == mapping.Dynamic) {
		return c.valueOrLine(q, f, ok)
	}
	if !ok {
		return noneNode{}, nil
	}
	n, err := c.known(q, f)
	if value := c.mapping.mapping.Constant(path); value != "" && err == nil && c.matchesValue(n, f, value) {
		n = anyOf(n, boolNode{must: []node{allNode{}}, mustNot: []node{c.exists(dsl.Exists{Field: path})}})
	}
	return n, err
}

// matchesValue reports whether n matches a record that has only one string in f.
func (c *compiler) matchesValue(n node, f mapping.Field, value string) bool {
	record, _ := json.Marshal(map[string]string{f.Path: value}) // strings cannot fail
	x := newRecordReader(c.topic, c.mapping.mapping, fieldsOf([]node{n}), c.limits.Memory)
	x.read(0, &mapping.Record{Value: record})
	return x.matches(n)
}

// known compiles a query on the field that it names.
func (c *compiler) known(q dsl.Leaf, f mapping.Field) (node, error) {
	path := q.FieldName()
	if text, _ := c.mapping.mapping.ResolveText(path); f.Words() && text.Kind == mapping.Text {
		return c.declaredText(text, f, q)
	}
	n, err := c.on(f, q)
	_, own := ownFields[path]
	switch {
	case err != nil:
		return nil, err
	case own:
		return c.own(f, n), nil
	case f.Kind != mapping.Dynamic && mayBeUnindexed(f):
		return fieldNode{field: f, node: n}, nil
	case f.Kind == mapping.Text:
		return c.textLeaf(f, q, n)
	}
	return n, nil
}

// checkType fails if Elasticsearch would give another result, because the field has a type that Chronik does not implement. A
// version differs from a keyword only if the search depends on the order of its values.
func (c *compiler) checkType(name string, ordered bool) error {
	path, kind := c.mapping.mapping.Unsupported(name)
	if kind == "" || kind == "version" && !ordered || c.mapping.expanded[name] || mutant.On(mutant.TypeUnchecked) {
		return nil
	}
	return dsl.Errorf(dsl.IllegalArgument, "field [%s] has the type [%s], which Chronik does not implement. To search its values as "+
		"what they are, remove the entry [%[1]s:unsupported(%[2]s)] from the config search.fields of topic [%[3]s]", path, kind, c.topic)
}

func isDigits(text string) bool { return strings.Trim(text, "0123456789") == "" }

// on compiles a query on f.
func (c *compiler) on(f mapping.Field, q dsl.Query) (node, error) {
	if err := c.limits.Memory.Add(leafBytes(f, q)); err != nil {
		return nil, err
	}
	if f.Kind == mapping.Dynamic {
		return c.dynamic(f, q)
	}
	switch q := q.(type) {
	case dsl.Term:
		return c.term(f, q)
	case dsl.Terms:
		return c.terms(f, q)
	case dsl.Range:
		return c.rangeOf(f, q)
	case dsl.Prefix:
		if q.Folded && f.Kind == mapping.Text {
			return c.beginning(f, q)
		}
		p, err := pattern.NewPrefix(folded(f, q.Value, q.Folded), q.CaseInsensitive)
		return spelled(f, p, err)
	case dsl.Wildcard:
		p, err := pattern.NewWildcard(folded(f, q.Pattern, q.Folded), q.CaseInsensitive)
		return spelled(f, p, err)
	case dsl.Regexp:
		p, err := pattern.NewRegexp(folded(f, q.Pattern, q.Folded), q.CaseInsensitive, c.limits.Memory)
		return spelled(f, p, err)
	case dsl.Fuzzy:
		if q.Folded && f.Kind == mapping.Text && len(f.Analyze([]byte(q.Value))) > 1 { // so it finds what the term finds exactly
			return c.match(f, dsl.Match{Text: q.Value, Operator: dsl.And, Fuzziness: q.Fuzziness, PrefixLength: q.PrefixLength})
		}
		return c.fuzzy(f, folded(f, q.Value, q.Folded), q.Fuzziness, q.PrefixLength)
	case dsl.Match:
		return c.match(f, q)
	case dsl.MatchPhrase:
		return c.phrase(f, q, false)
	case dsl.MatchPhrasePrefix:
		return c.phrase(f, dsl.MatchPhrase(q), true)
	}
	return nil, notKnown(q)
}

// notKnown rejects a query type that is not handled here, so that it does not silently match nothing.
func notKnown(q dsl.Query) error { return dsl.Errorf(dsl.ParsingException, "query %T is not known", q) }

// spelled compiles a pattern on the terms of f. Patterns apply only to terms that are text.
func spelled(f mapping.Field, p pattern.Pattern, err error) (node, error) {
	if err == nil && !hasSpelling(f) {
		err = unanswerable("field [%s] of kind [%s] has no text for a pattern to match", f.Path, f.Kind)
	}
	return patternNode{f, p}, err
}

func hasSpelling(f mapping.Field) bool { return f.Kind == mapping.Text || f.Kind == mapping.Keyword }

func folded(f mapping.Field, text string, fold bool) string {
	if fold {
		return f.Fold(text)
	}
	return text
}

func (c *compiler) term(f mapping.Field, q dsl.Term) (node, error) {
	if q.CaseInsensitive && hasSpelling(f) {
		p, err := pattern.NewFoldedTerm(q.Value.Text)
		return spelled(f, p, err)
	}
	return c.exact(f, q.Value.Text)
}

// exact matches the documents that have text in f. For an address field, text may be a network.
func (c *compiler) exact(f mapping.Field, text string) (node, error) {
	if f.Kind == mapping.IP && strings.Contains(text, "/") {
		if network, ok := mapping.PrefixRange(text); ok {
			return rangeNode{f, network}, nil
		}
	}
	if f.Kind == mapping.Date || f.Kind == mapping.Timestamp {
		return c.date(f, text)
	}
	if f.Kind == mapping.Boolean && text == "" {
		text = "false" // as in Elasticsearch
	}
	term, some, err := f.Term(text)
	switch {
	case err != nil:
		return nil, misfit(err)
	case !some:
		return noneNode{}, nil
	}
	return termNode{f, term}, nil
}

func (c *compiler) terms(f mapping.Field, q dsl.Terms) (node, error) {
	any := anyTermNode{field: f}
	var spans []node // values that are not single terms: networks, dates
	for _, v := range q.Values {
		if err := c.limits.Memory.Add(textBytes(f, "", v.Text)); err != nil {
			return nil, err
		}
		n, err := c.exact(f, v.Text)
		if _, is := errors.AsType[*misfitError](err); is && c.coversSeveralTypes(q) {
			continue // the other values may match
		}
		if err != nil {
			return nil, err
		}
		switch n := n.(type) {
		case termNode:
			any.terms = append(any.terms, n.term)
		case rangeNode:
			spans = append(spans, n)
		}
	}
	slices.Sort(any.terms)
	any.terms = slices.Compact(any.terms)
	switch {
	case len(spans) > 0:
		return constantNode{disMaxNode{nodes: append(spans, any)}}, nil
	case len(any.terms) == 0:
		return noneNode{}, nil
	}
	return any, nil
}

func (c *compiler) rangeOf(f mapping.Field, q dsl.Range) (node, error) {
	var interval mapping.Interval
	var err error
	if isDate(f.Kind) {
		interval, err = c.timeTerms(f, q)
	} else {
		interval, err = f.Range(rangeBound(f, q.GT, q.GTE, q.Folded), rangeBound(f, q.LT, q.LTE, q.Folded))
	}
	if err != nil {
		return nil, misfit(err)
	}
	if interval.Empty() {
		return noneNode{}, nil
	}
	return rangeNode{f, interval}, nil
}

func rangeBound(f mapping.Field, open, closed dsl.Value, fold bool) *mapping.Bound {
	switch {
	case open.Kind != dsl.None:
		return &mapping.Bound{Text: folded(f, open.Text, fold), Exclusive: true}
	case closed.Kind != dsl.None:
		return &mapping.Bound{Text: folded(f, closed.Text, fold)}
	}
	return nil
}
