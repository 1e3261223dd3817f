package exec

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// state is the accumulated state of one aggregation. Which fields are used depends on the aggregation.
type state struct {
	buckets   map[string]*bucket
	other     int64 // documents in the buckets that were dropped
	missed    int64 // an upper bound for the count of any dropped bucket
	unbounded bool  // no bound is known for the dropped buckets
	figures   stats.Figures
	sketch    *stats.Sketch
	digest    *stats.Digest
	counted   int64 // bytes of sketch or digest that a run has counted

	hits    []Hit  // of top_hits, in order
	unit    int    // of auto_date_histogram: see autoUnits
	lastKey []byte // of composite: later keys were dropped; nil: none were
}

// bucket is one bucket of a state. Its key is encoded so that byte order matches value order:
//
//	terms           the kind, and the term
//	histogram       sortable bits of the float64 that the bucket begins with
//	date_histogram  the int64 that the bucket begins with, its sign bit flipped
//	composite       see agg_composite.go
//	range, filters  a number of 2 bytes, as in the request
type bucket struct {
	docs   int64
	missed int64 // an upper bound for its documents in parts that dropped this bucket
	subs   []*state
	visit  uint64 // the bucketCollector.visit that listed it last
	group  int32  // one more than its index in bucketCollector.groups; 0 if it has none
	merged bool   // its state no longer has it: it was dropped, or another bucket has taken over its counts
}

func newStates(plans []aggPlan) []*state {
	states := make([]*state, len(plans))
	for i := range plans {
		states[i] = newState(plans[i].agg)
	}
	return states
}

// shown holds the kind of an aggregation's field and of its sub-aggregations' fields, so that dates are formatted as
// dates even in an empty result. The kind is 0 if no chunk knows the field.
type shown struct {
	kind   mapping.Kind
	zeros  []string // of terms with min_doc_count 0: see zeroSet
	inside []shown
}

func shownKinds(plans []aggPlan) []shown {
	kinds := make([]shown, len(plans))
	for i := range plans {
		kinds[i].inside = shownKinds(plans[i].subs)
		kinds[i].kind = plans[i].shown
	}
	return kinds
}

// noteDates sets the kind of each field that is not learned if the records that were read have dates in it.
func (r *run) noteDates(plans []aggPlan, kinds []shown) {
	for i := range plans {
		if c := r.columns[plans[i].field]; c != nil && c.dates && kinds[i].kind == 0 {
			kinds[i].kind = mapping.Date
		}
		r.noteDates(plans[i].subs, kinds[i].inside)
	}
}

func unknownKinds(aggs []dsl.NamedAgg) []shown {
	kinds := make([]shown, len(aggs))
	for i := range aggs {
		kinds[i].inside = unknownKinds(aggs[i].Aggs)
	}
	return kinds
}

func mergeKinds(aggs []dsl.NamedAgg, kinds, others []shown) {
	for i := range kinds {
		if kinds[i].kind == 0 {
			kinds[i].kind = others[i].kind
		}
		if len(others[i].zeros) > 0 {
			kinds[i].zeros = mergeZeros(aggs[i].Agg.(dsl.TermsAgg), kinds[i].zeros, others[i].zeros)
		}
		mergeKinds(aggs[i].Aggs, kinds[i].inside, others[i].inside)
	}
}

func newState(agg dsl.Agg) *state {
	s := &state{}
	switch a := agg.(type) {
	case dsl.CardinalityAgg:
		s.sketch = stats.NewSketch(a.PrecisionThreshold)
	case dsl.PercentilesAgg:
		s.digest = stats.NewDigest(a.Compression)
	case dsl.MetricAgg, dsl.TopHitsAgg, dsl.PipelineAgg:
	case dsl.AutoDateHistogramAgg:
		s.buckets, s.unit = map[string]*bucket{}, slices.Index(dsl.AutoUnits, a.Minimum)
	default:
		s.buckets = map[string]*bucket{}
	}
	return s
}

// Parts of keys.

func intKey(v int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(v)^1<<63) }

func keyInt(key string) int64 { return int64(binary.BigEndian.Uint64([]byte(key)) ^ 1<<63) }

func floatKey(v float64) []byte { return binary.BigEndian.AppendUint64(nil, stats.SortableBits(v)) }

