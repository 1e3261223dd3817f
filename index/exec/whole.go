package exec

import (
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// Where all documents of a chunk match, most aggregations need not look at each: a dictionary knows how many have a term, and times
// lie in the order of the log, so that long stretches fall into one bucket.

// wholeCollector is a collector that may know a shorter way to bring all documents of the chunk into s.
type wholeCollector interface {
	collector
	collectWhole(s *state) (done bool, err error)
}

// whole says that c has all documents of the chunk.
func (r *run) whole(c cursor) bool {
	switch c := c.(type) {
	case *wholeCursor:
		return true
	case scored:
		return r.whole(c.cursor)
	case boosted:
		return r.whole(c.cursor)
	}
	return false
}

// collectWhole takes what it can of the aggregations, and leaves nil in their place.
func (r *run) collectWhole() error {
	if r.plan.search.MinScore != nil {
		return nil
	}
	for i, agg := range r.aggs {
		c, able := agg.(wholeCollector)
		if !able {
			continue
		}
		done, err := c.collectWhole(r.states[i])
		if err != nil {
			return err
		}
		if done {
			r.aggs[i] = nil
		}
	}
	return nil
}

// faster is b, or what does the same for less.
func (r *run) faster(b *bucketCollector, values fieldValues) (collector, error) {
	if values.missing != nil || values.column == nil || values.column.own != nil || values.column.unindexed != nil || r.direct == nil {
		return b, nil
	}
	switch a := b.plan.agg.(type) {
	case dsl.TermsAgg:
		if len(b.inner) == 0 {
			return &termCounter{b, r, a}, nil
		}
	case dsl.DateHistogramAgg:
		numbers, err := r.numbers(b.plan.field, r.query.cost())
		if err == nil && numbers != nil {
			return &dateCounter{bucketCollector: b, numbers: numbers, round: newRounding(a), bounds: a.HardBounds, docs: r.docs}, nil
		}
		return b, err
	}
	return b, nil
}

// termCounter counts documents by their terms.
type termCounter struct {
	*bucketCollector
	run *run
	agg dsl.TermsAgg
}

// manyTerms is up to how many buckets are held beside those that are wanted, before the last of them are dropped.
const manyTerms = 1000

// collectWhole takes the counts from the dictionary. It knows all terms unless the records have some of the values.
func (c *termCounter) collectWhole(s *state) (done bool, err error) {
	direct, field := c.run.direct, c.plan.field
	for _, i := range field.InRecords() {
		if some, err := direct.Range(field.IndexName(), []byte(i.Lo), []byte(i.End)); err != nil || some.Terms > 0 {
			return false, err
		}
	}
	named, keep := dsl.NamedAgg{Agg: c.agg}, keptTerms(c.agg)
	byCount := c.agg.Order[0].Path[0] == "_count" && c.agg.Order[0].Desc
	ascending := len(c.agg.Order) > 1 && c.agg.Order[1].Path[0] == "_key" && !c.agg.Order[1].Desc // as the terms come
	seen, counted, least := 0, 0, int64(0)
	err = direct.EachTerm(field.IndexName(), func(term []byte, docs uint64) error {
		if seen++; seen%checkEvery == 0 && c.run.ctx.Err() != nil {
			return c.run.ctx.Err()
		}
		if int64(docs) < least { // others are enough, and come first
			s.other += int64(docs)
			return nil
		}
		key := string(field.AppendTyped(nil, term))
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
		case direct.Segments() > 1: // another may add to each of them
			if *c.left--; *c.left < 0 {
				return tooManyBuckets(c.limits)
			}
		case len(s.buckets) > keep+manyTerms:
			if s.truncate(named, c.agg, keep); byCount {
				least = s.missed
			}
			if byCount && ascending && field.Kind != schema.Dynamic { // whose terms are in another order than its keys
				least++ // the last one of those that are kept comes before others with its count
			}
		}
		return nil
	})
	return true, err
}

// dateCounter counts documents by times that are at hand. Most fall into the bucket of the one before.
type dateCounter struct {
	*bucketCollector
	numbers *inverted.Numbers
	round   *rounding
	bounds  *dsl.MillisBounds
	docs    uint64

	state      *state
	start, end int64   // of the bucket found last, in state
	bucket     *bucket // nil: there is none at that time
}

func (c *dateCounter) collect(doc uint64, s *state) error {
	ms, ok := c.numbers.At(doc)
	if !ok {
		return nil
	}
	if ms < c.start || ms >= c.end || c.state != s {
		if err := c.turn(ms, s); err != nil {
			return err
		}
	}
	if c.bucket == nil {
		return nil
	}
	c.bucket.docs++
	for i, inner := range c.inner {
		if err := inner.collect(doc, c.bucket.subs[i]); err != nil {
			return err
		}
	}
	return nil
}

// turn finds the bucket of another time.
func (c *dateCounter) turn(ms int64, s *state) error {
	c.state, c.start = s, c.round.down(ms)
	c.end, c.bucket = c.round.end+c.round.offset, nil
	if outside(c.bounds, c.start) {
		return nil
	}
	c.begin()
	if err := c.find(s, intKey(c.start)); err != nil {
		return err
	}
	c.bucket = c.of[0]
	return nil
}

func (c *dateCounter) collectWhole(s *state) (done bool, err error) {
	if len(c.inner) > 0 {
		return false, nil
	}
	for doc := uint64(0); doc < c.docs; {
		ms, ok := c.numbers.At(doc)
		if !ok {
			doc++
			continue
		}
		if err := c.turn(ms, s); err != nil {
			return false, err
		}
		same := max(1, c.numbers.Between(doc, c.start, c.end))
		if doc += same; c.bucket != nil {
			c.bucket.docs += int64(same)
		}
	}
	return true, nil
}
