package exec

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/inverted"
	"github.com/chronik-stream/chronik/index/schema"
)

// If all documents of a chunk match, most aggregations need not visit each one. The dictionary has each term's document
// count, and times mostly follow the log order, so long runs of documents fall into one bucket.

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

// collectWhole runs the aggregations that have a faster way, and sets their collectors to nil.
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

// faster returns b, or an equivalent collector that is cheaper.
func (r *run) faster(b *bucketCollector, values fieldValues) (collector, error) {
	if values.column == nil || values.column.direct == nil || values.column.unindexed != nil {
		return b, nil
	}
	switch a := b.plan.agg.(type) {
	case dsl.TermsAgg:
		var each collector = b
		const knownBucketBytes = 48
		if n := r.tableSize(values.column, knownBucketBytes); n > 0 {
			each = &ordinalTerms{b, values.column, make([]knownBucket, n)}
		}
		if len(b.inner) == 0 && values.missing == nil {
			return &termCounter{b, each, r, a}, nil
		}
		return each, nil
	case dsl.DateHistogramAgg:
		if values.missing != nil {
			return b, nil
		}
		numbers, err := r.numbers(b.plan.field, r.query.cost())
		if err == nil && numbers != nil {
			return &dateCounter{bucketCollector: b, numbers: numbers, round: newRounding(a), bounds: hardBounds(a), docs: r.docs}, nil
		}
		return b, err
	}
	return b, nil
}

// tableSize returns the length of a table with an entry for each ordinal of a column, and counts its memory. It is 0 if
// few ordinals would be seen twice, or if the table would take much of the memory that is left.
func (r *run) tableSize(c *column, entryBytes int64) int {
	if c.direct == nil || c.unindexed != nil {
		return 0
	}
	n := c.direct.Ordinals()
	if bytes := int64(n) * entryBytes; n > r.query.cost()/2+64 || bytes > r.limits.Memory.Most()/16 || r.limits.Memory.Add(bytes) != nil {
		return 0
	}
	return int(n)
}

// numberTable caches the number for each ordinal of a column.
type numberTable struct {
	column  *column
	numbers []float64 // NaN: its block has not been read; Inf: its documents take the usual path
	missing bool      // the aggregation has a value for documents without one

	taken [ordinalsAtOnce]float64 // a buffer of each
}

// numberTable returns nil if a table is not worth it.
func (r *run) numberTable(values fieldValues) *numberTable {
	if values.column == nil || values.repeats != nil {
		return nil
	}
	n := r.tableSize(values.column, 8)
	if n == 0 {
		return nil
	}
	numbers := slices.Repeat([]float64{math.NaN()}, n)
	numbers[0] = math.Inf(1)
	return &numberTable{column: values.column, numbers: numbers, missing: values.missing != nil}
}

// at returns the number of a document, if t is not nil and the document has exactly one value, which is a number.
func (t *numberTable) at(doc uint64) (v float64, ok bool) {
	if t == nil {
		return 0, false
	}
	ordinal, single := t.column.direct.Ordinal(doc)
	ok = single && t.learn(ordinal)
	return t.numbers[ordinal], ok
}

// learn reports whether t has a number for an ordinal. It reads the ordinal's block of the dictionary if need be.
func (t *numberTable) learn(ordinal uint64) bool {
	if math.IsNaN(t.numbers[ordinal]) {
		t.numbers[ordinal] = math.Inf(1)
		f := t.column.field
		_ = t.column.direct.Walk(ordinal, true, func(other uint64, term []byte) { // the usual path reports an error
			v, ok := f.Number(term)
			if !ok || f.InRecord(term) {
				v = math.Inf(1)
			}
			t.numbers[other] = v
		})
	}
	return t.numbers[ordinal] <= math.MaxFloat64
}

// termCounter counts documents by their terms.
type termCounter struct {
	*bucketCollector
	each collector // of single documents
	run  *run
	agg  dsl.TermsAgg
}

func (c *termCounter) collect(doc uint64, s *state) error { return c.each.collect(doc, s) }

// manyTerms is how many extra buckets may accumulate before the last ones are dropped.
const manyTerms = 1000

// collectWhole takes the counts from the dictionary. It knows all terms unless the records have some of the values.
func (c *termCounter) collectWhole(s *state) (done bool, err error) {
	direct, field := c.run.direct, c.plan.field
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
	if byCount && direct.Segments() == 1 {
		keep, least, err = c.threshold()
		if err != nil {
			return true, err
		}
		if least > 0 && len(s.buckets) == 0 {
			s.buckets = make(map[string]*bucket, keep)
		}
	}
	err = direct.EachTerm(field.IndexName(), func(term []byte, docs uint64) error {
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
		case direct.Segments() > 1: // another segment may add to any term
			*c.left--
			if *c.left < 0 {
				return tooManyBuckets(c.limits)
			}
		case len(s.buckets) > 2*keep+manyTerms:
			s.truncate(named, c.agg, keep)
			if byCount {
				least = max(least, s.missed)
			}
			if byCount && ascending && field.Kind != schema.Dynamic { // a Dynamic field's terms are in a different order than its keys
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
	err = c.run.direct.EachTerm(field.IndexName(), func(term []byte, docs uint64) error {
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

// dateCounter counts documents by their cached times. Most fall into the same bucket as the previous one.
type dateCounter struct {
	*bucketCollector
	numbers *inverted.Numbers
	round   *rounding
	bounds  *dsl.MillisBounds
	docs    uint64
}

func (c *dateCounter) collect(doc uint64, s *state) error {
	ms, ok := c.numbers.At(doc)
	if !ok {
		return nil
	}
	if ms < s.start || ms >= s.end {
		if err := c.turn(ms, s); err != nil {
			return err
		}
	}
	if s.recent == nil {
		return nil
	}
	return c.add(doc, s.recent)
}

// turn finds the bucket for a new time, or nil if the time has none.
func (c *dateCounter) turn(ms int64, s *state) (err error) {
	s.start = c.round.down(ms)
	s.end, s.recent = c.round.end+c.round.offset, nil
	if !outside(c.bounds, s.start) {
		var key [8]byte
		binary.BigEndian.PutUint64(key[:], uint64(s.start)^1<<63)
		s.recent, err = c.bucketOf(s, key[:])
	}
	return err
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
		same := max(1, c.numbers.Between(doc, s.start, s.end))
		doc += same
		if s.recent != nil {
			s.recent.docs += int64(same)
		}
	}
	return true, nil
}
