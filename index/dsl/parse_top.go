package dsl

import "strings"

// maxTopHits bounds from + size of top_hits, as Elasticsearch's index.max_inner_result_window does.
const maxTopHits = 100

func (p *parser) topHits(kind string, n node) Agg {
	b := bodyReader{p: p, s: p.newSearch()}
	b.s.Size = 3
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "from", "size", "sort", "_source", "fields", "docvalue_fields", "stored_fields", "version", "track_scores",
			"explain", "seq_no_primary_term":
			b.option(o)
		default:
			p.unknown(o)
		}
	}
	b.s.Source.Disabled = b.s.Source.Disabled || b.stored && !b.source
	p.checkTop(kind, n, b.s)
	return TopHitsAgg{Search: b.s}
}

func (p *parser) checkTop(kind string, n node, s *Search) {
	if s.Size == 0 || s.From > maxTopHits-s.Size {
		p.fail(n.at, IllegalArgument, "[%s] size must be at least 1, and from + size at most %d", kind, maxTopHits)
	}
}

func (p *parser) topMetrics(kind string, n node) Agg {
	s := p.newSearch()
	s.Size, s.Source.Disabled = 1, true
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "size":
			s.Size = p.window(o)
		case "sort":
			s.Sort = p.sorts(o)
		case "metrics":
			s.DocvalueFields = p.fieldFormats(option{o.clause, o.name, asArray(o.node)})
		default:
			p.unknown(o)
		}
	}
	if len(s.Sort) != 1 || len(s.DocvalueFields) == 0 {
		p.fail(n.at, IllegalArgument, "[%s] needs [metrics] and one [sort] key", kind)
	}
	for _, f := range s.DocvalueFields {
		p.fieldName(kind, f.Field, n.at)
	}
	p.checkTop(kind, n, s)
	return TopHitsAgg{Search: s, Metrics: true}
}

func asArray(n node) node {
	if n.kind == '[' {
		return n
	}
	return node{at: n.at, kind: '[', items: []node{n}}
}

// collapse parses the field by which hits are collapsed.
func (p *parser) collapse(given option) (field string) {
	for _, o := range p.options(given.name, given.node) {
		switch o.name {
		case "field":
			field = p.string(o)
		case "inner_hits":
			p.unsupported(o, "use a terms aggregation with top_hits")
		case "max_concurrent_group_searches":
			p.integer(o, 1, 1<<30) // an execution hint that affects no result
		default:
			p.unknown(o)
		}
	}
	if field == "" || strings.Contains(field, "*") {
		p.fail(given.at, ParsingException, "[collapse] needs the name of one field")
	}
	return field
}
