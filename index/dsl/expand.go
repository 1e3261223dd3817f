package dsl

import "strings"

func isPattern(field string) bool { return strings.Contains(field, "*") }

// ExpandFields replaces each leaf whose Field is a pattern with a DisMax of the same leaf over the matching fields, or
// with MatchNone if there are none. For AllFields, fields should return the default search fields. The result has no
// patterns, and q is not modified.
func ExpandFields(q Query, fields func(pattern string) []string) Query {
	e := expander{fields: fields}
	return e.query(q)
}

// RenameField returns q with its leaves on one field moved to another. q has no patterns.
func RenameField(q Query, from, to string) Query { return expander{from: from, to: to}.query(q) }

type expander struct {
	fields   func(pattern string) []string
	from, to string
}

func (e expander) query(q Query) Query {
	switch q := q.(type) {
	case Bool:
		return Bool{
			Must: e.queries(q.Must), Should: e.queries(q.Should), MustNot: e.queries(q.MustNot), Filter: e.queries(q.Filter),
			MinimumShouldMatch: q.MinimumShouldMatch, HasQueryString: q.HasQueryString,
		}
	case DisMax:
		return e.disMax(q)
	case ConstantScore:
		return ConstantScore{Query: e.query(q.Query)}
	case Boosted:
		return Boosted{Query: e.query(q.Query), Boost: q.Boost}
	case Lenient:
		return Lenient{Query: e.query(q.Query)}
	case Named:
		q.Query = e.query(q.Query)
		return q
	}
	return bestOf(e.leaf(q), 0)
}

func (e expander) queries(queries []Query) []Query {
	if queries == nil {
		return nil
	}
	expanded := make([]Query, len(queries))
	for i, q := range queries {
		expanded[i] = e.query(q)
	}
	return expanded
}

// disMax adds the fields of a pattern to the other queries, because a nested DisMax would be scored without TieBreaker.
func (e expander) disMax(q DisMax) Query {
	var flat []Query
	for _, inner := range q.Queries {
		b, is := inner.(Boosted)
		if !is {
			b = Boosted{Query: inner, Boost: 1}
		}
		if _, is := withPattern(b.Query); !is {
			flat = append(flat, e.query(inner))
			continue
		}
		for _, leaf := range e.leaf(b.Query) {
			flat = append(flat, boosted(leaf, b.Boost))
		}
	}
	return bestOf(flat, q.TieBreaker)
}

func bestOf(queries []Query, tie float64) Query {
	switch len(queries) {
	case 0:
		return MatchNone{}
	case 1:
		return queries[0]
	}
	return DisMax{Queries: queries, TieBreaker: tie}
}

// leaf returns one copy of q for each field that its pattern matches, or q alone.
func (e expander) leaf(q Query) []Query {
	if leaf, is := q.(Leaf); is && e.from != "" && leaf.FieldName() == e.from {
		return []Query{leaf.onField(e.to)}
	}
	leaf, is := withPattern(q)
	if !is {
		return []Query{q}
	}
	var leaves []Query
	for _, field := range e.fields(leaf.FieldName()) {
		leaves = append(leaves, leaf.onField(field))
	}
	return leaves
}
