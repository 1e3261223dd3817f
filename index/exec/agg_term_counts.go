package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
)

// termCounter is a terms aggregation that needs only counts.
type termCounter struct {
	*bucketCollector
	run *run
	agg dsl.TermsAgg

	counts []uint32 // by ordinal; nil unless countFirst has chosen that
}

// termCounts visits terms with their document counts. Without withTerms, it may leave the terms out.
type termCounts func(withTerms bool, visit func(term []byte, docs uint64) error) error

// oneKeyPerTerm reports whether each term of the dictionary of f has a bucket of its own, with all its documents.
func (r *run) oneKeyPerTerm(f mapping.Field) (bool, error) {
	if complete, err := r.dictionaryHasAll(f); err != nil || !complete || f.Nanos { // keys have only milliseconds
		return false, err
	}
	twins, err := r.mayHaveTwins(f) // a document with both counts once
	return !twins && err == nil, err
}

// collectWhole takes the counts from the dictionary.
func (c *termCounter) collectWhole(s *state) (done bool, err error) {
	if able, err := c.run.oneKeyPerTerm(c.plan.field); !able {
		return false, err
	}
	return true, c.addCounts(s, func(_ bool, visit func([]byte, uint64) error) error {
		return c.run.snapshot.EachTerm(c.plan.field.IndexName(), nil, nil, visit)
	})
}

// countFirst makes collect count by ordinal if there are many terms, so that those which would be dropped never get a bucket.
// All calls must then have the same state, which gets the counts from flush.
func (c *termCounter) countFirst() error {
	column, memory := c.values[0].indexed, c.limits.Memory
	n := column.Ordinals()
	paysOff := n >= c.run.tuning.countedTerms && float64(n) <= c.run.tuning.byCounter*float64(c.run.query.cost())
	if !paysOff || column.Many() || 4*int64(n) > memory.Most()/16 {
		return nil
	}
	if able, err := c.run.oneKeyPerTerm(c.plan.field); !able {
		return err
	}
	c.counts = make([]uint32, n)
	return memory.Add(4 * int64(n))
}

func (c *termCounter) collect(docs []uint32, s *state) (err error) {
	if c.counts == nil {
		return c.bucketCollector.collect(docs, s)
	}
	c.classes, err = resized(c.classes, len(docs), c.limits.Memory)
	c.values[0].indexed.OrdinalsOf(docs, c.classes)
	for _, ordinal := range c.classes {
		if ordinal == segment.NoOrdinal {
			return segment.ErrFormat
		}
		c.counts[ordinal]++
	}
	return err
}

func (c *termCounter) flush(s *state) error {
	if c.counts == nil {
		return nil
	}
	return c.addCounts(s, func(withTerms bool, visit func([]byte, uint64) error) (err error) {
		if withTerms {
			return c.run.eachCounted(c.values[0].indexed, c.counts, func(ordinal uint32, term []byte) error {
				return visit(term, uint64(c.counts[ordinal]))
			})
		}
		for ordinal := 1; ordinal < len(c.counts) && err == nil; ordinal++ {
			if docs := c.counts[ordinal]; docs > 0 {
				err = visit(nil, uint64(docs))
			}
		}
		return err
	})
}

// eachCounted visits the terms of the ordinals above 0 that have a count.
func (r *run) eachCounted(values *segment.Column, counts []uint32, visit func(ordinal uint32, term []byte) error) (err error) {
	for next := uint64(1); next < uint64(len(counts)) && err == nil; {
		first := next
		next++
		if counts[first] == 0 {
			continue
		}
		walked := values.Walk(first, true, func(ordinal uint64, term []byte) {
			next = ordinal + 1
			if ordinal >= first && counts[ordinal] > 0 && err == nil {
				err = visit(uint32(ordinal), term)
			}
		})
		err = cmp.Or(err, walked, r.ctx.Err())
	}
	return err
}

// addCounts makes the buckets of the terms that the chunk will return.
func (c *termCounter) addCounts(s *state, each termCounts) (err error) {
	snapshot, field := c.run.snapshot, c.plan.field
	var typed []byte
	named, keep := dsl.NamedAgg{Agg: c.agg}, keptTerms(c.agg, c.limits.termRoom())
	byCount, selective := byCountDescending(c.agg), c.plan.filter.set() || c.plan.candidates != nil
	ascending := len(c.agg.Order) > 1 && c.agg.Order[1].Path[0] == "_key" && !c.agg.Order[1].Desc // in the order of the dictionary
	seen, counted, least := 0, 0, int64(0)
	if snapshot.Segments() > 1 {
		joined := joinedTerms{run: c.run}
		defer joined.release()
		if err := each(true, joined.add); err != nil {
			return err
		}
		each = joined.each
	}
	if byCount && keep < allTerms {
		keep, least, err = c.threshold(each)
		if err != nil {
			return err
		}
	}
	if len(s.buckets) == 0 && !selective {
		terms, err := snapshot.CountTerms(field.IndexName(), nil, nil)
		if err != nil {
			return err
		}
		affordable := c.limits.Memory.Most() / 16 / bucketCost // it is counted only as it fills
		s.buckets = make(map[string]*bucket, min(int64(terms)/int64(max(1, snapshot.Segments())), int64(keep), affordable))
	}
	return each(true, func(term []byte, docs uint64) error {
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
		if !c.plan.candidates.has(typed) {
			s.other += int64(docs)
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
		if len(s.buckets) > 2*keep+c.run.tuning.spareBuckets {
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
}

// threshold returns how many buckets the chunk will return, and a count below which a term cannot be among them. Reading
// the dictionary twice costs less than making buckets that are dropped.
func (c *termCounter) threshold(each termCounts) (keep int, least int64, err error) {
	var terms [256]int // by their count; the last has all greater ones
	var greater []uint32
	var typed []byte
	field, seen, taken := c.plan.field, 0, 0
	err = each(c.plan.filter.set(), func(term []byte, docs uint64) error {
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
		if docs >= uint64(len(terms)-1) {
			greater = append(greater, uint32(docs))
		}
		taken++
		return nil
	})
	countAt := func(rank int) int64 {
		if rank <= len(greater) {
			return largest(greater, rank)
		}
		count := len(terms) - 1
		for ; rank > terms[count]; count-- {
			rank -= terms[count]
		}
		return int64(count)
	}
	room := c.limits.termRoom()
	keep = keptTerms(c.agg, room)
	if taken > room {
		keep = keptTerms(c.agg, room/trimFactor)
	}
	least = int64(len(terms) - 1)
	above := 0 // terms with a count greater than least
	for ; above+terms[least] <= keep && least > 0; least-- {
		above += terms[least]
	}
	if least > 0 && above >= keptTerms(c.agg, keep/trimFactor) && taken > room {
		least++ // some terms with that count would be dropped, which sets the same error bound as dropping all
	}
	scanned := uint64(0) // the dictionary has the counts
	if c.counts != nil {
		scanned = c.run.query.cost()
	}
	if c.run.mayNeglect(c.agg, uint64(taken), scanned) {
		least = max(least, c.run.negligible(c.agg, countAt))
	}
	return keep, least, err
}
