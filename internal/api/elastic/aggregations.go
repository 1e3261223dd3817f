package elastic

import (
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
)

func (w *writer) aggregations(results []exec.AggResult, a *index.Answer) {
	w.open('{')
	w.inner(results, a)
	w.close('}')
}

// inner writes aggregations as members of the current object. A bucket has its sub-aggregations next to its own members.
func (w *writer) inner(results []exec.AggResult, a *index.Answer) {
	for i := 0; i < len(results) && w.memory.Err() == nil; i++ {
		r := &results[i]
		if r.Absent {
			continue
		}
		name := r.Name
		if a.Search.Options.TypedKeys {
			name = r.Type + "#" + name // the type prefix lets a typed client parse the result
		}
		w.key(name).open('{')
		if r.Meta != nil {
			w.key("meta").raw(r.Meta)
		}
		w.aggregation(r, a)
		w.close('}')
	}
}

func (w *writer) aggregation(r *exec.AggResult, a *index.Answer) {
	switch r.Type {
	case "stats", "extended_stats", "stats_bucket", "extended_stats_bucket":
		w.stats(r.Stats)
	case "tdigest_percentiles", "tdigest_percentile_ranks", "percentiles_bucket":
		w.percentiles(r)
	case "top_hits":
		w.topHits(r.Top, a.TopHits[r.Top])
	case "top_metrics":
		w.topMetrics(r.Top, a.TopHits[r.Top])
	case "bucket_metric_value":
		w.figure("value", r.Value)
		w.key("keys").marshal(append([]string{}, r.Keys...))
	case "auto_date_histogram":
		w.buckets(r, a)
		w.key("interval").string(r.Interval)
	case "composite":
		if r.AfterKey != nil {
			w.key("after_key").compositeKey(r.AfterKey)
		}
		w.buckets(r, a)
	case "filter", "missing":
		w.key("doc_count").int(r.DocCount)
		w.inner(r.Aggs, a)
	case "sterms", "lterms", "dterms", "multi_terms", "categorize_text":
		w.key("doc_count_error_upper_bound").int(r.DocCountErrorUpperBound)
		w.key("sum_other_doc_count").int(r.SumOtherDocCount)
		w.buckets(r, a)
	case "filters", "range", "date_range", "histogram", "date_histogram", "srareterms", "lrareterms":
		w.buckets(r, a)
	default:
		w.figure("value", r.Value)
		w.bound("normalized_value", r.Normalized)
	}
}

func (w *writer) stats(s *exec.StatsResult) {
	w.key("count").int(s.Count)
	w.figure("min", s.Min)
	w.figure("max", s.Max)
	w.figure("avg", s.Avg)
	w.figure("sum", s.Sum)
	if !s.Extended {
		return
	}
	for _, name := range dsl.ExtendedFigures {
		key := name
		if name == "std_upper" {
			w.key("std_deviation_bounds").open('{')
		}
		if strings.HasPrefix(name, "std_upper") || strings.HasPrefix(name, "std_lower") {
			key = strings.TrimPrefix(name, "std_")
		}
		w.key(key).float(s.Figure(name))
	}
	w.close('}')
}

func (w *writer) topHits(top *exec.TopHits, hits []index.Hit) {
	w.key("hits").open('{')
	w.key("total").open('{')
	w.key("value").int(top.Total)
	w.key("relation").string("eq")
	w.close('}')
	w.key("max_score").float(top.MaxScore)
	w.key("hits").open('[')
	for i := range hits {
		w.hit(&hits[i], top.Search)
	}
	w.close(']')
	w.close('}')
}

func (w *writer) topMetrics(top *exec.TopHits, hits []index.Hit) {
	w.key("top").open('[')
	for _, h := range hits {
		w.open('{')
		if ms, is := h.Sort[0].(int64); is && top.SortedByDate {
			h.Sort = []any{dsl.FormatDate(ms, "", time.UTC)}
		}
		w.key("sort").list(h.Sort)
		w.key("metrics").open('{')
		for _, f := range top.Search.DocvalueFields {
			w.key(f.Field)
			if len(h.Fields[f.Field]) == 0 {
				w.null()
			} else {
				w.any(h.Fields[f.Field][0])
			}
		}
		w.close('}')
		w.close('}')
	}
	w.close(']')
}

func (w *writer) compositeKey(key any) {
	w.open('{')
	for _, part := range key.([]exec.NamedValue) {
		w.key(part.Name).any(part.Value)
	}
	w.close('}')
}

// figure writes a number, and its formatted text if it has a format.
func (w *writer) figure(name string, n exec.Number) {
	w.key(name).float(n.Value)
	if n.Text != "" {
		w.key(name + "_as_string").string(n.Text)
	}
}

func (w *writer) percentiles(r *exec.AggResult) {
	brackets := "[]"
	if r.Keyed {
		brackets = "{}"
	}
	w.key("values").open(brackets[0])
	for _, p := range r.Percentiles {
		if r.Keyed {
			w.figure(decimal(p.Percent), p.Number)
			continue
		}
		w.open('{')
		w.key("key").float(p.Percent)
		w.figure("value", p.Number)
		w.close('}')
	}
	w.close(brackets[1])
}

// decimal formats a percentage as clients expect it: 95.0.
func decimal(v float64) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

func (w *writer) buckets(r *exec.AggResult, a *index.Answer) {
	brackets := "[]"
	if r.Keyed {
		brackets = "{}"
	}
	w.key("buckets").open(brackets[0])
	for i := range r.Buckets {
		b := &r.Buckets[i]
		if r.Keyed {
			w.key(b.KeyText)
		}
		w.open('{')
		w.bucketKey(r, b)
		w.bound("from", b.From)
		w.bound("to", b.To)
		w.key("doc_count").int(b.DocCount)
		if c := b.Category; c != nil {
			w.key("regex").string(c.Regexp)
			if len(c.Except) > 0 {
				w.key("except").marshal(c.Except)
			}
		}
		if b.ShowErr {
			w.key("doc_count_error_upper_bound").int(b.ErrorMax)
		}
		w.inner(b.Aggs, a)
		w.close('}')
	}
	w.close(brackets[1])
}

// bucketKey writes a bucket's key. It skips filters and keyed ranges, whose name is their only key.
func (w *writer) bucketKey(r *exec.AggResult, b *exec.Bucket) {
	named := r.Type == "filters" || r.Type == "range" || r.Type == "date_range"
	if b.Key == nil || r.Keyed && named {
		return
	}
	if r.Type == "composite" {
		w.key("key").compositeKey(b.Key)
		return
	}
	start, isNumber := b.Key.(float64)
	onlyName := r.Keyed && isNumber && b.KeyText == decimal(start) // of a keyed histogram without a format
	if b.KeyText != "" && !named && !onlyName {
		w.key("key_as_string").string(b.KeyText)
	}
	w.key("key").any(b.Key)
}

func (w *writer) bound(name string, n *exec.Number) {
	if n != nil {
		w.figure(name, *n)
	}
}
