package differential

import (
	"fmt"
	"maps"
	"time"
)

// valuesSuffix names the aggregation beside a percentiles aggregation that lists the exact values.
const valuesSuffix = "_values"

// secondsSuffix names the aggregation beside a nested auto_date_histogram that counts its records by the second.
const secondsSuffix = "_seconds"

func bySecond(auto obj) obj {
	options := obj{"field": auto["field"], "fixed_interval": "1s", "min_doc_count": 1}
	if missing, has := auto["missing"]; has {
		options["missing"] = missing
	}
	return obj{"date_histogram": options, "meta": obj{"buckets": auto["buckets"]}}
}

var numberKinds = []kind{integerKind, integerKind, fractionKind, quotedKind}

// name returns a new name for an aggregation. It starts with the type.
func (g *generator) name(kind string) string {
	g.aggs++
	return fmt.Sprintf("%s_%d", kind, g.aggs)
}

// aggregations returns some, with up to depth levels inside them.
func (g *generator) aggregations(depth int, top bool) obj {
	all := obj{}
	for range 1 + g.IntN(2) {
		switch n := g.IntN(10); {
		case depth == 0 || n < 3:
			g.metric(all)
		case top && n == 3:
			all[g.name("composite")] = g.nest(obj{"composite": g.composite()}, 1)
		case n == 4:
			g.pipeline(all)
		default:
			kind, options := g.bucket()
			inside := depth
			if kind == "auto_date_histogram" { // OpenSearch invents empty buckets when it joins those inside
				inside = 1
			}
			name := g.name(kind)
			all[name] = g.nest(obj{kind: options}, inside)
			if kind == "auto_date_histogram" && !top && !g.free {
				all[name+secondsSuffix] = bySecond(options.(obj))
			}
		}
	}
	for _, agg := range all { // in an empty bucket, OpenSearch adds the offset twice
		agg, _ := agg.(obj)
		if h, ok := agg["date_histogram"].(obj); ok && !top && !g.free && h["extended_bounds"] != nil {
			delete(h, "offset")
		}
	}
	return all
}

func (g *generator) nest(agg obj, depth int) obj {
	if g.chance(0.4) {
		agg["aggs"] = g.aggregations(depth-1, false)
	}
	return agg
}

func (g *generator) numberField() obj {
	f := g.field(numberKinds...)
	for f.kind == bigKind || f.kind == dateKind || f.kind == logDateKind { // sums of these depend on their order
		f = g.field(numberKinds...)
	}
	return g.maybe(obj{"field": f.path}, "missing", 0, 7, "300")
}

func (g *generator) dateField() obj { return g.dateOptions(g.field(dateKind, logDateKind)) }

func (g *generator) dateOptions(f *field) obj {
	options := obj{"field": dated(f, func(name string) any { return name })}
	if g.chance(0.1) {
		options["missing"] = "2026-03-30"
	}
	return options
}

func (g *generator) metric(into obj) {
	kind, options := pick(g.chooser, "min", "max", "sum", "avg", "stats", "extended_stats"), g.numberField()
	switch g.IntN(10) {
	case 0:
		kind = pick(g.chooser, "min", "max")
		options = pick(g.chooser, g.dateField(), obj{"field": g.field(bigKind).path})
	case 1, 2:
		kind, options = pick(g.chooser, "cardinality", "value_count"), obj{"field": g.exactName(g.field(exactKinds...))}
	case 3:
		kind, options = "top_hits", obj{"size": 1 + g.IntN(3), "sort": g.sort(), "_source": list{"seq"}}
	case 4:
		if f := g.single(numberKinds...); !g.free {
			name := g.name("percentiles")
			into[name] = obj{"percentiles": g.maybe(obj{"field": f.path}, "percents", list{0, 50, 99.9, 100})}
			into[name+valuesSuffix] = obj{"terms": obj{"field": f.path, "size": len(g.Documents), "order": obj{"_key": "asc"}}}
			return
		}
	}
	var agg any = obj{kind: options}
	if kind == "cardinality" { // OpenSearch's estimate can be off even for a few hundred values, so it lists them
		agg = either{exactTerms, agg, obj{"terms": obj{"field": options["field"], "size": 10_000}}}
	}
	into[g.name(kind)] = agg
}

func (g *generator) bucket() (kind string, _ any) {
	var options obj
	switch g.IntN(12) {
	case 0:
		return "histogram", g.histogram()
	case 1, 2:
		return "date_histogram", g.dateHistogram()
	case 3:
		options = g.maybe(g.numberField(), "keyed", true)
		options["ranges"] = g.ranges(func(i int) any { return float64(i*200-100+g.IntN(400)) / 2 })
		return "range", options
	case 4:
		options = g.maybe(g.maybe(g.dateField(), "keyed", true), "time_zone", zones...)
		options["ranges"] = g.ranges(func(int) any { return g.date() })
		return "date_range", options
	case 5:
		if g.chance(0.5) {
			return "filter", anyOf(g.query(0))
		}
		filters := pick[any](g.chooser, obj{"b": g.query(0), "a": g.query(0)}, list{g.query(0), g.query(0)})
		return "filters", g.maybe(obj{"filters": filters}, "other_bucket", true)
	case 6:
		return "missing", obj{"field": g.exactName(g.field(exactKinds...))}
	case 7:
		options = g.maybe(g.dateOptions(g.single(dateKind, logDateKind)), "time_zone", zones...)
		g.maybe(options, "minimum_interval", "minute", "day")
		options["buckets"] = 1 + g.IntN(20)
		return "auto_date_histogram", options
	}
	return "terms", exact(g.terms())
}

