package exec

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/inverted"
)

// A search that wants only aggregations processes its documents in batches of a thousand. A dashboard's panel covers
// millions of them, and a call through each layer for each one would be most of its cost.

// manyDocs is a buffer for one batch of ascending documents.
type manyDocs = [inverted.ManyDocs]uint32

// manyCollector is a collector that is faster with many documents at once. It takes them in their order.
type manyCollector interface {
	collectMany(docs []uint32, s *state) error
}

// collectsMany reports whether the run needs neither hits nor scores, and whether its query can run ahead of the
// aggregations, with which it could share a decider.
func (r *run) collectsMany() bool {
	return r.size == 0 && len(r.aggs) > 0 && r.direct != nil && r.post == nil && r.sure == nil && r.decide == nil &&
		!r.plan.scores()
}

func (r *run) collectMany() error {
	var docs manyDocs
	for from, query := uint64(0), documentsOf(r.query); ; {
		n, err := fill(query, from, &docs)
		if err != nil || n == 0 {
			return err
		}
		if err := r.ctx.Err(); err != nil {
			return err
		}
		if err := collectInto(r.aggs, docs[:n], r.states); err != nil {
			return err
		}
		r.found.Total += int64(n)
		from = uint64(docs[n-1]) + 1
	}
}

// documentsOf returns c without the layers that only change scores.
func documentsOf(c cursor) cursor {
	switch c := c.(type) {
	case scored:
		return documentsOf(c.cursor)
	case boosted:
		return documentsOf(c.cursor)
	case *allOf:
		if len(c.order) == 1 {
			return documentsOf(c.order[0])
		}
	}
	return c
}

// fill puts the next documents of c, starting at from, into docs and returns their number, which is 0 at the end. After
// the first call, c can be read only with fill.
func fill(c cursor, from uint64, docs *manyDocs) (n int, err error) {
	switch c := c.(type) {
	case *rangeCursor:
		return c.docs.Fill(from, docs), nil
	case *wholeCursor:
		some := docs[:min(uint64(len(docs)), c.count-min(from, c.count))]
		for i := range some {
			some[i] = uint32(from) + uint32(i)
		}
		return len(some), nil
	}
	for ; n < len(docs); n, from = n+1, from+1 {
		from, err = c.seek(from)
		if err != nil || from == end {
			break
		}
		docs[n] = uint32(from)
	}
	return n, err
}

// collectInto adds documents to the states of sibling aggregations. A nil collector is skipped, because it already has
// them.
func collectInto(collectors []collector, docs []uint32, states []*state) error {
	if len(docs) > 1 && (len(collectors) == 1 || !slices.ContainsFunc(collectors, readsInOrder)) {
		for i, c := range collectors {
			if many, able := c.(manyCollector); able {
				if err := many.collectMany(docs, states[i]); err != nil {
					return err
				}
			} else if err := collectEach(collectors[i:i+1], docs, states[i:]); err != nil {
				return err
			}
		}
		return nil
	}
	return collectEach(collectors, docs, states)
}

func collectEach(collectors []collector, docs []uint32, states []*state) error {
	for _, doc := range docs {
		for i, c := range collectors {
			if c == nil {
				continue
			}
			if err := c.collect(uint64(doc), states[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// readsInOrder reports whether c may use a column that cannot go back. Then its siblings must not run ahead of it.
func readsInOrder(c collector) bool {
	switch c := c.(type) {
	case nil, noCollector:
		return false
	case *figureCollector:
		return c.table == nil
	case *digestCollector:
		return c.table == nil
	case *termCounter:
		return readsInOrder(c.each)
	case *ordinalTerms:
		return slices.ContainsFunc(c.inner, readsInOrder)
	case *dateCounter:
		return slices.ContainsFunc(c.inner, readsInOrder)
	}
	return true
}

func (c *dateCounter) collectMany(docs []uint32, s *state) error {
	for len(docs) > 0 {
		ms, ok := c.numbers.At(uint64(docs[0]))
		if !ok {
			docs = docs[1:]
			continue
		}
		if ms < s.start || ms >= s.end {
			if err := c.turn(ms, s); err != nil {
				return err
			}
		}
		same := max(1, c.numbers.Leading(docs, s.start, s.end))
		if b := s.recent; b != nil {
			b.docs += int64(same)
			if len(c.inner) > 0 {
				if err := collectInto(c.inner, docs[:same], b.subs); err != nil {
					return err
				}
			}
		}
		docs = docs[same:]
	}
	return nil
}

func (c *termCounter) collectMany(docs []uint32, s *state) error {
	return collectInto([]collector{c.each}, docs, []*state{s})
}

// ordinalsAtOnce is how many ordinals a collector reads at a time. They are on the stack, which is cleared for each call.
const ordinalsAtOnce = 256

func (c *ordinalTerms) collectMany(docs []uint32, s *state) error {
	if len(c.inner) > 0 {
		return collectEach([]collector{c}, docs, []*state{s})
	}
	var ordinals [ordinalsAtOnce]uint32
	for some := range slices.Chunk(docs, len(ordinals)) {
		c.values.direct.OrdinalsOf(some, ordinals[:])
		for i, ordinal := range ordinals[:len(some)] {
			if int(ordinal) < len(c.known) && c.known[ordinal].state == s && !c.known[ordinal].bucket.merged {
				c.known[ordinal].bucket.docs++
			} else if err := c.collect(uint64(some[i]), s); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *figureCollector) collectMany(docs []uint32, s *state) error {
	return c.table.each(c, docs, s, func(numbers []float64) error {
		s.figures.addAll(numbers, c.op == dsl.ExtendedStats)
		return nil
	})
}

func (c *digestCollector) collectMany(docs []uint32, s *state) error {
	return c.table.each(c, docs, s, func(numbers []float64) error {
		s.digest.addAll(numbers)
		return s.grown(s.digest.bytes(), c.memory)
	})
}

// each calls take with the numbers that t has for documents, and passes the other documents to c, all in order. t may be
// nil.
func (t *numberTable) each(c collector, docs []uint32, s *state, take func(numbers []float64) error) error {
	if t == nil {
		return collectEach([]collector{c}, docs, []*state{s})
	}
	var ordinals [ordinalsAtOnce]uint32
	taken := &t.taken
	for some := range slices.Chunk(docs, len(ordinals)) {
		t.column.direct.OrdinalsOf(some, ordinals[:])
		n, numbers := 0, t.numbers
		for i, ordinal := range ordinals[:len(some)] {
			if int(ordinal) < len(numbers) && (numbers[ordinal] <= math.MaxFloat64 || t.learn(uint64(ordinal))) {
				taken[n], n = numbers[ordinal], n+1
				continue
			}
			if ordinal == 0 && !t.missing {
				continue
			}
			if err := cmp.Or(take(taken[:n]), c.collect(uint64(some[i]), s)); err != nil {
				return err
			}
			n = 0
		}
		if err := take(taken[:n]); err != nil {
			return err
		}
	}
	return nil
}
