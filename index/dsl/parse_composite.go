package dsl

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// maxSources bounds the parts of a composite key.
const maxSources = 32

func (p *parser) composite(kind string, n node) Agg {
	a := CompositeAgg{Size: 10}
	var after *option
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "size":
			a.Size = p.bucketSize(o)
		case "sources":
			for _, item := range p.listOrOne(o) {
				for _, named := range p.options(o.name, item.node) {
					if slices.ContainsFunc(a.Sources, func(s CompositeSource) bool { return s.Name == named.name }) || len(a.Sources) == maxSources {
						p.fail(named.at, IllegalArgument, "[%s] needs 1 to %d [sources] with different names", kind, maxSources)
						return a
					}
					a.Sources = append(a.Sources, p.compositeSource(named))
				}
			}
		case "after":
			after = &o
		default:
			p.unknown(o)
		}
	}
	if len(a.Sources) == 0 {
		p.fail(n.at, IllegalArgument, "[%s] needs 1 to %d [sources] with different names", kind, maxSources)
	}
	if after != nil && after.kind != 'n' && p.err == nil {
		a.After = p.compositeAfter(*after, a.Sources)
	}
	return a
}

// multiTerms is a composite aggregation with all its buckets on one page, of which it shows the first by an order.
func (p *parser) multiTerms(kind string, n node) Agg {
	a := CompositeAgg{Size: math.MaxInt32, Terms: &TermsAgg{Size: 10, MinDocCount: 1}}
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "terms":
			for _, item := range p.list(o) {
				var source TermsAgg
				for _, o := range p.options(kind, item.node) {
					p.metricOption(o, &source.Field, &source.Missing, nil)
				}
				p.needsField(kind, item.node, source.Field)
				a.Sources = append(a.Sources, CompositeSource{Name: source.Field, Agg: source})
			}
		case "size":
			a.Terms.Size = p.bucketSize(o)
		case "min_doc_count":
			a.Terms.MinDocCount = p.integer(o, 1, math.MaxInt32)
		case "order":
			a.Terms.Order = p.orders(o)
		case "show_term_doc_count_error":
			a.Terms.ShowDocCountError = p.boolean(o)
		case "shard_size": // the counts are exact anyway
			p.integer(o, 1, math.MaxInt32)
		case "collect_mode":
			p.oneOf(o, "depth_first", "breadth_first")
		default:
			p.unknown(o)
		}
	}
	if len(a.Sources) < 2 || len(a.Sources) > maxSources {
		p.fail(n.at, IllegalArgument, "[%s] needs 2 to %d [terms]", kind, maxSources)
	}
	a.Terms.Order = total(a.Terms.Order, BucketOrder{Path: []string{"_count"}, Desc: true})
	return a
}

func (p *parser) compositeSource(named option) CompositeSource {
	s := CompositeSource{Name: named.name}
	allowed := map[string][]string{
		"terms":          {"field"},
		"histogram":      {"field", "interval"},
		"date_histogram": {"field", "fixed_interval", "calendar_interval", "interval", "time_zone", "offset", "format"},
	}
	kinds := p.options(named.name, named.node)
	if len(kinds) != 1 || allowed[kinds[0].name] == nil {
		p.fail(named.at, ParsingException, "composite source [%s] must be one of [terms, histogram, date_histogram]", named.name)
		return s
	}
	kind := kinds[0]
	own := node{at: kind.at, kind: '{'}
	for _, o := range p.options(kind.name, kind.node) {
		switch {
		case o.name == "order":
			s.Desc = p.oneOf(o, "asc", "desc") == "desc"
		case o.name == "missing_bucket":
			s.MissingBucket = p.boolean(o)
		case o.name == "missing_order":
			p.only(o, "default")
		case slices.Contains(allowed[kind.name], o.name):
			own.members = append(own.members, member{o.name, o.at, o.node})
		default:
			p.unknown(o)
		}
	}
	s.Agg = aggKinds[kind.name](p, kind.name, own)
	return s
}

// compositeAfter reads the key of the last bucket of the previous page. Dates of histograms become ms.
func (p *parser) compositeAfter(after option, sources []CompositeSource) []Value {
	given := p.options("after", after.node)
	values := make([]Value, len(sources))
	for i, s := range sources {
		at := slices.IndexFunc(given, func(o option) bool { return o.name == s.Name })
		if at < 0 || len(given) != len(sources) {
			p.fail(after.at, IllegalArgument, "[after] must have one value for each of the %d [sources]", len(sources))
			return nil
		}
		values[i] = p.bound(given[at])
		if h, is := s.Agg.(DateHistogramAgg); is {
			if ms := p.millis(given[at], "", h.Format, h.TimeZone); ms != nil {
				values[i] = Value{Number, strconv.FormatInt(*ms, 10)}
			}
		}
	}
	return values
}

func (p *parser) autoDateHistogram(kind string, n node) Agg {
	a := AutoDateHistogramAgg{Buckets: 10, Minimum: AutoUnits[0], TimeZone: time.UTC}
	for _, o := range p.options(kind, n) {
		switch o.name {
		case "buckets":
			// It is an upper bound. The aggregation counts seconds before it joins up to 30 of them.
			a.Buckets = min(p.integer(o, 1, math.MaxInt32), max(1, p.limits.MaxBuckets/30))
		case "minimum_interval":
			a.Minimum = p.oneOf(o, AutoUnits...)
		case "time_zone":
			a.TimeZone = p.location(o)
		default:
			p.metricOption(o, &a.Field, &a.Missing, &a.Format)
		}
	}
	p.needsField(kind, n, a.Field)
	return a
}
