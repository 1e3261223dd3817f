package exec

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/segment"
)

// A bucket costs twenty times what a row of a table does, and more with each sub-aggregation. A chunk with many terms drops
// most of its buckets again (see trimAggs). So such a terms aggregation takes two passes. The first adds up only what the
// terms are ordered by, in tables by ordinal. The second makes the buckets of the terms that lead.

// termRanking is the collector of the first pass.
type termRanking struct {
	run    *run
	agg    dsl.TermsAgg
	by     *aggPlan // the metric of the first order; nil if that is the count
	values *segment.Column
	metric *numberCollector // of by

	// Of the second pass.
	buckets *bucketCollector
	matches *setCursor

	// By ordinal. A term has one in each segment. After join, only the first of them has the term's count and figures.
	counts  []uint32
	figures []figures // nil without by
	first   []uint32

	ordinals []uint32 // of the current block
}

// newTermRanking returns nil unless two passes would save work for a collector.
func (r *run) newTermRanking(of collector) (*termRanking, error) {
	c, _ := of.(*bucketCollector)
	if counter, is := of.(*termCounter); is && r.snapshot.Segments() > 1 { // in one segment it ranks the terms itself
		c = counter.bucketCollector
	}
	if c == nil || !r.allowsLaterPass() {
		return nil, nil
	}
	p := c.plan
	a, is := p.agg.(dsl.TermsAgg)
	if !is || a.Categorize || p.missing != nil || p.filter.set() || !c.values[0].hasOrdinals() {
		return nil, nil
	}
	k := &termRanking{run: r, buckets: c, agg: a, values: c.values[0].indexed}
	if k.values.Many() || min(k.values.Ordinals(), r.query.cost()) <= uint64(max(exactTerms, keptTerms(a, 0))) {
		return nil, nil
	}
	if able, err := r.oneKeyPerTerm(p.field); !able {
		return nil, err
	}
	const countBytes, figuresBytes = 16, 56
	rowBytes := int64(countBytes)
	if name := a.Order[0].Path[0]; name != "_count" {
		at := slices.IndexFunc(p.subs, func(sub aggPlan) bool {
			_, plain := sub.agg.(dsl.MetricAgg)
			return plain && sub.named.Name == name
		})
		if at < 0 || name == "_key" {
			return nil, nil
		}
		k.by = &p.subs[at]
		rowBytes += figuresBytes
	}
	k.counts = make([]uint32, r.tableSize(c.values[0], rowBytes, ordinalsPerMatch))
	if len(k.counts) == 0 {
		return nil, nil
	}
	return k, k.open()
}

func (k *termRanking) open() (err error) {
	k.matches, err = k.run.newSet()
	if err != nil || k.by == nil {
		return err
	}
	values, err := k.run.fieldValues(k.by)
	k.metric = k.run.numberCollector(k.by, values, k.by.agg.(dsl.MetricAgg).Op)
	k.figures = make([]figures, len(k.counts))
	return err
}

func (k *termRanking) collect(docs []uint32, _ *state) (err error) {
	k.matches.add(docs)
	k.ordinals, err = resized(k.ordinals, len(docs), k.run.limits.Memory)
	k.values.OrdinalsOf(docs, k.ordinals)
	for _, ordinal := range k.ordinals {
		if ordinal == segment.NoOrdinal {
			return segment.ErrFormat
		}
		k.counts[ordinal]++
	}
	if err != nil || k.metric == nil {
		return err
	}
	return k.metric.collectRows(docs, k.ordinals, k.figures)
}

// collectLeaders is the second pass.
func (k *termRanking) collectLeaders(s *state) error {
	r := k.run
	k.counts[0] = 0 // the documents without a value
	if err := k.join(); err != nil {
		return err
	}
	k.dropLosers(s)
	leaders, err := r.marked(func(m *segment.Marker) error {
		for ordinal, first := range k.first {
			if k.counts[first] > 0 {
				m.AddOrdinals(k.values, uint64(ordinal), uint64(ordinal)+1)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.collectFrom(newAllOf([]cursor{k.matches}, []cursor{leaders}), k.buckets, s)
}

// join sets k.first, and moves what was added up for a term to its first ordinal.
func (k *termRanking) join() (err error) {
	k.first = make([]uint32, len(k.counts))
	if k.run.snapshot.Segments() == 1 {
		for ordinal := range k.first {
			k.first[ordinal] = uint32(ordinal)
		}
		return nil
	}
	memory := k.run.limits.Memory
	defer func(before int64) { memory.Sub(memory.Used() - before) }(memory.Used())
	_, oldest := k.values.Segment(1)
	firsts := make(map[string]uint32, min(oldest, k.run.query.cost())) // that segment is mostly the largest
	return k.run.eachCounted(k.values, k.counts, func(ordinal uint32, term []byte) error {
		first, known := firsts[string(term)]
		if !known {
			firsts[string(term)], k.first[ordinal] = ordinal, ordinal
			return memory.Add(int64(2*hashCost + len(term)))
		}
		k.first[ordinal] = first
		k.counts[first] += k.counts[ordinal]
		k.counts[ordinal] = 0
		if k.by != nil {
			k.figures[first].merge(k.figures[ordinal])
		}
		return nil
	})
}

// dropLosers clears the counts of the terms that the chunk would drop, and notes them in s as state.truncate does. It keeps
// those that tie with the last leader, because further orders decide among them.
func (k *termRanking) dropLosers(s *state) {
	places := make([]float64, 0, len(k.counts))
	for ordinal, docs := range k.counts {
		if docs > 0 {
			places = append(places, k.place(ordinal))
		}
	}
	keep := keptTerms(k.agg, exactTerms/trimFactor)
	if len(places) <= max(keep, exactTerms) {
		return
	}
	partitionAt(places, keep-1, cmp.Compare[float64])
	bar := places[keep-1]
	for ordinal, docs := range k.counts {
		if docs > 0 && k.place(ordinal) > bar {
			s.other += int64(docs)
			k.counts[ordinal] = 0
		}
	}
	switch {
	case s.other == 0:
	case k.by == nil && k.agg.Order[0].Desc:
		s.missed = int64(-bar)
	default:
		s.unsure = true
	}
}

// place returns a number that is lower for the terms that come first.
func (k *termRanking) place(ordinal int) float64 {
	v, order := float64(k.counts[ordinal]), &k.agg.Order[0]
	if k.by != nil {
		v = k.figures[ordinal].figure(k.by.agg.(dsl.MetricAgg), order.Metric)
	}
	switch {
	case math.IsNaN(v):
		return math.Inf(1)
	case order.Desc:
		return -v
	}
	return v
}
