package exec

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// Most searches want the few most frequent of many terms. So a chunk and a node drop the last buckets of a terms aggregation once
// all buckets take more than Limits.TermBytes, and note an upper bound for the count of a dropped one. Doubt then decides whether
// that can have changed the result.

const (
	defaultTermBytes = 3 << 20
	defaultTerms     = defaultTermBytes / bucketCost
	allTerms         = math.MaxInt32
	trimFactor       = 4 // by which each attempt to fit lowers the number of buckets
)

// termRoom returns how many buckets without sub-aggregations fit into TermBytes.
func (l Limits) termRoom() int {
	if l.AllTerms {
		return allTerms
	}
	return int(max(1, cmp.Or(l.TermBytes, defaultTermBytes)/bucketCost))
}

func byCountDescending(a dsl.TermsAgg) bool { return a.Order[0].Path[0] == "_count" && a.Order[0].Desc }

// mayDrop reports whether a part can tell that its last buckets are unlikely to be among the first of all parts. It cannot for
// an order by a metric or by the lowest count: the other parts may change any term's figure in either direction.
func mayDrop(a dsl.TermsAgg) bool {
	byKey := a.Order[0].Path[0] == "_key" && a.MinDocCount <= 1
	return !a.Categorize && a.MaxDocCount == 0 && (byKey || byCountDescending(a))
}

// keptTerms returns how many buckets to keep if there is room for so many. It is at least 1.5 times the requested size, so
// that the overall top terms are likely to be included.
func keptTerms(a dsl.TermsAgg, room int) int {
	if !mayDrop(a) {
		return allTerms
	}
	return max(room, a.Size+a.Size/2+10)
}

// mayNeglect reports whether a chunk with so many terms should drop the rare ones although it has room for them. That can cause a
// second search, so their buckets must cost more than the scanned documents.
func (r *run) mayNeglect(a dsl.TermsAgg, terms, scanned uint64) bool {
	return a.MinDocCount <= 1 && terms >= r.tuning.countedTerms && terms > uint64(keptTerms(a, 0)) && terms*r.tuning.docsPerBucket >= scanned
}

// negligible returns the count below which a term is so rare that dropping it leaves the first terms proven, if the other chunks have
// similar ones. countAt returns the count of the term with a rank, which starts at 1.
func (r *run) negligible(a dsl.TermsAgg, countAt func(rank int) int64) int64 {
	return min(countAt(a.Size)/r.tuning.negligibleRatio, countAt(keptTerms(a, 0)))
}

// largest returns the count with a rank, which starts at 1. It reorders counts.
func largest(counts []uint32, rank int) int64 {
	partitionAt(counts, rank-1, func(a, b uint32) int { return cmp.Compare(b, a) })
	return int64(counts[rank-1])
}

// Trim drops the buckets that p need not keep, and fails if too many are left. After an error p is still a valid result.
func (p *Partial) Trim(ctx context.Context, s *dsl.Search, limits Limits) error {
	err := eachState(s.Aggs, p.aggs, func(named dsl.NamedAgg, s *state) error {
		if a, is := named.Agg.(dsl.CompositeAgg); is {
			s.keepFirstKeys(a.Size)
		}
		if a, is := named.Agg.(dsl.TermsAgg); is && a.Categorize {
			return s.limitMasks(ctx, named, limits.Memory)
		}
		return nil
	})
	if err == nil && !limits.AllTerms && anyAgg(s.Aggs, func(a dsl.Agg) bool { terms, is := a.(dsl.TermsAgg); return is && mayDrop(terms) }) {
		err = trimTerms(ctx, s.Aggs, p.aggs, limits.termRoom())
	}
	if err == nil && countBuckets(p.aggs) > liveBuckets*limits.MaxBuckets {
		return tooManyBuckets(limits)
	}
	return err
}

// trimTerms drops buckets of terms until states take no more than room plain buckets, or only keptTerms of each are left.
func trimTerms(ctx context.Context, aggs []dsl.NamedAgg, states []*state, room int) (err error) {
	exceed := func() bool { // it visits the buckets only if their number does not decide
		return slices.ContainsFunc(states, func(s *state) bool { return len(s.buckets) > room }) || statesBytes(states) > int64(room)*bucketCost
	}
	for keep, tooLarge := room, exceed(); keep > 0 && tooLarge && err == nil; {
		keep /= trimFactor
		dropped := false
		err = eachState(aggs, states, func(named dsl.NamedAgg, s *state) error {
			if a, is := named.Agg.(dsl.TermsAgg); is && len(s.buckets) > keptTerms(a, keep) {
				dropped = true
				s.truncate(named, a, keptTerms(a, keep))
				return ctx.Err()
			}
			return nil
		})
		tooLarge = !dropped || exceed()
	}
	return err
}

// eachState visits states, and then those of their remaining buckets that may drop some.
func eachState(aggs []dsl.NamedAgg, states []*state, visit func(dsl.NamedAgg, *state) error) error {
	for i, named := range aggs {
		if err := visit(named, states[i]); err != nil {
			return err
		}
		if !anyAgg(named.Aggs, dropsBuckets) {
			continue
		}
		for _, b := range states[i].buckets {
			if err := eachState(named.Aggs, b.subs, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

func dropsBuckets(agg dsl.Agg) bool {
	switch agg.(type) {
	case dsl.TermsAgg, dsl.CompositeAgg:
		return true
	}
	return false
}

// truncate keeps the first buckets.
func (s *state) truncate(named dsl.NamedAgg, a dsl.TermsAgg, keep int) {
	if len(s.buckets) <= keep {
		return
	}
	if len(s.twins(false)) > 0 { // a dropped bucket may belong to one that is kept
		s.unbounded = true
	}
	order, compare := s.entries(named, a.Order)
	partitionAt(order, keep-1, compare)
	most := int64(0)
	for _, e := range order[keep:] {
		s.other, most = s.other+e.bucket.docs, max(most, e.bucket.docs+e.bucket.missed)
	}
	s.buckets = make(map[string]*bucket, keep) // most are dropped
	for _, e := range order[:keep] {
		s.buckets[e.key] = e.bucket
	}
	switch {
	case mutant.On(mutant.DroppedTermsForgotten):
	case byCountDescending(a):
		s.missed = max(s.missed, most)
	case a.Order[0].Path[0] != "_key":
		s.unbounded = true
	}
}
