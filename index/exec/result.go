package exec

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"strconv"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// AggResult is the result of an aggregation. Its Type determines which fields are used.
type AggResult struct {
	Name string
	Type string // as in the response's typed keys: sterms, lterms, dterms, date_histogram, filter, avg, …
	Meta json.RawMessage

	Value       Number       // of min, max, sum, avg, value_count, cardinality
	Stats       *StatsResult // of stats
	Percentiles []Percentile
	Keyed       bool // Buckets or Percentiles are to be shown as an object

	Buckets                 []Bucket
	DocCountErrorUpperBound int64 // of terms; -1: not known
	SumOtherDocCount        int64 // of terms

	DocCount int64       // of filter
	Aggs     []AggResult // inside filter

	Top      *TopHits // of top_hits and top_metrics
	Interval string   // of auto_date_histogram
	AfterKey any      // of composite: the key of the page's last bucket, even if a pipeline has dropped it

	// For pipeline aggregations.
	Absent     bool     // this bucket has no such value; for example, the first has no derivative
	Normalized *Number  // of a derivative with a unit
	Keys       []string // of the buckets that have the Value of min_bucket or max_bucket
}

// Number is a metric value. NaN means none, which JSON shows as null.
type Number struct {
	Value float64
	Text  string // as value_as_string; empty: not to be shown
}

// Percentile is the value below which Percent of all values lie.
type Percentile struct {
	Percent float64
	Number
}

// Bucket is one bucket of an aggregation's result.
type Bucket struct {
	Key      any    // string, int64, float64 or []NamedValue; nil: the filter has no name
	KeyText  string // as key_as_string, and the name where Keyed; empty: none
	DocCount int64
	ErrorMax int64 // of terms: an upper bound for uncounted documents
	ShowErr  bool
	From, To *Number   // of ranges
	Category *Category // of categorize_text
	Aggs     []AggResult
}

// Aggregations returns the results of a search's aggregations. The error is a *dsl.Error, or that of ctx or the memory budget.
func Aggregations(ctx context.Context, s *dsl.Search, limits Limits, p *Partial) ([]AggResult, error) {
	f := finisher{ctx: ctx, limits: limits, left: limits.MaxBuckets}
	results := f.all(s.Aggs, p.aggs, p.kinds)
	if err := limits.Memory.Err(); err != nil {
		return nil, err
	}
	if f.left < 0 {
		return nil, cmp.Or(ctx.Err(), tooManyBuckets(limits))
	}
	pipelines(s.Aggs, []Bucket{{Aggs: results}})
	return results, f.err
}

// finisher builds results within the limit on buckets.
type finisher struct {
	ctx    context.Context
	limits Limits
	left   int
	err    error
}

func (f *finisher) all(aggs []dsl.NamedAgg, states []*state, kinds []shown) []AggResult {
	if len(aggs) == 0 || !f.fits(resultCost*len(aggs)) {
		return nil
	}
	results := make([]AggResult, len(aggs))
	for i, a := range aggs {
		if f.left < 0 {
			return nil // the search will fail
		}
		s := newState(a.Agg)
		if i < len(states) {
			s = states[i]
		}
		results[i] = f.one(part{a, s, kinds[i]})
		f.fits(results[i].textBytes())
	}
	return results
}

// fits accounts for memory, and reports whether the search can still succeed.
func (f *finisher) fits(bytes int) bool {
	if f.limits.Memory.Add(int64(bytes)) != nil || f.ctx.Err() != nil {
		f.left = -1
	}
	return f.left >= 0
}

// tooMany returns the smallest number of further buckets that fails the search, but at least 1.
func (f *finisher) tooMany() int { return max(f.left, 0) + 1 }

// ordered returns up to size buckets with at least minDocs documents, and the number of documents in further such buckets.
func (f *finisher) ordered(p part, orders []dsl.BucketOrder, size, minDocs int) (first []entry, otherDocs int64) {
	wanted := func(docs int64) bool { return docs >= int64(minDocs) }
	first, others := p.first(p.named, orders, min(size, f.tooMany()), wanted)
	for _, e := range others {
		if wanted(e.bucket.docs) {
			otherDocs += e.bucket.docs
		}
	}
	return first, otherDocs
}

