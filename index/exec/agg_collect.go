package exec

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// collector adds documents to the states of one aggregation. A sub-aggregation has one collector for all its parent's
// buckets.
type collector interface {
	// collect takes at least one of the documents of the run's current block, in ascending order, and must not change
	// them. A sub-aggregation is called for each bucket of its parent that has documents of the block.
	collect(docs []uint32, s *state) error
}

// collectInto adds documents to the states of sibling aggregations. A nil collector needs no more documents.
func collectInto(collectors []collector, docs []uint32, states []*state) error {
	for i, c := range collectors {
		if c == nil {
			continue
		}
		if err := c.collect(docs, states[i]); err != nil {
			return err
		}
	}
	return nil
}

// collectors opens the collectors for plans.
func (r *run) collectors(plans []aggPlan) ([]collector, error) {
	all := make([]collector, len(plans))
	for i := range plans {
		c, err := r.collector(&plans[i])
		if err != nil {
			return nil, err
		}
		all[i] = c
	}
	return all, nil
}

// fieldValues opens the values of an aggregation's field.
func (r *run) fieldValues(p *aggPlan) (values fieldValues, err error) {
	if p.missing != nil {
		values.missing = [][]byte{p.missing}
	}
	if !p.known {
		return values, nil
	}
	values.column, err = r.column(p.field)
	if err != nil {
		return values, err
	}
	if _, some := r.chunk.Fields[p.field.RepeatName()]; some {
		values.repeats, err = r.column(mapping.Field{Path: p.field.RepeatName()})
	}
	return values, err
}

func (r *run) collector(p *aggPlan) (collector, error) {
	values, err := r.fieldValues(p)
	if err != nil {
		return nil, err
	}
	switch a := p.agg.(type) {
	case dsl.MetricAgg:
		return r.metricCollector(p, values, a.Op)
	case dsl.CardinalityAgg:
		return r.sketchCollector(p, values), nil
	case dsl.PercentilesAgg:
		return r.numberCollector(p, values, ""), nil
	case dsl.TopHitsAgg:
		return r.topCollector(p, a)
	case dsl.PipelineAgg:
		return nil, nil // it reads no documents
	}
	inner, err := r.collectors(p.subs)
	if err != nil {
		return nil, err
	}
	b := &bucketCollector{plan: p, inner: inner, left: &r.bucketsLeft, limits: r.limits, bucketBytes: p.newBucketBytes()}
	b.list.memory = r.limits.Memory
	switch a := p.agg.(type) {
	case dsl.FilterAgg:
		return r.filterCollector(b, false)
	case dsl.FiltersAgg:
		return r.filterCollector(b, a.Other)
	case dsl.CompositeAgg:
		return r.compositeCollector(b, a)
	case dsl.AutoDateHistogramAgg:
		return r.autoCollector(b, a, values), nil
	case dsl.TermsAgg:
		if a.Categorize {
			return r.categoryCollector(b)
		}
		b.keys = termKeys{values, p.field, p.filter, p.candidates}
	case dsl.HistogramAgg:
		b.keys = numberKeys{values, p.field, histogramKeys(a)}
	case dsl.DateHistogramAgg:
		b.keys = numberKeys{values, p.field, dateHistogramKeys(a)}
	case dsl.RangeAgg:
		b.keys = numberKeys{values, p.field, rangeKeys(a)}
	case dsl.DateRangeAgg:
		b.keys = numberKeys{values, p.field, dateRangeKeys(a)}
	}
	b.values, b.classifier = []*column{values.column}, r.classifierOf(values.column, p.agg)
	if a, is := p.agg.(dsl.TermsAgg); is && len(inner) == 0 && values.missing == nil && values.column.hasOrdinals() {
		return &termCounter{bucketCollector: b, run: r, agg: a}, nil
	}
	return b, nil
}

// fieldValues reads a document's values, or the missing value if it has none.
type fieldValues struct {
	column  *column // nil: no document has the field
	repeats *column // of mapping.Field.RepeatName; nil: no document has a value more than once
	missing [][]byte
}

// each calls take for every value of a document, with the number of times that it occurs.
func (v fieldValues) each(doc uint64, take func(term []byte, times int64)) error {
	terms, err := v.terms(doc)
	if err != nil {
		return err
	}
	var repeats [][]byte
	if v.repeats != nil {
		repeats, err = v.repeats.terms(doc)
		if err != nil {
			return err
		}
	}
	for _, term := range terms {
		times := int64(1)
		if v.column != nil && v.column.asked {
			repeats = nil
		}
		for _, repeat := range repeats {
			value, n, ok := mapping.ParseRepeat(repeat)
			if ok && bytes.Equal(value, term) && v.column.field.Repeats(term) {
				times = n
			}
		}
		take(term, times)
	}
	return nil
}

func (v fieldValues) terms(doc uint64) (terms [][]byte, err error) {
	if v.column != nil {
		terms, err = v.column.terms(doc)
		if err != nil {
			return nil, err
		}
	}
	if len(terms) == 0 {
		return v.missing, nil
	}
	return terms, nil
}

// keyer lists the bucket keys of a document, possibly with duplicates.
type keyer interface {
	keys(doc uint64, to *keyList) error
}

