package exec

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/limits/budget"
)

// collector adds documents to the states of one aggregation. A sub-aggregation has one collector for all its parent's
// buckets. Documents arrive in ascending order, once for each bucket that they fall into.
type collector interface {
	collect(doc uint64, s *state) error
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
		values.repeats, err = r.column(schema.Field{Path: p.field.RepeatName()})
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
		return &figureCollector{values, r.numberTable(values), p.field, a.Op}, nil
	case dsl.CardinalityAgg:
		return &sketchCollector{fieldValues: values, field: p.field, memory: r.limits.Memory}, nil
	case dsl.PercentilesAgg:
		return &digestCollector{values, r.numberTable(values), p.field, r.limits.Memory}, nil
	case dsl.TopHitsAgg:
		return r.topCollector(p, a)
	case dsl.PipelineAgg:
		return noCollector{}, nil
	}
	inner, err := r.collectors(p.subs)
	if err != nil {
		return nil, err
	}
	b := &bucketCollector{plan: p, inner: inner, left: &r.bucketsLeft, limits: r.limits, bucketBytes: p.newBucketBytes()}
	b.list.memory = r.limits.Memory
	switch a := p.agg.(type) {
	case dsl.CompositeAgg:
		return r.compositeCollector(b, a)
	case dsl.AutoDateHistogramAgg:
		return newAutoCollector(b, a, values), nil
	}
	b.keys, err = r.bucketKeys(p, values)
	if err != nil {
		return nil, err
	}
	return r.faster(b, values)
}

// noCollector is the collector of an aggregation that reads no documents.
type noCollector struct{}

func (noCollector) collect(uint64, *state) error      { return nil }
func (noCollector) collectWhole(*state) (bool, error) { return true, nil }

// bucketKeys returns the function by which an aggregation sorts documents into buckets.
func (r *run) bucketKeys(p *aggPlan, values fieldValues) (keyer, error) {
	switch a := p.agg.(type) {
	case dsl.TermsAgg:
		return termKeys{values, p.field, p.filter}, nil
	case dsl.HistogramAgg:
		return numberKeys{values, p.field, histogramKeys(a)}, nil
	case dsl.DateHistogramAgg:
		return numberKeys{values, p.field, dateHistogramKeys(a)}, nil
	case dsl.RangeAgg:
		return numberKeys{values, p.field, rangeKeys(a)}, nil
	case dsl.DateRangeAgg:
		return numberKeys{values, p.field, dateRangeKeys(a)}, nil
	case dsl.FiltersAgg:
		return r.filterKeys(p.filters, a.Other)
	}
	return r.filterKeys(p.filters, false)
}

