package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/segment"
)

// A bucket costs twenty times what a row of a table does, and more with each sub-aggregation. A chunk with many terms drops
// most of its buckets again (see Partial.Trim). So a search for the most frequent terms takes two passes. The first only counts,
// in a table by ordinal. The second makes the buckets of the terms that lead.

// termRanking is the collector of the first pass.
type termRanking struct {
	run    *run
	agg    dsl.TermsAgg
	values *segment.Column

	// Of the second pass.
	buckets *bucketCollector
	matches *setCursor

	// By ordinal. A term has one in each segment. After join, only the first of them has the term's count.
	counts []uint32
	first  []uint32

	ordinals []uint32 // of the current block
}

// newTermRanking returns nil unless two passes would save work for a collector.
func (r *run) newTermRanking(of collector) (*termRanking, error) {
	c, _ := of.(*bucketCollector) // a termCounter ranks its terms itself
	if c == nil || !r.allowsLaterPass() || r.limits.AllTerms {
		return nil, nil
	}
	p := c.plan
	a, is := p.agg.(dsl.TermsAgg)
	if !is || !mayDrop(a) || !byCountDescending(a) || p.missing != nil || p.filter.set() || !c.values[0].hasOrdinals() {
		return nil, nil
	}
	k := &termRanking{run: r, buckets: c, agg: a, values: c.values[0].indexed}
	terms := min(k.values.Ordinals(), r.query.cost())
	if k.values.Many() || terms <= uint64(max(r.tuning.rankedTerms, keptTerms(a, 0))) && !r.mayNeglect(a, terms, r.query.cost()) {
		return nil, nil
	}
	if able, err := r.oneKeyPerTerm(p.field); !able {
		return nil, err
	}
	const rowBytes = 16
	k.counts = make([]uint32, r.tableSize(c.values[0], rowBytes, r.tuning.byCounter))
	if len(k.counts) == 0 {
		return nil, nil
	}
	var err error
	k.matches, err = r.newSet()
	return k, err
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
	return err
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

// join sets k.first, and moves the count of a term to its first ordinal.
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
		return nil
	})
}

// dropLosers clears the counts of the terms that the chunk would drop, and notes them in s as state.truncate does. It keeps
// those that tie with the last leader, because further orders decide among them.
func (k *termRanking) dropLosers(s *state) {
	counts := slices.DeleteFunc(slices.Clone(k.counts), func(docs uint32) bool { return docs == 0 })
	r, least := k.run, int64(0)
	room := r.limits.termRoom()
	if keep := keptTerms(k.agg, room/trimFactor); len(counts) > max(keep, room) {
		least = largest(counts, keep)
	}
	if r.mayNeglect(k.agg, uint64(len(counts)), r.query.cost()) {
		least = max(least, r.negligible(k.agg, func(rank int) int64 { return largest(counts, rank) }))
	}
	for ordinal, docs := range k.counts {
		if int64(docs) < least {
			s.other, s.missed = s.other+int64(docs), max(s.missed, int64(docs))
			k.counts[ordinal] = 0
		}
	}
}