// keyList holds keys in a buffer that is reused for each document.
type keyList struct {
	buf    []byte
	keys   [][]byte
	others int64 // keys that were left out because they are no candidates

	memory  *budget.Meter
	room    int   // the number of keys that memory is reserved for
	counted int64 // bytes of buf that addBytes has counted
}

func (l *keyList) reset() { l.buf, l.keys, l.others = l.buf[:0], l.keys[:0], 0 }

// fits reports whether there is memory for another key. A document has one for each value in each range.
func (l *keyList) fits() bool {
	if len(l.keys) < l.room {
		return true
	}
	const step = 16
	if l.memory.Add(step*keyCost) != nil {
		return false
	}
	l.room += step
	return true
}

func (l *keyList) add(f mapping.Field, term []byte) {
	if !l.fits() {
		return
	}
	start := len(l.buf)
	l.buf = f.AppendTyped(l.buf, term)
	l.keys = append(l.keys, l.buf[start:])
}

func (l *keyList) addBytes(key []byte) {
	if l.fits() && l.memory.Add(max(0, int64(len(l.buf)+len(key))-l.counted)) == nil {
		start := len(l.buf)
		l.buf = append(l.buf, key...)
		l.keys, l.counted = append(l.keys, l.buf[start:]), max(l.counted, int64(len(l.buf)))
	}
}

func (l *keyList) addBits(bits uint64) {
	if !l.fits() {
		return
	}
	start := len(l.buf)
	l.buf = binary.BigEndian.AppendUint64(l.buf, bits)
	l.keys = append(l.keys, l.buf[start:])
}

func (l *keyList) addNumber(n int) {
	if !l.fits() {
		return
	}
	start := len(l.buf)
	l.buf = binary.BigEndian.AppendUint16(l.buf, uint16(n))
	l.keys = append(l.keys, l.buf[start:])
}

// numberKeys computes the bucket keys for a numeric field.
type numberKeys struct {
	fieldValues
	field mapping.Field
	key   func(v float64, ms int64, to *keyList)
}

func (k numberKeys) keys(doc uint64, to *keyList) error {
	terms, err := k.terms(doc)
	for _, term := range terms {
		if v, ok := k.field.Number(term); ok {
			k.key(v, timeOf(k.field.Kind, term, v), to)
		}
	}
	return err
}

// wholeOf returns the value of a term as an integer. It is exact for integer kinds.
func wholeOf(kind mapping.Kind, term []byte, v float64) int64 {
	switch kind {
	case mapping.Long, mapping.Date:
		whole, _ := mapping.ParseLong(term)
		return whole
	case mapping.Timestamp:
		whole, _ := mapping.ParseTimestamp(term)
		return whole
	case mapping.Dynamic:
		if whole, ok := mapping.WholeOf(term); ok {
			return whole
		}
	}
	return int64(v)
}

func histogramKeys(a dsl.HistogramAgg) func(float64, int64, *keyList) {
	return func(v float64, _ int64, to *keyList) {
		plain := math.Floor((v-a.Offset)/a.Interval) * a.Interval // Elasticsearch checks the bounds without the offset
		if h := a.HardBounds; h != nil && (h.Min != nil && plain < *h.Min || h.Max != nil && plain > *h.Max) {
			return
		}
		to.addBits(stats.SortableBits(plain + a.Offset))
	}
}

func dateHistogramKeys(a dsl.DateHistogramAgg) func(float64, int64, *keyList) {
	round, bounds := stats.NewRounding(a), hardBounds(a)
	return func(_ float64, ms int64, to *keyList) {
		if start := round.Down(ms); !outside(bounds, start) {
			to.addBits(uint64(start) ^ 1<<63)
		}
	}
}

// hardBounds returns the starts of the buckets that have the hard bounds of a, or nil. As in Elasticsearch, the offset
// plays no part in them.
func hardBounds(a dsl.DateHistogramAgg) *dsl.MillisBounds {
	if a.HardBounds == nil {
		return nil
	}
	a.Offset = 0
	down := func(ms *int64) *int64 {
		if ms == nil {
			return nil
		}
		return new(stats.NewRounding(a).Down(*ms))
	}
	return &dsl.MillisBounds{Min: down(a.HardBounds.Min), Max: down(a.HardBounds.Max)}
}

// outside reports whether the result of hardBounds excludes the bucket that begins at start.
func outside(h *dsl.MillisBounds, start int64) bool {
	return h != nil && (h.Min != nil && start < *h.Min || h.Max != nil && start >= *h.Max)
}

func rangeKeys(a dsl.RangeAgg) func(float64, int64, *keyList) {
	return func(v float64, _ int64, to *keyList) {
		for i, r := range a.Ranges {
			if (r.From == nil || v >= *r.From) && (r.To == nil || v < *r.To) {
				to.addNumber(i)
			}
		}
	}
}

func dateRangeKeys(a dsl.DateRangeAgg) func(float64, int64, *keyList) {
	return func(_ float64, ms int64, to *keyList) {
		for i, r := range a.Ranges {
			if (r.From == nil || ms >= *r.From) && (r.To == nil || ms < *r.To) {
				to.addNumber(i)
			}
		}
	}
}
