package exec

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/stats"
)

// The key of a composite bucket is a sort key with one part for each source, so buckets are in the order of their bytes.

// sourcePlan is a source of a composite aggregation.
type sourcePlan struct {
	aggPlan
	key     sortKey
	missing bool // records without a value have a bucket
}

func (c *compiler) composite(p *aggPlan, name string, a dsl.CompositeAgg) error {
	for i, s := range a.Sources {
		inner, err := c.agg(dsl.NamedAgg{Name: name, Agg: s.Agg})
		if err != nil {
			return err
		}
		k := sortKey{field: inner.field, known: true, desc: s.Desc, missingFirst: !s.Desc, literal: true}
		switch s.Agg.(type) {
		case dsl.HistogramAgg:
			k.field = mapping.Field{Path: k.field.Path, Kind: mapping.Double}
		case dsl.DateHistogramAgg:
			k.field = mapping.Field{Path: k.field.Path, Kind: mapping.Long}
		}
		p.sources = append(p.sources, sourcePlan{inner, k, s.MissingBucket})
		if a.After != nil {
			p.after, err = k.appendFitting(p.after, a.After[i], c.search.Now)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// compositeCollector holds little more than a page of buckets, however many keys there are.
type compositeCollector struct {
	*bucketCollector
	keyer *compositeKeys
	size  int
	spare int    // see tuning.spareBuckets
	step  int    // how many documents it takes before it drops buckets
	state *state // of the last call
}

func (r *run) compositeCollector(b *bucketCollector, a dsl.CompositeAgg) (collector, error) {
	k, combined := &compositeKeys{plan: b.plan}, &combinedClasses{memory: r.limits.Memory, maxCells: r.tuning.maxClassCells}
	c := &compositeCollector{bucketCollector: b, keyer: k, size: a.Size, spare: r.tuning.spareBuckets, step: r.tuning.blockDocs}
	for i := range b.plan.sources {
		s := &b.plan.sources[i]
		values, err := r.fieldValues(&s.aggPlan)
		if err != nil {
			return nil, err
		}
		k.values = append(k.values, values)
		var round *stats.Rounding
		if h, is := s.agg.(dsl.DateHistogramAgg); is {
			round = stats.NewRounding(h)
		}
		k.rounds = append(k.rounds, round)
		b.values = append(b.values, values.column)
		combined.sources = append(combined.sources, r.classifierOf(values.column, s.agg))
		if values.column.hasOrdinals() && values.column.indexed.Many() {
			c.step = 1 // arrays multiply the keys of a document
		}
	}
	b.keys = k
	if !slices.Contains(combined.sources, nil) {
		b.classifier = combined
	}
	return c, nil
}

func (c *compositeCollector) collect(docs []uint32, s *state) error {
	if s != c.state && c.keyer.last != nil {
		clear(c.known) // the classes that were ignored may be on this page
	}
	c.state = s
	for some := range slices.Chunk(docs, c.step) {
		c.keyer.last = s.lastKey
		if err := c.bucketCollector.collect(some, s); err != nil {
			return err
		}
		if before := len(s.buckets); before > 2*c.size+c.spare {
			bytes := statesBytes([]*state{s})
			s.keepFirstKeys(c.size)
			*c.left += before - len(s.buckets)
			c.limits.Memory.Sub(min(bytes-statesBytes([]*state{s}), int64(before-len(s.buckets))*c.bucketBytes))
		}
	}
	return nil
}

// keepFirstKeys drops all but the first n buckets of a composite aggregation.
func (s *state) keepFirstKeys(n int) {
	if len(s.buckets) <= n {
		return
	}
	keys := slices.Collect(maps.Keys(s.buckets))
	partitionAt(keys, n-1, strings.Compare)
	for _, key := range keys[n:] {
		s.buckets[key].merged = true
		delete(s.buckets, key)
	}
	s.lastKey = []byte(keys[n-1])
}

type compositeKeys struct {
	plan   *aggPlan
	values []fieldValues // by source
	rounds []*stats.Rounding
	last   []byte // later keys cannot be on the page; nil: any can
	within keyRange
	key    []byte
	left   int // combinations that the document may still have
}

// maxCombinations bounds the keys of one record, because arrays multiply them.
const maxCombinations = 1 << 16

func (k *compositeKeys) keys(doc uint64, to *keyList) error {
	k.key, k.left = k.key[:0], maxCombinations
	return k.extend(doc, 0, to)
}

// extend adds the keys that start with k.key, which has the parts before source i.
func (k *compositeKeys) extend(doc uint64, i int, to *keyList) error {
	if i == len(k.values) {
		k.left--
		if k.left < 0 {
			return dsl.Errorf(dsl.IllegalArgument, "a record has more than %d combinations of values for a composite aggregation", maxCombinations)
		}
		if bytes.Compare(k.key, k.plan.after) > 0 && (k.last == nil || bytes.Compare(k.key, k.last) <= 0) && k.within.has(k.key) {
			to.addBytes(k.key)
		}
		return nil
	}
	s, start, some := &k.plan.sources[i], len(k.key), false
	terms, err := k.values[i].terms(doc)
	for _, term := range terms {
		var ok bool
		k.key, ok = k.appendPart(k.key[:start], i, term)
		if ok && err == nil {
			some, err = true, k.extend(doc, i+1, to)
		}
	}
	if some || !s.missing || err != nil {
		return err
	}
	k.key = s.key.appendMissing(k.key[:start])
	return k.extend(doc, i+1, to)
}

func (k *compositeKeys) appendPart(dst []byte, i int, term []byte) (_ []byte, ok bool) {
	s := &k.plan.sources[i]
	if _, is := s.agg.(dsl.TermsAgg); is {
		if scalar, ok := s.field.Unquoted(term); ok && s.field.Words() { // 7 and "7" share a bucket
			term = scalar
		}
		return s.key.appendTerm(dst, term), true
	}
	v, ok := s.field.Number(term)
	if h, is := s.agg.(dsl.HistogramAgg); is {
		return s.key.appendNumber(dst, math.Floor(v/h.Interval)*h.Interval, 0, s.key.kind()), ok
	}
	return s.key.appendWhole(dst, k.rounds[i].Down(timeOf(s.field.Kind, term, v)), s.key.kind()), ok
}

// NamedValue is one part of the key of a composite bucket.
type NamedValue struct {
	Name  string
	Value any // as SortValues returns it
}

// compositeKey reads the key of a composite bucket.
func compositeKey(a dsl.CompositeAgg, key string) ([]NamedValue, error) {
	s, dates := &dsl.Search{}, ""
	if a.Terms != nil { // multi_terms shows dates as text, and composite as numbers
		dates = "strict_date_optional_time"
	}
	for _, source := range a.Sources {
		s.Sort = append(s.Sort, dsl.Sort{Desc: source.Desc, Format: dates})
	}
	values, err := SortValues(s, &Hit{Key: []byte(key)})
	parts := make([]NamedValue, len(values))
	for i, v := range values {
		parts[i] = NamedValue{a.Sources[i].Name, v}
		h, isDate := a.Sources[i].Agg.(dsl.DateHistogramAgg)
		if ms, is := v.(int64); is && isDate && h.Format != "" {
			text := dsl.FormatDate(ms, h.Format, h.TimeZone)
			parts[i].Value = text
			read, unreadable := dsl.ParseDate(dsl.Value{Kind: dsl.String, Text: text}, h.Format, h.TimeZone.String(), false, time.Time{})
			if unreadable != nil || read != ms { // the next page would start elsewhere, perhaps with this bucket again
				return nil, dsl.Errorf(dsl.IllegalArgument, "format [%s] of composite source [%s] does not identify a bucket: "+
					"use a more precise one", h.Format, a.Sources[i].Name)
			}
		}
	}
	return parts, err
}

func (f *finisher) composite(r *AggResult, p part, a dsl.CompositeAgg) {
	if a.Terms != nil {
		f.multiTerms(r, p, a)
		return
	}
	p.keepFirstKeys(a.Size)
	for _, key := range sortedKeys(p.buckets) {
		b := f.bucket(p, p.buckets[key])
		var err error
		b.Key, err = compositeKey(a, key)
		f.err, r.Buckets, r.AfterKey = cmp.Or(f.err, err), append(r.Buckets, b), b.Key
	}
}

func (f *finisher) multiTerms(r *AggResult, p part, a dsl.CompositeAgg) {
	entries, otherDocs := f.ordered(p, a.Terms.Order, a.Terms.Size, a.Terms.MinDocCount)
	r.SumOtherDocCount = otherDocs
	for _, e := range entries {
		parts, err := compositeKey(a, e.key)
		values, texts := make([]any, len(parts)), make([]string, len(parts))
		for i, part := range parts {
			values[i], texts[i] = part.Value, fmt.Sprint(part.Value)
		}
		b := f.bucket(p, e.bucket)
		b.Key, b.KeyText, b.ShowErr = values, strings.Join(texts, "|"), a.Terms.ShowDocCountError
		f.err, r.Buckets = cmp.Or(f.err, err), append(r.Buckets, b)
	}
}