// fieldValues reads a document's values, or the missing value if it has none.
type fieldValues struct {
	column  *column // nil: no document has the field
	repeats *column // of schema.Field.RepeatName; nil: no document has a value more than once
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
			value, n, ok := schema.ParseRepeat(repeat)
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

type figureCollector struct {
	fieldValues
	table *numberTable
	field schema.Field
	op    dsl.MetricOp
}

func (c *figureCollector) collect(doc uint64, s *state) error {
	if v, ok := c.table.at(doc); ok {
		s.figures.add(v)
		return nil
	}
	return c.each(doc, func(term []byte, times int64) {
		if v, ok := c.field.Number(term); ok || c.op == dsl.ValueCount { // which also counts other values
			for range times {
				s.figures.add(v)
			}
		}
	})
}

type sketchCollector struct {
	fieldValues
	field  schema.Field
	memory *budget.Meter
	key    []byte
}

func (c *sketchCollector) collect(doc uint64, s *state) error {
	terms, err := c.terms(doc)
	if err != nil {
		return err
	}
	hashes := len(s.sketch.hashes)
	for _, term := range terms {
		c.key = c.field.AppendIdentity(c.key[:0], term)
		s.sketch.add(hashOf(c.key[0], c.key[1:]))
	}
	if len(s.sketch.hashes) == hashes && s.counted > 0 {
		return nil
	}
	return s.grown(s.sketch.bytes(), c.memory)
}

type digestCollector struct {
	fieldValues
	table  *numberTable
	field  schema.Field
	memory *budget.Meter
}

func (c *digestCollector) collect(doc uint64, s *state) error {
	if v, ok := c.table.at(doc); ok {
		s.digest.add(v)
		return s.grown(s.digest.bytes(), c.memory)
	}
	err := c.each(doc, func(term []byte, times int64) {
		if v, ok := c.field.Number(term); ok {
			for range times { // a single heavy cluster would place them all at its center
				s.digest.add(v)
			}
		}
	})
	if err != nil {
		return err
	}
	return s.grown(s.digest.bytes(), c.memory)
}

// keyer lists the bucket keys of a document, possibly with duplicates.
type keyer interface {
	keys(doc uint64, to *keyList) error
}

// keyList holds keys in a buffer that is reused for each document.
type keyList struct {
	buf  []byte
	keys [][]byte

	memory  *budget.Meter
	room    int   // the number of keys that memory is reserved for
	counted int64 // bytes of buf that addBytes has counted
}

func (l *keyList) reset() { l.buf, l.keys = l.buf[:0], l.keys[:0] }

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

func (l *keyList) add(f schema.Field, term []byte) {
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

type bucketCollector struct {
	plan   *aggPlan
	keys   keyer
	inner  []collector
	left   *int // buckets that the run may still make
	limits Limits

	bucketBytes int64  // see aggPlan.newBucketBytes
	visit       uint64 // numbers the calls of begin; see bucket.visit

	list keyList
	of   []*bucket // the document's
}

func (c *bucketCollector) collect(doc uint64, s *state) error {
	c.begin()
	c.list.reset()
	if err := c.keys.keys(doc, &c.list); err != nil {
		return err
	}
	for _, key := range c.list.keys {
		if err := c.find(s, key); err != nil {
			return err
		}
	}
	for _, b := range c.of {
		if err := c.add(doc, b); err != nil {
			return err
		}
	}
	return nil
}

// add adds a document to a bucket.
func (c *bucketCollector) add(doc uint64, b *bucket) error {
	b.docs++
	for i, inner := range c.inner {
		if err := inner.collect(doc, b.subs[i]); err != nil {
			return err
		}
	}
	return nil
}

// begin starts the list of buckets for another document.
func (c *bucketCollector) begin() { c.of, c.visit = c.of[:0], c.visit+1 }

// find lists the bucket of a key, once.
func (c *bucketCollector) find(s *state, key []byte) error {
	b, err := c.bucketOf(s, key)
	if err == nil && b.visit != c.visit {
		b.visit, c.of = c.visit, append(c.of, b)
	}
	return err
}

// bucketOf returns the bucket of a key, and makes it if need be.
func (c *bucketCollector) bucketOf(s *state, key []byte) (*bucket, error) {
	b := s.buckets[string(key)]
	if b != nil {
		return b, nil
	}
	*c.left--
	if *c.left < 0 {
		return nil, tooManyBuckets(c.limits)
	}
	if err := c.limits.Memory.Add(c.bucketBytes + int64(len(key))); err != nil {
		return nil, err
	}
	b = &bucket{subs: newStates(c.plan.subs)}
	s.buckets[string(key)] = b
	return b, nil
}

// numberKeys computes the bucket keys for a numeric field.
type numberKeys struct {
	fieldValues
	field schema.Field
	key   func(v float64, whole int64, to *keyList)
}

func (k numberKeys) keys(doc uint64, to *keyList) error {
	terms, err := k.terms(doc)
	for _, term := range terms {
		if v, ok := k.field.Number(term); ok {
			k.key(v, wholeOf(k.field.Kind, term, v), to)
		}
	}
	return err
}

// wholeOf returns the value of a term as an integer. It is exact for integer kinds.
func wholeOf(kind schema.Kind, term []byte, v float64) int64 {
	switch kind {
	case schema.Long, schema.Date:
		whole, _ := schema.ParseLong(term)
		return whole
	case schema.Timestamp:
		whole, _ := schema.ParseTimestamp(term)
		return whole
	case schema.Dynamic:
		if whole, ok := schema.WholeOf(term); ok {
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
		to.addBits(sortableBits(plain + a.Offset))
	}
}

func dateHistogramKeys(a dsl.DateHistogramAgg) func(float64, int64, *keyList) {
	round, bounds := newRounding(a), hardBounds(a)
	return func(_ float64, ms int64, to *keyList) {
		if start := round.down(ms); !outside(bounds, start) {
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
		return new(newRounding(a).down(*ms))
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

// filterKeys computes the bucket keys for filters, including the bucket for other records.
type filterKeys struct {
	filters []cursor
	other   bool
}

func (r *run) filterKeys(filters []node, other bool) (keyer, error) {
	cursors, err := r.all(filters, false, maybe)
	return filterKeys{cursors, other}, err
}

func (k filterKeys) keys(doc uint64, to *keyList) error {
	matched := false
	for i, c := range k.filters {
		at, err := c.seek(doc)
		if err != nil {
			return err
		}
		if at == doc {
			matched = true
			to.addNumber(i)
		}
	}
	if !matched && k.other {
		to.addNumber(len(k.filters))
	}
	return nil
}
