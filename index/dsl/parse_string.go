package dsl

import (
	"strings"
	"unicode/utf8"
)

// stringOptions holds the options of query_string and simple_query_string other than the query text.
type stringOptions struct {
	slop               int          // the default slop of phrases
	fields             []fieldBoost // never empty
	operator           Operator
	kind               string  // of multiMatchType
	tie                float64 // negative: not given
	analyzer           string
	timeZone           string
	minimumShouldMatch MinimumShouldMatch
	fuzziness          Fuzziness
	prefixLength       int
	lenient, strict    bool // neither: not given
	noLeadingWildcard  bool
	escape             bool
	flags              simpleFlags // of simple_query_string
}

func (p *parser) stringOptions() stringOptions {
	return stringOptions{
		fields: allFields(), kind: "best_fields", tie: -1, fuzziness: AutoFuzziness, prefixLength: p.limits.MinPrefixLength, flags: allSimpleFlags,
	}
}

func (p *parser) queryString(clause string, n node) Query {
	f, o, text := newFrame(), p.stringOptions(), (*option)(nil)
	for _, given := range p.options(clause, n) {
		switch given.name {
		case "query":
			text = &given
		case "default_field":
			o.fields = []fieldBoost{{field: p.string(given), boost: 1}}
		case "allow_leading_wildcard":
			o.noLeadingWildcard = !p.boolean(given)
		case "escape":
			o.escape = p.boolean(given)
		case "fuzziness":
			o.fuzziness = p.fuzziness(given)
		case "time_zone":
			o.timeZone = p.timeZone(given)
		case "type":
			o.kind = p.multiMatchType(given)
		case "tie_breaker":
			o.tie = p.number(given)
		case "phrase_slop":
			o.slop = p.slop(given)
		case "enable_position_increments":
			p.only(given, "true")
		case "max_determinized_states":
			p.integer(given, 1, 1<<30) // see regexp
		case "rewrite", "fuzzy_rewrite":
			p.constantRewrite(given)
		default:
			p.stringOption(&f, &o, given)
		}
	}
	if strings.HasPrefix(o.kind, "phrase") || o.kind == "bool_prefix" {
		p.fail(n.at, IllegalArgument, "[%s] type [%s] is not supported: best_fields and most_fields are", clause, o.kind)
	}
	if text == nil {
		p.fail(n.at, ParsingException, "[%s] must be provided with a [query]", clause)
		return MatchNone{}
	}
	return f.around(p.parseQueryString(text.at, p.text(*text), o))
}

func (p *parser) simpleQueryString(clause string, n node) Query {
	f, o, text := newFrame(), p.stringOptions(), (*option)(nil)
	o.tie = 1 // the scores of a word's fields add up
	for _, given := range p.options(clause, n) {
		switch given.name {
		case "query":
			text = &given
		case "flags":
			o.flags = p.simpleFlags(given)
		default:
			p.stringOption(&f, &o, given)
		}
	}
	if text == nil {
		p.fail(n.at, ParsingException, "[%s] must be provided with a [query]", clause)
		return MatchNone{}
	}
	return f.around(p.parseSimpleQueryString(text.at, p.text(*text), o))
}

// stringOption parses the options that both clauses share.
func (p *parser) stringOption(f *frame, o *stringOptions, given option) {
	switch given.name {
	case "fields":
		if fields := p.fieldBoosts(given); len(fields) > 0 {
			o.fields = fields
		}
	case "default_operator":
		o.operator = p.operator(given)
	case "analyzer":
		o.analyzer = p.string(given)
	case "minimum_should_match":
		o.minimumShouldMatch = p.minimumShouldMatch(given)
	case "fuzzy_prefix_length":
		o.prefixLength = p.prefixLength(given)
	case "lenient":
		o.lenient = p.boolean(given)
		o.strict = !o.lenient
	case "analyze_wildcard":
		p.boolean(given) // words with wildcards are folded either way, and never split
	case "fuzzy_max_expansions":
		p.only(given, "50") // only Elasticsearch's default is supported
	case "fuzzy_transpositions":
		p.only(given, "true")
	case "auto_generate_synonyms_phrase_query":
		p.boolean(given) // there are no synonyms
	default:
		p.common(f, given)
	}
}