func keyFloat(key string) float64 {
	return stats.FromSortableBits(binary.BigEndian.Uint64([]byte(key)))
}

func numberKey(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }

// validKey reports whether key is a valid key for the aggregation.
func validKey(agg dsl.Agg, key string) bool {
	switch a := agg.(type) {
	case dsl.TermsAgg, dsl.CompositeAgg:
		return len(key) > 0
	case dsl.HistogramAgg:
		return len(key) == 8 && !math.IsNaN(keyFloat(key))
	case dsl.DateHistogramAgg, dsl.AutoDateHistogramAgg:
		return len(key) == 8
	case dsl.RangeAgg:
		return len(key) == 2 && keyNumber(key) < len(a.Ranges)
	case dsl.DateRangeAgg:
		return len(key) == 2 && keyNumber(key) < len(a.Ranges)
	case dsl.FilterAgg:
		return len(key) == 2 && keyNumber(key) == 0
	case dsl.FiltersAgg:
		return len(key) == 2 && keyNumber(key) <= len(a.Filters)
	}
	return false
}

func keyNumber(key string) int { return int(binary.BigEndian.Uint16([]byte(key))) }

// liveBuckets is the multiple of MaxBuckets that may exist at once, because all terms are counted before the top ones
// are chosen.
const liveBuckets = 25

func tooManyBuckets(limits Limits) error {
	return dsl.Errorf(dsl.IllegalArgument, "the aggregations make too many buckets: a response may have %d [search.max.buckets], "+
		"and %d times as many may be counted to find those", limits.MaxBuckets, liveBuckets)
}

// mergeAggs merges the states of parts.
func mergeAggs(pace *pacer, s *dsl.Search, parts []*Partial) []*state {
	if len(parts) == 0 {
		states := make([]*state, len(s.Aggs))
		for i, a := range s.Aggs {
			states[i] = newState(a.Agg)
		}
		return states
	}
	states := parts[0].aggs
	for _, p := range parts[1:] {
		for i := range s.Aggs {
			states[i].merge(pace, s.Aggs[i], p.aggs[i])
		}
	}
	return states
}

func countBuckets(states []*state) (n int) {
	for _, s := range states {
		n += len(s.buckets)
		for _, b := range s.buckets {
			n += countBuckets(b.subs)
		}
	}
	return n
}

// merge merges o into s. o must not be used afterward, nor s if pace has stopped.
func (s *state) merge(pace *pacer, agg dsl.NamedAgg, o *state) {
	s.figures.Merge(o.figures)
	if s.sketch != nil {
		s.sketch.Merge(o.sketch)
	}
	if s.digest != nil {
		s.digest.Merge(o.digest)
	}
	switch a := agg.Agg.(type) {
	case dsl.TopHitsAgg:
		s.hits = firstHits(append(s.hits, o.hits...), a.Search.From+a.Search.Size)
	case dsl.AutoDateHistogramAgg:
		s.coarsen(agg, o.unit)
		o.coarsen(agg, s.unit)
	}
	if o.missed > 0 {
		for key, b := range s.buckets {
			if o.buckets[key] == nil {
				b.missed += o.missed
			}
		}
	}
	if len(s.buckets) == 0 && s.missed == 0 { // filling a map costs more than counting its terms did
		s.buckets, o.buckets = o.buckets, s.buckets
	}
	for key, theirs := range o.buckets {
		if pace.stops() {
			return
		}
		if s.missed > 0 && s.buckets[key] == nil {
			theirs.missed += s.missed
		}
		s.add(pace, agg, key, theirs)
	}
	s.other += o.other
	s.missed += o.missed
	s.unbounded = s.unbounded || o.unbounded
	if a, is := agg.Agg.(dsl.CompositeAgg); is {
		s.keepFirstKeys(a.Size)
	}
}

// add merges a bucket into the one with the given key, and takes ownership of it.
func (s *state) add(pace *pacer, agg dsl.NamedAgg, key string, theirs *bucket) {
	ours := s.buckets[key]
	if ours == nil || ours.docs == 0 {
		s.buckets[key] = theirs
		return
	}
	ours.docs += theirs.docs
	ours.missed += theirs.missed
	theirs.merged = true
	for i := range theirs.subs {
		ours.subs[i].merge(pace, agg.Aggs[i], theirs.subs[i])
	}
}