// exact gives OpenSearch a shard_size that holds all terms, where its default would make the result inexact.
func exact(terms obj) any {
	order, _ := terms["order"].(obj)
	if terms["min_doc_count"] != 2 && (order == nil || order["_key"] != nil) {
		return terms
	}
	theirs := maps.Clone(terms)
	theirs["shard_size"] = 10_000
	return either{exactTerms, terms, theirs}
}

func (g *generator) terms() obj {
	f := g.field(exactKinds...)
	options := g.maybe(obj{"field": g.exactName(f)}, "size", 1, 3, 20)
	g.maybe(options, "order", obj{"_key": "asc"}, obj{"_key": "desc"}, obj{"_count": "asc"})
	g.maybe(options, "min_doc_count", 0, 0, 2)
	if f.kind == tagKind || f.kind == integerKind || f.kind == quotedKind || f.kind == fractionKind {
		g.maybe(options, "missing", g.sample(f))
		g.maybe(options, pick(g.chooser, "include", "exclude"), list{g.sample(f), g.sample(f), g.sample(f)})
		if f.kind != tagKind && f.presence == 1 && options["min_doc_count"] == 0 { // OpenSearch omits the empty bucket of missing
			delete(options, "missing")
		}
	} else if f.kind == proseKind || f.kind == richKind {
		g.maybe(options, "missing", "N/A")
		g.maybe(options, pick(g.chooser, "include", "exclude"), ".*time.*", "[a-i].*")
	}
	return options
}

func (g *generator) histogram() obj {
	options := g.maybe(g.maybe(g.numberField(), "min_doc_count", 1, 3), "offset", 5, -2.5)
	options["interval"] = pick(g.chooser, 100, 250, 62.5, 1000)
	g.maybe(options, pick(g.chooser, "extended_bounds", "hard_bounds"),
		obj{"min": -300, "max": 500}, obj{"min": 130, "max": 1290})
	return g.maybe(options, "keyed", true)
}

func (g *generator) interval(options obj) obj {
	if g.chance(0.5) {
		options["fixed_interval"] = pick(g.chooser, "6h", "12h", "1d", "500m", "3d")
	} else {
		options["calendar_interval"] = pick(g.chooser, "day", "1d", "week", "month", "quarter", "year")
	}
	return g.maybe(options, "time_zone", zones...)
}

func (g *generator) dateHistogram() obj {
	options := g.maybe(g.maybe(g.interval(g.dateField()), "min_doc_count", 1, 2), "offset", "+6h", "-30m")
	from := g.time().Add(-48 * time.Hour)
	bounds := obj{"min": from.UnixMilli(), "max": from.Add(96 * time.Hour).UnixMilli()}
	g.maybe(options, pick(g.chooser, "extended_bounds", "hard_bounds"), bounds)
	if options["missing"] == nil {
		g.maybe(options, "format", "epoch_millis", "yyyy-MM-dd HH:mm")
	}
	return g.maybe(options, "order", obj{"_key": "desc"}, obj{"_count": "desc"})
}

func (g *generator) ranges(bound func(i int) any) list {
	return list{obj{"from": bound(1), "to": bound(4)}, obj{"to": bound(0)}, obj{"from": bound(2), "key": "high"}}
}

func (g *generator) composite() obj {
	n, field := 0, g.single // OpenSearch counts a document twice if two of its numbers are in one bucket
	if g.free {
		field = g.field
	}
	return obj{"size": 1 + g.IntN(15), "sources": several(g.chooser, 1, 3, func() any {
		kind, options := "terms", obj{"field": g.exactName(pick(g.chooser, field(exactKinds...), g.field(tagKind)))}
		switch g.IntN(5) {
		case 0:
			kind, options = "histogram", obj{"field": field(numberKinds...).path, "interval": 50}
		case 1:
			kind, options = "date_histogram", g.interval(g.dateOptions(field(dateKind, logDateKind)))
			delete(g.maybe(options, "format", "yyyy-MM-dd HH:mm"), "missing")
		}
		n++
		return obj{fmt.Sprint("s", n): obj{kind: g.maybe(g.maybe(options, "order", "desc"), "missing_bucket", true)}}
	})}
}

// pipeline adds buckets with a metric, and something that depends on the metric.
func (g *generator) pipeline(into obj) {
	name, metric := g.name("buckets"), g.name("metric")
	inner := obj{metric: obj{pick(g.chooser, "sum", "avg", "max"): g.numberField()}}
	buckets := obj{"date_histogram": g.interval(g.dateField()), "aggs": inner}
	path := pick(g.chooser, metric, metric, "_count")
	into[name] = buckets
	switch g.IntN(4) {
	case 0:
		terms := g.terms()
		terms["order"] = obj{metric: pick(g.chooser, "asc", "desc")}
		delete(terms, "min_doc_count")
		into[name] = obj{"terms": exact(terms), "aggs": inner}
	case 1:
		kind := pick(g.chooser, "avg", "min", "max", "sum", "stats", "extended_stats", "percentiles") + "_bucket"
		into[g.name("of_buckets")] = obj{
			kind: g.maybe(obj{"buckets_path": name + ">" + path}, "gap_policy", "insert_zeros"),
		}
	case 2:
		inner[g.name("cumulative_sum")] = obj{"cumulative_sum": obj{"buckets_path": path}}
	default:
		options := g.maybe(obj{"buckets_path": path}, "gap_policy", "insert_zeros")
		if g.chance(0.5) {
			inner[g.name("derivative")] = obj{"derivative": g.maybe(options, "unit", "1h")}
		} else {
			inner[g.name("serial_diff")] = obj{"serial_diff": g.maybe(options, "lag", 2)}
		}
	}
}
