package dsl

import (
	"slices"
	"strings"
)

// orders parses {"_count": "desc"}, or a list of such objects. Paths stay unsplit until resolveOrder has seen the
// sub-aggregations.
func (p *parser) orders(o option) []BucketOrder {
	var orders []BucketOrder
	for _, item := range p.listOrOne(o) {
		for _, key := range p.options(o.clause, item.node) {
			orders = append(orders, BucketOrder{Path: []string{key.name}, Desc: p.oneOf(key, "asc", "desc") == "desc"})
		}
	}
	if len(orders) == 0 || len(orders) > p.limits.MaxFields {
		p.bad(o, "needs one order, and takes %d at most [search.max.request.fields]", p.limits.MaxFields)
	}
	return orders
}

// total returns orders, or standard if there are none, extended to a total order.
func total(orders []BucketOrder, standard BucketOrder) []BucketOrder {
	if len(orders) == 0 {
		orders = []BucketOrder{standard}
	}
	isKey := func(o BucketOrder) bool { return o.Path[0] == "_key" }
	if slices.ContainsFunc(orders, isKey) {
		return orders
	}
	return append(orders, BucketOrder{Path: []string{"_key"}})
}

// Orders returns the orders of the aggregation's buckets, if a request can choose them.
func (n NamedAgg) Orders() []BucketOrder {
	switch a := n.Agg.(type) {
	case TermsAgg:
		return a.Order
	case CompositeAgg:
		if a.Terms != nil {
			return a.Terms.Order
		}
	case HistogramAgg:
		return a.Order
	case DateHistogramAgg:
		return a.Order
	}
	return nil
}

// resolveOrder resolves a path like errors>latency.max or latency[95.0] through single-bucket aggregations to a metric.
// A name may itself contain dots, so the longest existing name wins.
func (p *parser) resolveOrder(named option, order *BucketOrder, inside []NamedAgg) {
	text := order.Path[0]
	if text == "_count" || text == "_key" {
		return
	}
	invalid := func(why string) {
		p.fail(named.at, IllegalArgument, "invalid aggregation order path [%s] in [%s]: %s", text, named.name, why)
	}
	order.Path = strings.Split(text, ">")
	if len(order.Path) > p.limits.MaxAggDepth {
		invalid("it is longer than aggregations may be nested")
		return
	}
	for i, step := range order.Path {
		last := i == len(order.Path)-1
		agg, rest, found := findAgg(inside, step)
		switch {
		case !found:
			invalid("there is no aggregation [" + step + "]")
			return
		case last && !hasFigure(agg.Agg, rest):
			invalid("[" + agg.Name + "] has no figure [" + rest + "]")
		case !last && (agg.Agg.Type() != "filter" && agg.Agg.Type() != "missing" || rest != ""):
			invalid("[" + step + "] is not a single bucket")
		}
		order.Path[i], order.Metric = agg.Name, rest
		inside = agg.Aggs
	}
}

// findAgg returns the aggregation that a step names, and the rest of the step after the name.
func findAgg(aggs []NamedAgg, step string) (found NamedAgg, rest string, ok bool) {
	for _, a := range aggs {
		behind, is := strings.CutPrefix(step, a.Name)
		if !is || a.Agg == nil || (ok && len(a.Name) < len(found.Name)) {
			continue
		}
		metric, bracket := strings.CutPrefix(behind, "[")
		switch {
		case behind == "":
			found, rest, ok = a, "", true
		case bracket && strings.HasSuffix(metric, "]"):
			found, rest, ok = a, strings.TrimSuffix(metric, "]"), true
		case behind[0] == '.' && len(behind) > 1:
			found, rest, ok = a, behind[1:], true
		}
	}
	return found, rest, ok
}

func hasFigure(a Agg, metric string) bool {
	switch a := a.(type) {
	case MetricAgg:
		if a.Op == Stats || a.Op == ExtendedStats {
			return slices.Contains([]string{"min", "max", "sum", "avg", "count"}, metric) ||
				a.Op == ExtendedStats && slices.Contains(ExtendedFigures, metric)
		}
		return metric == "" || metric == "value"
	case CardinalityAgg:
		return metric == "" || metric == "value"
	case PercentilesAgg:
		return a.has(metric)
	case TopHitsAgg:
		fields := a.Search.DocvalueFields
		return a.Metrics && a.Search.Size == 1 && (metric == "" && len(fields) == 1 ||
			slices.ContainsFunc(fields, func(f FieldFormat) bool { return f.Field == metric }))
	case FilterAgg:
		return metric == "" || metric == "_count" || metric == "doc_count"
	}
	return false
}