// entry is a bucket and its key.
type entry struct {
	key    string
	bucket *bucket
	sortBy []float64 // the metric for each order that sorts by one
}

// first returns the first n buckets in an order, among those whose count is wanted, and all the others unsorted. It sorts no more
// than n, because sorting a million takes seconds and cannot be stopped.
func (s *state) first(named dsl.NamedAgg, orders []dsl.BucketOrder, n int, wanted func(docs int64) bool) (first, others []entry) {
	entries, compare := s.entries(named, orders)
	count := 0
	for i, e := range entries {
		if wanted(e.bucket.docs) {
			entries[count], entries[i] = e, entries[count]
			count++
		}
	}
	n = min(n, count)
	if n < count {
		partitionAt(entries[:count], n, compare)
	}
	slices.SortFunc(entries[:n], compare)
	return entries[:n], entries[n:]
}

// entries lists the buckets unsorted, and returns a comparison that orders them totally.
func (s *state) entries(named dsl.NamedAgg, orders []dsl.BucketOrder) ([]entry, func(a, b entry) int) {
	entries := make([]entry, 0, len(s.buckets))
	figures := make([]float64, 0, len(s.buckets)*len(orders))
	for key, b := range s.buckets {
		for _, o := range orders {
			figures = append(figures, b.figure(named.Aggs, o))
		}
		entries = append(entries, entry{key, b, figures[len(figures)-len(orders):]})
	}
	byKey := strings.Compare
	if _, is := named.Agg.(dsl.TermsAgg); is {
		byKey = compareTermKeys
	}
	return entries, func(a, b entry) int {
		for i := range orders {
			if c := compareEntries(&a, &b, i, &orders[i], byKey); c != 0 {
				return c
			}
		}
		return cmp.Compare(a.key, b.key)
	}
}

// compareEntries compares by one order. Buckets without the metric come last.
func compareEntries(a, b *entry, i int, o *dsl.BucketOrder, byKey func(a, b string) int) int {
	var c int
	if o.Path[0] == "_key" {
		c = byKey(a.key, b.key)
	} else {
		x, y := a.sortBy[i], b.sortBy[i]
		if math.IsNaN(x) || math.IsNaN(y) {
			return cmp.Compare(oneIf(math.IsNaN(x)), oneIf(math.IsNaN(y)))
		}
		c = cmp.Compare(x, y)
	}
	if o.Desc {
		return -c
	}
	return c
}

// figure returns the value by which an order sorts a bucket.
func (b *bucket) figure(aggs []dsl.NamedAgg, o dsl.BucketOrder) float64 {
	switch o.Path[0] {
	case "_count":
		return float64(b.docs)
	case "_key":
		return 0
	}
	for step, name := range o.Path {
		at := slices.IndexFunc(aggs, func(a dsl.NamedAgg) bool { return a.Name == name })
		if at < 0 {
			break
		}
		if b.subs == nil { // it is empty
			b.subs = make([]*state, len(aggs))
			for i := range aggs {
				b.subs[i] = newState(aggs[i].Agg)
			}
		}
		s, agg := b.subs[at], aggs[at]
		if _, single := agg.Agg.(dsl.FilterAgg); !single {
			return s.figure(agg.Agg, o.Metric)
		}
		inner := s.buckets[string(numberKey(0))]
		if inner == nil {
			inner = &bucket{}
		}
		if step == len(o.Path)-1 {
			return float64(inner.docs)
		}
		b, aggs = inner, agg.Aggs
	}
	return math.NaN()
}

// figure returns one value of a metric aggregation.
func (s *state) figure(agg dsl.Agg, metric string) float64 {
	switch a := agg.(type) {
	case dsl.MetricAgg:
		return s.figures.Figure(a, metric)
	case dsl.CardinalityAgg:
		return float64(s.sketch.Estimate())
	case dsl.PercentilesAgg:
		return s.digest.Figure(a, percentOf(a, metric))
	case dsl.TopHitsAgg:
		return topMetric(a.Search, s.hits, metric)
	}
	return math.NaN()
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// percentOf returns the percentile that an order names, like 95 or 95.0.
func percentOf(a dsl.PercentilesAgg, metric string) float64 {
	percent, err := strconv.ParseFloat(metric, 64)
	if err != nil && len(a.Percents) > 0 {
		return a.Percents[0]
	}
	return percent
}
