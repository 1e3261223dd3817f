package search

import (
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/exec"
)

func (w *writer) aggregations(results []exec.AggResult, typed bool) {
	w.open('{')
	w.inner(results, typed)
	w.close('}')
}

// inner writes aggregations as members of the object at hand: a bucket holds those inside it beside its own.
func (w *writer) inner(results []exec.AggResult, typed bool) {
	for i := 0; i < len(results) && w.memory.Err() == nil; i++ {
		r := &results[i]
		name := r.Name
		if typed {
			name = r.Type + "#" + name // so that a client knows what to make of it
		}
		w.key(name).open('{')
		if r.Meta != nil {
			w.key("meta").raw(r.Meta)
		}
		w.aggregation(r, typed)
		w.close('}')
	}
}

func (w *writer) aggregation(r *exec.AggResult, typed bool) {
	switch r.Type {
	case "stats":
		w.key("count").int(r.Stats.Count)
		w.figure("min", r.Stats.Min)
		w.figure("max", r.Stats.Max)
		w.figure("avg", r.Stats.Avg)
		w.figure("sum", r.Stats.Sum)
	case "tdigest_percentiles":
		w.percentiles(r)
	case "filter":
		w.key("doc_count").int(r.DocCount)
		w.inner(r.Aggs, typed)
	case "sterms", "lterms", "dterms":
		w.key("doc_count_error_upper_bound").int(r.DocCountErrorUpperBound)
		w.key("sum_other_doc_count").int(r.SumOtherDocCount)
		w.buckets(r, typed)
	case "filters", "range", "date_range", "histogram", "date_histogram":
		w.buckets(r, typed)
	default:
		w.figure("value", r.Value)
	}
}

// figure writes a number and, where it has one, its text.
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

// decimal is a percentage as clients look for it: 95.0.
func decimal(v float64) string {
	text := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

func (w *writer) buckets(r *exec.AggResult, typed bool) {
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
		if b.ShowErr {
			w.key("doc_count_error_upper_bound").int(b.ErrorMax)
		}
		w.inner(b.Aggs, typed)
		w.close('}')
	}
	w.close(brackets[1])
}

// bucketKey writes the key, but for filters and keyed ranges, whose name is all the key they have.
func (w *writer) bucketKey(r *exec.AggResult, b *exec.Bucket) {
	named := r.Type == "filters" || r.Type == "range" || r.Type == "date_range"
	if b.Key == nil || r.Keyed && named {
		return
	}
	if b.KeyText != "" && !named {
		w.key("key_as_string").string(b.KeyText)
	}
	w.key("key").any(b.Key)
}

func (w *writer) bound(name string, n *exec.Number) {
	if n != nil {
		w.figure(name, *n)
	}
}
