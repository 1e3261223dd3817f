package exec

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/stats"
)

// Pipeline aggregations are computed from finished results. Until then each has an AggResult that is Absent.

// pipelines computes those among aggs, whose results each of buckets has. All the aggregations inside them are finished.
// A scope without buckets, such as the top of a search, is passed as one bucket. It returns the buckets that remain.
func pipelines(aggs []dsl.NamedAgg, buckets []Bucket) []Bucket {
	if !slices.ContainsFunc(aggs, func(a dsl.NamedAgg) bool { _, is := a.Agg.(dsl.PipelineAgg); return is }) {
		return buckets
	}
	for _, i := range dsl.PipelineOrder(aggs) {
		a, is := aggs[i].Agg.(dsl.PipelineAgg)
		switch {
		case !is:
		case a.Op == dsl.BucketSort:
			buckets = sortBuckets(a, buckets)
		case a.Script != nil:
			buckets = runScript(a, i, buckets)
		case a.IsParent():
			series(a, i, buckets)
		default:
			for _, b := range buckets {
				summarize(&b.Aggs[i], a, resultNamed(b.Aggs, a.Path[0]).Buckets)
			}
		}
	}
	return buckets
}

// inputsOf returns the inputs of a in a bucket, and whether one of them is a gap.
func inputsOf(a dsl.PipelineAgg, b *Bucket) (values []float64, gap bool) {
	for _, in := range a.Inputs {
		a.Metric = in.Metric
		v, known := valueAt(b, in.Path, a)
		if !known && a.Gaps == dsl.InsertZeros {
			v = 0
		}
		values, gap = append(values, v), gap || math.IsNaN(v) && in.Path[0] != "_key"
	}
	return values, gap
}

// runScript computes bucket_script or bucket_selector. i is its place among the results of each bucket.
func runScript(a dsl.PipelineAgg, i int, buckets []Bucket) []Bucket {
	return slices.DeleteFunc(buckets, func(b Bucket) bool {
		values, gap := inputsOf(a, &b)
		v := a.Script.Eval(values)
		if r := &b.Aggs[i]; a.Op == dsl.BucketScript && !gap {
			r.Type, r.Absent, r.Value = "simple_value", false, numberOf(v, 0, a.Format)
		}
		return a.Op == dsl.BucketSelector && v == 0
	})
}

// sortBuckets computes bucket_sort. As in Elasticsearch, it drops the buckets that have a gap in a sort key.
func sortBuckets(a dsl.PipelineAgg, buckets []Bucket) []Bucket {
	type sortable struct {
		Bucket
		keys []float64
	}
	var all []sortable
	for _, b := range buckets {
		if keys, gap := inputsOf(a, &b); !gap {
			all = append(all, sortable{b, keys})
		}
	}
	slices.SortStableFunc(all, func(x, y sortable) int {
		for i, in := range a.Inputs {
			order := cmp.Compare(x.keys[i], y.keys[i])
			if math.IsNaN(x.keys[i]) && math.IsNaN(y.keys[i]) { // keys that are not numbers
				order = strings.Compare(keyName(&x.Bucket), keyName(&y.Bucket))
			}
			if in.Desc {
				order = -order
			}
			if order != 0 {
				return order
			}
		}
		return 0
	})
	buckets = buckets[:0]
	for _, b := range all[min(a.From, len(all)):min(a.From+a.Size, len(all))] {
		buckets = append(buckets, b.Bucket)
	}
	return buckets
}

func resultNamed(results []AggResult, name string) *AggResult {
	return &results[slices.IndexFunc(results, func(r AggResult) bool { return r.Name == name })]
}

// valueAt returns what path leads to in a bucket, after the gap policy: NaN is a gap to skip. ok is false if path leads
// to a pipeline aggregation that the bucket does not have.
func valueAt(b *Bucket, path []string, a dsl.PipelineAgg) (v float64, ok bool) {
	v, inside, isCount := float64(b.DocCount), b.Aggs, path[0] == "_count"
	for _, name := range path {
		switch name {
		case "_count":
		case "_key":
			v = keyOf(b)
		default:
			r := resultNamed(inside, name)
			if r.Absent {
				return math.NaN(), false
			}
			v, inside = r.figure(a.Metric), r.Aggs
		}
	}
	switch isGap := math.IsNaN(v) || math.IsInf(v, 0); {
	case !isGap && (b.DocCount > 0 || isCount || a.Gaps == dsl.KeepValues):
		return v, true
	case a.Gaps == dsl.InsertZeros:
		return 0, true
	}
	return math.NaN(), true
}