// textBytes returns the size of the strings in r, without its sub-aggregations.
func (r *AggResult) textBytes() int {
	bytes := len(r.Value.Text)
	if s := r.Stats; s != nil {
		bytes += len(s.Min.Text) + len(s.Max.Text) + len(s.Avg.Text) + len(s.Sum.Text)
	}
	for i := range r.Percentiles {
		bytes += 64 + len(r.Percentiles[i].Text)
	}
	for i := range r.Buckets {
		bytes += 3 * len(r.Buckets[i].KeyText) // a range also stores the text in its bounds
	}
	return bytes
}

// part is an aggregation whose result is being built.
type part struct {
	named dsl.NamedAgg
	*state
	shown
}

func (f *finisher) one(p part) AggResult {
	named, s := p.named, p.state
	r := AggResult{Name: named.Name, Type: named.Agg.Type(), Meta: named.Meta}
	switch a := named.Agg.(type) {
	case dsl.MetricAgg:
		f.metric(&r, p, a)
	case dsl.CardinalityAgg:
		r.Value = Number{Value: float64(s.sketch.Estimate())}
	case dsl.PercentilesAgg:
		r.Keyed, r.Type = a.Keyed, "tdigest_"+a.Type()
		if a.Ranks {
			p.kind, a.Format = 0, "" // a rank is not a value of the field
		}
		for _, percent := range a.Percents {
			r.Percentiles = append(r.Percentiles, Percentile{percent, numberOf(s.digest.Figure(a, percent), p.kind, a.Format)})
		}
	case dsl.FilterAgg:
		b := s.buckets[string(numberKey(0))]
		if b == nil {
			b = &bucket{}
		}
		f.left--
		r.DocCount, r.Aggs = b.docs, f.all(named.Aggs, b.subs, p.inside)
	case dsl.FiltersAgg:
		f.filters(&r, p, a)
	case dsl.TermsAgg:
		if a.Categorize {
			f.categories(&r, p, a)
		} else {
			f.terms(&r, p, a)
		}
	case dsl.RangeAgg:
		f.ranges(&r, p, a)
	case dsl.DateRangeAgg:
		f.dateRanges(&r, p, a)
	case dsl.HistogramAgg:
		f.histogram(&r, p, a)
	case dsl.DateHistogramAgg:
		f.dateHistogram(&r, p, a)
	case dsl.AutoDateHistogramAgg:
		f.autoDateHistogram(&r, p, a)
	case dsl.CompositeAgg:
		f.composite(&r, p, a)
	case dsl.TopHitsAgg:
		r.Top = topHitsOf(s, a, p.kind)
	case dsl.PipelineAgg:
		r.Absent = true
	}
	if _, single := named.Agg.(dsl.FilterAgg); single && f.left >= 0 {
		pipelines(named.Aggs, []Bucket{{Aggs: r.Aggs}})
	} else if f.left >= 0 {
		r.Buckets = pipelines(named.Aggs, r.Buckets)
	}
	return r
}

func (f *finisher) metric(r *AggResult, p part, a dsl.MetricAgg) {
	s := p.state
	if a.Op != dsl.Stats && a.Op != dsl.ExtendedStats {
		kind := p.kind
		if a.Op == dsl.ValueCount {
			kind = 0
		}
		r.Value = numberOf(s.figures.Value(a.Op), kind, a.Format)
		return
	}
	r.Stats = statsOf(s.figures, p.kind, a.Format, a.Op == dsl.ExtendedStats, a.Sigma)
}

// numberOf formats a metric of a field. For a date field it adds the date as text.
func numberOf(v float64, kind mapping.Kind, format string) Number {
	n := Number{Value: v}
	if (isDate(kind) || format != "") && !math.IsNaN(v) && math.Abs(v) < 1<<53 {
		n.Text = dsl.FormatDate(int64(v), format, time.UTC)
	}
	return n
}

func isDate(k mapping.Kind) bool { return k == mapping.Date || k == mapping.Timestamp }

// bucket builds one bucket. A nil b is an empty bucket.
func (f *finisher) bucket(p part, b *bucket) Bucket {
	f.left--
	if b == nil {
		b = &bucket{}
	}
	if !f.fits(resultCost) {
		return Bucket{DocCount: b.docs} // the search will fail
	}
	return Bucket{DocCount: b.docs, Aggs: f.all(p.named.Aggs, b.subs, p.inside)}
}

