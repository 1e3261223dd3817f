package exec

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
)

// Hit is a record that was found.
type Hit struct {
	Topic     string
	Partition int32
	Offset    int64
	Score     float64 // NaN: the search asks for none
	Key       []byte  // sorts hits; SortValues reads it
	Group     string  // with collapse: its value of that field; in top_metrics: see metricsOf
}

// compareHits is the order of hits.
func compareHits(a, b *Hit) int {
	if c := compareKeys(a.Key, b.Key); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
}

// Partial is the result from some of a topic's chunks.
type Partial struct {
	Total    int64 // hits that were counted
	AtLeast  bool  // there may be more, because some documents were skipped
	MaxScore float64
	Hits     []Hit // the first ones, in order
	size     int   // how many Hits are wanted
	aggs     []*state
	kinds    []shown
}

// Stop records that chunks that could not have changed the hits were skipped (Plan.Done), so the total is now a lower
// bound.
func (p *Partial) Stop() { p.AtLeast = true }

// Last returns the sort key of the last hit if the page is full, and otherwise nil. No hit that sorts after it can enter
// the page.
func (p *Partial) Last() []byte {
	if p.size == 0 || len(p.Hits) < p.size {
		return nil
	}
	return p.Hits[p.size-1].Key
}

// WinsTies reports whether the last of the wanted hits comes before all records of a chunk that have its sort key.
func (p *Partial) WinsTies(chunk Info) bool {
	if p.Last() == nil {
		return false
	}
	last := &p.Hits[p.size-1]
	return compareHits(last, &Hit{Topic: chunk.Topic, Partition: chunk.Partition, Offset: chunk.Base, Key: last.Key}) < 0
}

// Merge combines the results of several parts, which may come from different topics and chunks of one search. The parts
// must not be used afterward. If ctx ends while many buckets are merged, the result has only the hits, and the error is that of ctx.
func Merge(ctx context.Context, s *dsl.Search, parts ...*Partial) (*Partial, error) {
	all := &Partial{MaxScore: math.NaN(), kinds: unknownKinds(s.Aggs)}
	for _, p := range parts {
		all.Total += p.Total
		all.size = max(all.size, p.size)
		all.AtLeast = all.AtLeast || p.AtLeast
		all.MaxScore = maxScore(all.MaxScore, p.MaxScore)
		all.Hits = mergeHits(all.Hits, p.Hits)
		mergeKinds(s.Aggs, all.kinds, p.kinds)
	}
	if s.Collapse != "" {
		all.Hits = collapse(all.Hits)
	}
	all.Hits = all.Hits[:min(len(all.Hits), all.size)]
	pace := &pacer{ctx: ctx}
	all.aggs = mergeAggs(pace, s, parts)
	if pace.err != nil {
		all.aggs = mergeAggs(nil, s, nil)
	}
	return all, pace.err
}

// mergeHits merges two sorted lists. It may change or return either.
func mergeHits(a, b []Hit) []Hit {
	if len(a) == 0 {
		return b
	}
	left := len(a)
	a = append(a, b...)
	for i, h := range slices.Backward(b) {
		at := left - gallop(left, func(j int) bool { return compareHits(&a[left-1-j], &b[i]) < 0 })
		copy(a[at+i+1:], a[at:left])
		a[at+i] = h
		left = at
	}
	return a
}

func maxScore(a, b float64) float64 {
	switch {
	case math.IsNaN(a):
		return b
	case math.IsNaN(b):
		return a
	}
	return max(a, b)
}

// Tracked returns the total for the client, capped at track_total_hits, and whether there may be more. counted is false
// if the client asked for no total.
func (p *Partial) Tracked(s *dsl.Search) (total int64, atLeast, counted bool) {
	limit := s.TrackTotalHits
	switch {
	case limit == nil || *limit == dsl.TrackAll:
		return p.Total, p.AtLeast, true
	case *limit == 0:
		return 0, false, false
	case p.Total > int64(*limit):
		return int64(*limit), true, true
	}
	return p.Total, p.AtLeast, true
}