// scope holds the fields that a part of a query string searches.
type scope struct {
	fields   []fieldBoost
	explicit bool   // the text names the field
	name     string // what stands before a value of that field, as in "level:"
}

// stringLeaves makes the leaves of both kinds of query string.
type stringLeaves struct {
	p  *parser
	at int // the position of the text in the body
	o  stringOptions
}

// over builds a leaf query over the fields of s. If the query named no field, fields that cannot hold the value are
// ignored.
func (l stringLeaves) over(s scope, on func(field string) Query) Query {
	q := l.p.overFields(l.at, s.fields, tieBreaker(l.o.kind, l.o.tie), on)
	return lenient(q, l.o.lenient || !l.o.strict && !s.explicit && isAll(s.fields))
}

func (l stringLeaves) words(s scope, text string) Query {
	return l.over(s, func(field string) Query {
		return unlessID(field, text, Match{Field: field, Text: text, Operator: l.o.operator, Analyzer: l.o.analyzer, LeftOut: true, TimeZone: l.o.timeZone})
	})
}

func (l stringLeaves) phrase(s scope, text string, slop int) Query {
	if slop > maxSlop {
		l.p.fail(l.at, IllegalArgument, "the slop of a phrase may be %d at most", maxSlop)
	}
	return l.over(s, func(field string) Query {
		return unlessID(field, text, MatchPhrase{Field: field, Text: text, Analyzer: l.o.analyzer, LeftOut: true, TimeZone: l.o.timeZone, Slop: slop})
	})
}

// folded rejects a term that a client-specified analyzer would have to fold.
func (l stringLeaves) folded(s scope, on func(field string) Query) Query {
	if l.o.analyzer != "" {
		l.p.fail(l.at, IllegalArgument, "an [analyzer] cannot be given with a query string that has wildcards, ranges, regular expressions or fuzzy words")
	}
	return l.over(s, on)
}

func (l stringLeaves) prefix(s scope, text string) Query {
	return l.folded(s, func(field string) Query { return Prefix{Field: field, Value: text, Folded: true} })
}

func (l stringLeaves) fuzzy(s scope, text string, fuzziness Fuzziness) Query {
	return l.folded(s, func(field string) Query {
		return Fuzzy{Field: field, Value: text, Fuzziness: fuzziness, PrefixLength: l.o.prefixLength, Folded: true}
	})
}

// readable rejects input that the query text parsers assume they never see.
func (p *parser) readable(at int, text string) bool {
	switch {
	case len(text) > p.limits.MaxStringBytes:
		p.fail(at, IllegalArgument, "a query string may be %d bytes long at most [search.max.query.string.bytes], found [%d]", p.limits.MaxStringBytes, len(text))
	case !utf8.ValidString(text):
		p.fail(at, ParsingException, "a query string must be valid UTF-8")
	default:
		return true
	}
	return false
}

// finish builds the clause from the parsed text.
func (l stringLeaves) finish(q Query) Query {
	if l.o.minimumShouldMatch != "" {
		q = withMinimum(q, l.o.minimumShouldMatch)
	}
	return q
}

// withMinimum requires that many of the optional clauses or words at the top of q.
func withMinimum(q Query, minimum MinimumShouldMatch) Query {
	switch q := q.(type) {
	case Bool:
		if len(q.Should) > 0 {
			q.MinimumShouldMatch = minimum
		}
		return q
	case Match:
		q.MinimumShouldMatch = minimum
		return q
	case Boosted:
		q.Query = withMinimum(q.Query, minimum)
		return q
	case Lenient:
		q.Query = withMinimum(q.Query, minimum)
		return q
	case Named:
		q.Query = withMinimum(q.Query, minimum)
		return q
	case DisMax:
		for i, inner := range q.Queries {
			q.Queries[i] = withMinimum(inner, minimum)
		}
		return q
	}
	return q
}
