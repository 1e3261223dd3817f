package search

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec/brute"
)

// few are the fields with so few terms that each index chunk can count all of them.
var few = []string{"section", "priority", "architecture", "level", "service", "status", "ok"}

// aggregation generates an aggregation of the named type. Depth limits the nesting.
func (d *drawer) aggregation(name string, depth int) object {
	agg := object{name: aggregations[name](d)}
	if inside := d.of(aggregationNames); depth > 0 && inside != "percentiles" && slices.Contains(buckets, name) {
		agg["aggs"] = object{"inner": d.aggregation(inside, depth-1)}
	}
	return agg
}

var (
	buckets          = []string{"terms", "date_histogram", "histogram", "range", "date_range", "filter", "filters"}
	aggregationNames = append(buckets, "cardinality", "percentiles", "min", "max", "sum", "avg", "value_count", "stats")
)

// aggregations are all that package dsl knows.
var aggregations = map[string]func(d *drawer) any{
	"terms": func(d *drawer) any {
		return object{"field": d.of(few), "size": 1 + d.IntN(80), "shard_size": 1000, "order": []object{{"_count": d.of([]string{"asc", "desc"})}, {"_key": "asc"}}}
	},
	"date_histogram": func(d *drawer) any {
		h := object{"field": d.of([]string{"_timestamp", "ts"}), "min_doc_count": 1}
		if d.chance(50) {
			h["fixed_interval"] = d.of([]string{"6h", "12h", "1d"})
		} else {
			h["calendar_interval"], h["time_zone"] = d.of([]string{"day", "week", "month"}), d.of([]string{"UTC", "Europe/Berlin"})
			h["min_doc_count"] = d.IntN(2)
		}
		return h
	},
	"histogram": func(d *drawer) any {
		field := d.of([]string{"latency_ms", "status", "seconds"})
		return object{"field": field, "interval": map[string]float64{"latency_ms": 5000, "status": 100, "seconds": 0.25}[field], "min_doc_count": d.IntN(2)}
	},
	"range": func(d *drawer) any {
		return object{"field": d.of(numbers), "ranges": []object{{"to": 300}, {"from": 300, "to": 40000}, {"from": 40000, "key": "many"}}}
	},
	"date_range": func(d *drawer) any {
		return object{"field": "_timestamp", "ranges": []object{{"to": "2025-01-03T00:00:00.000Z"}, {"from": "2025-01-03T00:00:00.000Z", "to": "2025-01-08T12:00:00.000Z"}}}
	},
	"filter": func(d *drawer) any { return d.any(1) },
	"filters": func(d *drawer) any {
		return object{"filters": object{"x": d.any(1), "y": d.any(0)}, "other_bucket_key": "rest"}
	},
	"cardinality": func(d *drawer) any {
		return object{"field": d.of(append(few, "tags", "depends", "latency_ms")), "precision_threshold": 40000}
	},
	"percentiles": func(d *drawer) any { return object{"field": d.of(numbers), "percents": []float64{0, 10, 50, 99, 100}} },
	"min":         number, "max": number, "sum": number, "avg": number, "value_count": number, "stats": number,
}

func number(d *drawer) any { return object{"field": d.of(append(numbers, "_timestamp"))} }

// result is an aggregation in a response.
type result struct {
	Value, Min, Max, Avg, Sum *float64
	Count                     int
	Values                    map[string]*float64
	DocCount                  int `json:"doc_count"`
	ErrorBound                int `json:"doc_count_error_upper_bound"`
	Other                     int `json:"sum_other_doc_count"`
	Buckets                   json.RawMessage
	Key                       any
	Inner                     *result
}

func figure(v *float64) string {
	if v == nil {
		return brute.Figure(math.NaN())
	}
	return brute.Figure(*v)
}

// show formats r as the model does, without percentiles.
func (r *result) show(t *testing.T, named dsl.NamedAgg, indent string) string {
	inner := func(b *result) string {
		if len(named.Aggs) == 0 {
			return ""
		}
		return b.Inner.show(t, named.Aggs[0], indent+"  ")
	}
	head := indent + named.Name + " "
	switch a := named.Agg.(type) {
	case dsl.MetricAgg:
		if a.Op == dsl.Stats {
			return head + fmt.Sprintf("%d %s %s %s %s\n", r.Count, figure(r.Min), figure(r.Max), figure(r.Avg), figure(r.Sum))
		}
		return head + figure(r.Value) + "\n"
	case dsl.CardinalityAgg:
		return head + figure(r.Value) + "\n"
	case dsl.FilterAgg:
		return head + fmt.Sprintf("%d\n", r.DocCount) + inner(r)
	}
	if r.ErrorBound > 0 {
		t.Errorf("%s: counts may be wrong by %d", named.Name, r.ErrorBound)
	}
	out := head + fmt.Sprintf("other %d\n", r.Other)
	for _, b := range r.list(t, named) {
		key := fmt.Sprintf("%q", b.Key)
		if number, is := b.Key.(float64); is && slices.Contains([]string{"histogram"}, named.Agg.Type()) {
			key = brute.Figure(number)
		} else if is {
			key = fmt.Sprint(int64(number))
		}
		out += fmt.Sprintf("%s %s %d\n%s", indent, key, b.DocCount, inner(b))
	}
	return out
}

// list returns the buckets in order. Buckets of a filters aggregation use their names as keys.
func (r *result) list(t *testing.T, named dsl.NamedAgg) (list []*result) {
	filters, is := named.Agg.(dsl.FiltersAgg)
	if !is {
		if err := json.Unmarshal(r.Buckets, &list); err != nil {
			t.Fatal(err)
		}
		return list
	}
	byName := map[string]*result{}
	if err := json.Unmarshal(r.Buckets, &byName); err != nil {
		t.Fatal(err)
	}
	for _, f := range append(filters.Filters, dsl.NamedFilter{Name: filters.OtherKey}) {
		byName[f.Name].Key = f.Name
		list = append(list, byName[f.Name])
	}
	return list
}

// checkPercentiles allows the estimate a rank error of 2 %.
func (r *result) checkPercentiles(t *testing.T, a dsl.PercentilesAgg, records []*brute.Record) {
	t.Helper()
	values := brute.NumbersOf(records, a.Field, nil)
	for _, p := range a.Percents {
		got := r.Values[fmt.Sprintf("%.1f", p)]
		if len(values) == 0 {
			if got != nil {
				t.Errorf("percentile %v of nothing is %v", p, *got)
			}
			continue
		}
		slack := 1 + len(values)/50
		at := int(p / 100 * float64(len(values)-1))
		low, high := values[max(0, at-slack)], values[min(len(values)-1, at+slack)]
		if got == nil || *got < low || *got > high {
			t.Errorf("percentile %v is %s, not between %v and %v", p, figure(got), low, high)
		}
	}
}
