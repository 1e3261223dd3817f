package exec

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
)

// collapser keeps the first hit for each value of a field.
type collapser struct {
	values  *column // nil: no record has the field
	groups  map[string]Hit
	group   []byte
	counted int // groups that the Meter knows of

	// A sort key costs a hundred times what a rank does, and in a log each record is newer than the last of its group. So
	// the best document for each ordinal of values waits here until the end. It is empty if that does not pay off.
	postponed []postponedHit
	ranker    *ranker
}

type postponedHit struct {
	rank
	doc   uint32
	score float64
	never bool // the ordinal stands for several groups, which only the records tell apart
}

func (r *run) newCollapser() (*collapser, error) {
	values, err := r.fieldValues(r.program.group)
	if err != nil {
		return nil, err
	}
	c := &collapser{values: values.column, groups: map[string]Hit{}}
	c.ranker, err = r.newRanker(r.program.sorts, r.sorts)
	if c.ranker != nil && !r.inOrder {
		const postponedBytes = 40
		c.postponed = make([]postponedHit, r.tableSize(c.values, postponedBytes, r.tuning.byOrdinal))
	}
	return c, err
}

// postpone reports whether a hit needs no key now, because it is either the best of its group so far or sorts after that.
func (c *collapser) postpone(r *run, doc uint64, score float64) (bool, error) {
	if len(c.postponed) == 0 {
		return false, nil
	}
	ordinal, single := c.values.indexed.Ordinal(doc)
	hit, best := postponedHit{rank: c.ranker.of(doc, score), doc: uint32(doc), score: score}, &c.postponed[ordinal]
	switch {
	case !single || best.never || hit.scale == unranked:
		return false, nil
	case best.scale == unranked:
		if _, err := c.values.terms(doc); err != nil || c.values.asked {
			best.never = true
			return false, err
		}
	case hit.scale != best.scale: // such as that of another segment, so the earlier one has had its last rival
		if err := r.offer(uint64(best.doc), best.score); err != nil {
			return false, err
		}
	case hit.place == best.place && !c.ranker.decisive:
		return false, nil
	case hit.place > best.place || hit.place == best.place && r.offset(doc) > r.offset(uint64(best.doc)):
		return true, nil
	}
	*best = hit
	return true, nil
}

// keepPostponed offers the hits that postpone has held back.
func (c *collapser) keepPostponed(r *run) error {
	hits := slices.DeleteFunc(c.postponed, func(h postponedHit) bool { return h.scale == unranked })
	if len(hits) > r.size { // the first ones then exclude most others
		partitionAt(hits, r.size, func(a, b postponedHit) int { return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(a.doc, b.doc)) })
	}
	for _, h := range hits {
		if err := r.offer(uint64(h.doc), h.score); err != nil {
			return err
		}
	}
	return nil
}

// keep keeps a hit with the current key if it is the best of its group so far.
func (c *collapser) keep(r *run, doc uint64, h Hit) error {
	c.group = c.group[:0]
	if c.values != nil {
		terms, err := c.values.terms(doc)
		if err != nil {
			return err
		}
		for _, term := range terms {
			first := len(c.group)
			c.group = c.values.field.AppendIdentity(c.group, term)
			if first == 0 {
				continue
			}
			if !bytes.Equal(c.group[:first], c.group[first:]) {
				return dsl.Errorf(dsl.IllegalArgument, "failed to collapse on [%s]: record %d-%d has several values",
					c.values.field.Path, h.Partition, h.Offset)
			}
			c.group = c.group[:first]
		}
	}
	old, known := c.groups[string(c.group)]
	if known && compareHits(&h, &old) > 0 {
		return nil
	}
	h.Key, h.Group = append(old.Key[:0], h.Key...), old.Group
	if !known {
		h.Group = string(c.group)
	}
	c.groups[h.Group] = h
	if len(c.groups) > 2*r.size+r.tuning.spareGroups {
		first := c.first(r.size)
		clear(c.groups)
		for _, h := range first {
			c.groups[h.Group] = h
		}
		r.last = slices.Clone(first[len(first)-1].Key) // enough groups sort before any later hit
	}
	if more := len(c.groups) - c.counted; more > 0 {
		c.counted += more
		return r.limits.Memory.Add(2*hitCost + int64(len(h.Key)+len(h.Group)))
	}
	return nil
}

func (c *collapser) first(n int) []Hit {
	hits := make([]Hit, 0, len(c.groups))
	for _, h := range c.groups {
		hits = append(hits, h)
	}
	return firstHits(hits, n)
}

// collapse removes all but the first hit of each group from sorted hits.
func collapse(hits []Hit) []Hit {
	seen := map[string]bool{}
	return slices.DeleteFunc(hits, func(h Hit) bool {
		again := seen[h.Group]
		seen[h.Group] = true
		return again
	})
}
