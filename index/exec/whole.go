package exec

import (
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
)

// If all documents of a chunk match, a terms aggregation need not visit them, because the dictionary has each term's
// document count.

// wholeCollector is a collector that may have a faster way to add all documents of the chunk to s.
type wholeCollector interface {
	collector
	collectWhole(s *state) (done bool, err error)
}

// whole reports whether c has all documents of the chunk.
func (r *run) whole(c cursor) bool {
	switch c := c.(type) {
	case *wholeCursor:
		return true
	case scored:
		return r.whole(c.cursor)
	case boosted:
		return r.whole(c.cursor)
	case *allOf:
		return !slices.ContainsFunc(c.order, func(c cursor) bool { return !r.whole(c) })
	}
	return false
}

// collectWhole runs the aggregations that have a faster way, and sets their collectors to nil. It reports whether none
// is left.
func collectWhole(collectors []collector, states []*state) (all bool, err error) {
	all = true
	for i, c := range collectors {
		done := c == nil
		if whole, able := c.(wholeCollector); able {
			done, err = whole.collectWhole(states[i])
		}
		if err != nil {
			return false, err
		}
		if done {
			collectors[i] = nil
		}
		all = all && done
	}
	return all, nil
}

// termCounter is a terms aggregation that needs only counts.
type termCounter struct {
	*bucketCollector
	run *run
	agg dsl.TermsAgg
}

// manyTerms is how many extra buckets may accumulate before the last ones are dropped.
const manyTerms = 1000

// collectWhole takes the counts from the dictionary. It knows all terms unless the records have some of the values.
func (c *termCounter) collectWhole(s *state) (done bool, err error) {
	snapshot, field := c.run.snapshot, c.plan.field
	if complete, err := c.run.dictionaryHasAll(field); err != nil || !complete {
		return false, err
	}
	if twins, err := c.run.mayHaveTwins(field); err != nil || twins { // a document with both counts once
		return false, err
	}
	var typed []byte
	named, keep := dsl.NamedAgg{Agg: c.agg}, keptTerms(c.agg, exactTerms)
	byCount := c.agg.Order[0].Path[0] == "_count" && c.agg.Order[0].Desc
	ascending := len(c.agg.Order) > 1 && c.agg.Order[1].Path[0] == "_key" && !c.agg.Order[1].Desc // in the order of the dictionary
	seen, counted, least := 0, 0, int64(0)
	if byCount && snapshot.Segments() == 1 {
		keep, least, err = c.threshold()
		if err != nil {
			return true, err
		}
	}
	if len(s.buckets) == 0 && !c.plan.filter.set() {
		terms, err := snapshot.CountTerms(field.IndexName(), nil, nil)
		if err != nil {
			return true, err
		}
		s.buckets = make(map[string]*bucket, min(terms/uint64(max(1, snapshot.Segments())), uint64(keep), exactTerms))
	}
	err = snapshot.EachTerm(field.IndexName(), nil, nil, func(term []byte, docs uint64) error {
		seen++
		if seen%checkEvery == 0 && c.run.ctx.Err() != nil {
			return c.run.ctx.Err()
		}
		if int64(docs) >= least || c.plan.filter.set() {
			typed = field.AppendTyped(typed[:0], term)
			if !c.plan.filter.takes(typed) {
				return nil
			}
		}
		if int64(docs) < least { // enough other terms come before it
			s.other, s.missed = s.other+int64(docs), max(s.missed, int64(docs))
			return nil
		}
		key := string(typed)
		if b := s.buckets[key]; b != nil {
			b.docs += int64(docs)
			return nil
		}
		if len(s.buckets) >= counted { // truncate makes room for others
			counted++
			if err := c.limits.Memory.Add(c.bucketBytes + int64(len(key))); err != nil {
				return err
			}
		}
		s.buckets[key] = &bucket{docs: int64(docs)}
		switch {
		case snapshot.Segments() > 1: // another segment may add to any term
			*c.left--
			if *c.left < 0 {
				return tooManyBuckets(c.limits)
			}
		case len(s.buckets) > 2*keep+manyTerms:
			s.truncate(named, c.agg, keep)
			if byCount {
				least = max(least, s.missed)
			}
			if byCount && ascending && field.Kind != mapping.Dynamic { // a Dynamic field's terms are in a different order than its keys
				least = s.missed + 1 // the last kept term comes before later ones with the same count
			}
		}
		return nil
	})
	return true, err
}

// threshold returns how many buckets the chunk will return, and a count below which a term cannot be among them. Reading
// the dictionary twice costs less than making buckets that are dropped.
func (c *termCounter) threshold() (keep int, least int64, err error) {
	var terms [256]int // by their count; the last has all greater ones
	var typed []byte
	field, seen, taken := c.plan.field, 0, 0
	err = c.run.snapshot.EachTerm(field.IndexName(), nil, nil, func(term []byte, docs uint64) error {
		seen++
		if seen%checkEvery == 0 && c.run.ctx.Err() != nil {
			return c.run.ctx.Err()
		}
		if c.plan.filter.set() {
			typed = field.AppendTyped(typed[:0], term)
			if !c.plan.filter.takes(typed) {
				return nil
			}
		}
		terms[min(docs, uint64(len(terms)-1))]++
		taken++
		return nil
	})
	keep = keptTerms(c.agg, exactTerms)
	if taken > exactTerms {
		keep = keptTerms(c.agg, exactTerms/trimFactor)
	}
	least = int64(len(terms) - 1)
	above := 0 // terms with a count greater than least
	for ; above+terms[least] <= keep && least > 0; least-- {
		above += terms[least]
	}
	if least > 0 && above >= keptTerms(c.agg, keep/trimFactor) && taken > exactTerms {
		least++ // some terms with that count would be dropped, which sets the same error bound as dropping all
	}
	return keep, least, err
}