func keyOf(b *Bucket) float64 {
	switch key := b.Key.(type) {
	case int64:
		return float64(key)
	case float64:
		return key
	}
	return math.NaN()
}

// figure returns one value of a result, as dsl.BucketOrder names it.
func (r *AggResult) figure(metric string) float64 {
	switch {
	case r.Type == "filter" || r.Type == "missing":
		return float64(r.DocCount)
	case r.Top != nil:
		return topMetric(r.Top.Search, r.Top.Hits, metric)
	case r.Stats != nil:
		return r.Stats.figures.Extended(metric, r.Stats.sigma)
	case r.Percentiles != nil:
		percent, _ := strconv.ParseFloat(metric, 64)
		return r.Percentiles[slices.IndexFunc(r.Percentiles, func(p Percentile) bool { return p.Percent == percent })].Value
	case metric == "normalized_value":
		return r.Normalized.Value
	}
	return r.Value.Value
}

// series computes a pipeline aggregation that has a value in each bucket. i is its index among their results.
func series(a dsl.PipelineAgg, i int, buckets []Bucket) {
	values, known, sum := make([]float64, len(buckets)), make([]bool, len(buckets)), 0.0
	for at := range buckets {
		values[at], known[at] = valueAt(&buckets[at], a.Path, a)
		r, v := &buckets[at].Aggs[i], math.NaN()
		r.Type = "simple_value"
		switch a.Op {
		case dsl.CumulativeSum:
			if known[at] {
				sum += values[at]
			}
			v, r.Absent = sum, false
		case dsl.SerialDiff:
			if at >= a.Lag {
				v = values[at] - values[at-a.Lag]
			}
			r.Absent = math.IsNaN(v)
		case dsl.Derivative:
			r.Type, r.Absent = "derivative", at == 0 || !known[at] || !known[at-1]
			if r.Absent {
				continue
			}
			v = values[at] - values[at-1]
			if a.Unit > 0 {
				units := (keyOf(&buckets[at]) - keyOf(&buckets[at-1])) / float64(a.Unit.Milliseconds())
				r.Normalized = &Number{Value: v / units}
			}
		}
		r.Value = numberOf(v, 0, a.Format)
	}
}

// summarize computes a pipeline aggregation over the buckets of its sibling aggregation.
func summarize(r *AggResult, a dsl.PipelineAgg, buckets []Bucket) {
	var all stats.Figures
	var values []float64
	var keys []string
	for i := range buckets {
		if v, _ := valueAt(&buckets[i], a.Path[1:], a); !math.IsNaN(v) {
			all.AddAll([]float64{v}, true)
			values, keys = append(values, v), append(keys, keyName(&buckets[i]))
		}
	}
	r.Absent = false
	switch a.Op {
	case dsl.AvgBucket, dsl.SumBucket:
		r.Type, r.Value = "simple_value", numberOf(all.Value(dsl.MetricOp(a.Op[:len("avg")])), 0, a.Format)
	case dsl.MinBucket, dsl.MaxBucket:
		r.Type, r.Value = "bucket_metric_value", numberOf(all.Value(dsl.MetricOp(a.Op[:len("min")])), 0, a.Format)
		for i, v := range values {
			if v == r.Value.Value {
				r.Keys = append(r.Keys, keys[i])
			}
		}
	case dsl.StatsBucket, dsl.ExtendedStatsBucket:
		r.Stats = statsOf(all, 0, a.Format, a.Op == dsl.ExtendedStatsBucket, a.Sigma)
	case dsl.PercentilesBucket:
		slices.Sort(values)
		r.Keyed = a.Keyed
		for _, percent := range a.Percents {
			v := math.NaN()
			if len(values) > 0 {
				v = values[int(math.Round(percent/100*float64(len(values)-1)))]
			}
			r.Percentiles = append(r.Percentiles, Percentile{percent, numberOf(v, 0, a.Format)})
		}
	}
}

func keyName(b *Bucket) string {
	if v, is := b.Key.(float64); is && b.KeyText == "" {
		return decimal(v)
	}
	if b.KeyText != "" {
		return b.KeyText
	}
	return fmt.Sprint(b.Key)
}
