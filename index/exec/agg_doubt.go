package exec

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
)

// Doubt describes a result whose terms aggregations may be wrong, because its parts have dropped buckets (see Partial.Trim). A
// search with Limits.AllTerms removes the doubt. If that takes too much, one with Limits.Candidates at least makes the figures of the
// returned buckets exact.
//
// An aggregation is identified by its path, which is the names down to it, each followed by '>'.
type Doubt struct {
	// Candidates has the keys that each aggregation would return, in any bucket of its parent.
	Candidates map[string][]string

	bounds map[string]int64 // for the count of any other key; 0 if no other can be among the first
	found  bool
}

// Doubt returns nil if the terms aggregations of p are exact. p must be the result of all parts.
func (p *Partial) Doubt(s *dsl.Search) *Doubt {
	dropped := false
	_ = eachState(s.Aggs, p.aggs, func(named dsl.NamedAgg, s *state) error {
		a, is := named.Agg.(dsl.TermsAgg)
		dropped = dropped || is && !a.Categorize && s.other > 0
		return nil
	})
	if !dropped {
		return nil
	}
	d := &Doubt{Candidates: map[string][]string{}, bounds: map[string]int64{}}
	d.check(s.Aggs, p.aggs, "", true)
	if !d.found {
		return nil
	}
	return d
}

// check adds the aggregations of one bucket. whole means that the bucket has all its documents.
func (d *Doubt) check(aggs []dsl.NamedAgg, states []*state, parent string, whole bool) {
	for i, s := range states {
		named, path := aggs[i], parent+aggs[i].Name+">"
		a, is := named.Agg.(dsl.TermsAgg)
		if !is || a.Categorize {
			_, coarsens := named.Agg.(dsl.AutoDateHistogramAgg)
			for _, b := range s.buckets {
				d.check(named.Aggs, b.subs, path, whole && !coarsens && !a.Categorize) // the final result merges their buckets
			}
			continue
		}
		s.joinEqualTerms(named, false)
		first, bound := s.firstEntries(named, a)
		d.found = d.found || bound != 0 || !whole && s.other > 0
		if bound < 0 || !whole {
			bound = math.MaxInt64
		}
		d.bounds[path] = max(d.bounds[path], bound)
		for _, e := range first {
			if mayDrop(a) {
				d.Candidates[path] = append(d.Candidates[path], usualKey(e.key))
			}
			d.check(named.Aggs, e.bucket.subs, path, whole && e.bucket.missed == 0 && !s.unbounded)
		}
	}
}

// Bound gives p, the result of the search for d.Candidates, the error bounds of the keys that it has not counted.
func (d *Doubt) Bound(s *dsl.Search, p *Partial) { d.bound(s.Aggs, p.aggs, "") }

func (d *Doubt) bound(aggs []dsl.NamedAgg, states []*state, parent string) {
	for i, s := range states {
		named, path := aggs[i], parent+aggs[i].Name+">"
		if a, is := named.Agg.(dsl.TermsAgg); is && mayDrop(a) {
			s.missed = s.other
			if bound, known := d.bounds[path]; known {
				s.missed = min(bound, s.other)
			}
		}
		for _, b := range s.buckets {
			d.bound(named.Aggs, b.subs, path)
		}
	}
}

// restrict makes the terms aggregations that would drop buckets create them only for candidates.
func restrict(plans []aggPlan, candidates map[string][]string, parent string) {
	for i := range plans {
		p, path := &plans[i], parent+plans[i].named.Name+">"
		if a, is := p.agg.(dsl.TermsAgg); is && mayDrop(a) {
			p.candidates = candidateSet{}
			for _, key := range candidates[path] {
				p.candidates[key] = true
			}
		}
		restrict(p.subs, candidates, path)
	}
}

// candidateSet has the usual keys that get a bucket. If it is nil, all do.
type candidateSet map[string]bool

func (c candidateSet) has(key []byte) bool { return c == nil || c[usualKey(string(key))] }

// firstEntries returns the buckets that the size and the order of a select. bound is 0 if they are certainly the first ones, and have
// all their documents. Otherwise it is the most documents that a term may have whose count is not known, or -1.
func (s *state) firstEntries(named dsl.NamedAgg, a dsl.TermsAgg) (first []entry, bound int64) {
	first, others := s.first(named, a.Order, a.Size, func(docs int64) bool { return wantsCount(a, docs) })
	bound = s.missed
	for _, e := range others {
		if e.bucket.missed > 0 {
			bound = max(bound, e.bucket.docs+e.bucket.missed)
		}
	}
	least := int64(1) // the count that another term would need
	if len(first) == a.Size && byCountDescending(a) {
		least = first[a.Size-1].bucket.docs
	}
	switch {
	case s.unbounded:
		return first, -1
	case a.MinDocCount > 1 && s.other > 0: // the sum of the other documents must leave out the terms that are too rare
		return first, max(bound, 1)
	case bound < least && !slices.ContainsFunc(first, func(e entry) bool { return e.bucket.missed > 0 }):
		return first, 0
	}
	return first, bound
}

func wantsCount(a dsl.TermsAgg, docs int64) bool {
	return docs >= int64(a.MinDocCount) && (a.MaxDocCount == 0 || docs <= int64(a.MaxDocCount))
}