// interval is like bucket, for histograms. As in Elasticsearch, a bucket that only fills a gap has no terms with a count
// of 0.
func (f *finisher) interval(p part, b *bucket) Bucket {
	if (b == nil || b.docs == 0) && anyAgg(p.named.Aggs, wantsZeros) {
		p.inside = withoutZeros(p.inside)
	}
	return f.bucket(p, b)
}

func withoutZeros(kinds []shown) []shown {
	without := make([]shown, len(kinds))
	for i, k := range kinds {
		without[i] = shown{kind: k.kind, inside: withoutZeros(k.inside)}
	}
	return without
}

func (f *finisher) terms(r *AggResult, p part, a dsl.TermsAgg) {
	if !f.fits(bucketCost * len(p.zeros)) {
		return
	}
	for _, key := range p.zeros {
		p.ensure([]byte(key))
	}
	p.joinEqualTerms(p.named, quotesMissing(a) && (isNumeric(p.kind) || p.kind == mapping.Boolean || isDate(p.kind)))
	f.firstTerms(r, p, a)
	r.Type = termsType(p.kind, r.Buckets)
	if a.MaxDocCount > 0 { // there is no type for fractions, and clients read the keys of strings as any value
		r.Type = map[bool]string{true: "lrareterms", false: "srareterms"}[r.Type == "lterms"]
	}
}

// firstTerms builds the buckets that the size and the order of a select.
func (f *finisher) firstTerms(r *AggResult, p part, a dsl.TermsAgg) {
	a.Size = min(a.Size, f.tooMany())
	first, bound := p.firstEntries(p.named, a)
	r.SumOtherDocCount, r.DocCountErrorUpperBound = p.other, bound
	for _, b := range p.buckets {
		if wantsCount(a, b.docs) {
			r.SumOtherDocCount += b.docs
		}
	}
	for _, e := range first {
		r.SumOtherDocCount -= e.bucket.docs
		b := f.bucket(p, e.bucket)
		b.ErrorMax, b.ShowErr = e.bucket.missed, a.ShowDocCountError
		if p.unbounded {
			b.ErrorMax = -1
		}
		b.Key, b.KeyText = termOf(e.key, a.Format)
		if v, is := b.Key.(int64); is && p.kind == mapping.Double && b.KeyText == "" && int64(float64(v)) == v {
			b.Key = float64(v)
		}
		r.Buckets = append(r.Buckets, b)
	}
}

// termOf returns the term of a key. As in Elasticsearch, a boolean is 0 or 1 with its name as the text.
func termOf(key, format string) (value any, text string) {
	kind := mapping.Kind(key[0])
	switch v := (mapping.Field{Kind: kind}).Value([]byte(key[1:])).(type) {
	case bool:
		return int64(oneIf(v)), strconv.FormatBool(v)
	case int64:
		if isDate(kind) {
			return v, dsl.FormatDate(v, format, time.UTC)
		}
		return v, ""
	default:
		return v, ""
	}
}

func (f *finisher) filters(r *AggResult, p part, a dsl.FiltersAgg) {
	r.Keyed = a.Keyed
	for i, filter := range a.Filters {
		b := f.bucket(p, p.buckets[string(numberKey(i))])
		if filter.Name != "" {
			b.Key, b.KeyText = filter.Name, filter.Name
		}
		r.Buckets = append(r.Buckets, b)
	}
	if a.Other {
		b := f.bucket(p, p.buckets[string(numberKey(len(a.Filters)))])
		if a.Keyed || a.Filters[0].Name != "" {
			b.Key, b.KeyText = a.OtherKey, a.OtherKey
		}
		r.Buckets = append(r.Buckets, b)
	}
}

// StatsResult is the result of stats. All values except Count and Sum may be absent.
type StatsResult struct {
	Count              int64
	Min, Max, Avg, Sum Number
	Extended           bool // it is extended_stats; see Figure

	figures stats.Figures
	sigma   float64
}

// Figure returns one of dsl.ExtendedFigures. It is NaN if there is none.
func (s *StatsResult) Figure(name string) float64 { return s.figures.Extended(name, s.sigma) }

func statsOf(f stats.Figures, kind mapping.Kind, format string, extended bool, sigma float64) *StatsResult {
	number := func(op dsl.MetricOp) Number { return numberOf(f.Value(op), kind, format) }
	return &StatsResult{f.Count, number(dsl.Min), number(dsl.Max), number(dsl.Avg), number(dsl.Sum), extended, f, sigma}
}
