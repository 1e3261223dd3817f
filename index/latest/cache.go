package latest

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/index/segment"
)

// hidden is the documents of a segment that are left out.
type hidden struct {
	segment.Identity
	docs segment.Bits // shared with the Cache, unless changed

	// It is right for the offsets from from on, and for each Partition.End from since to until.
	from, since, until int64

	isNew   bool // the Cache had nothing to begin with
	changed bool
}

// add adds a document of s.
func (h *hidden) add(s *segment.Segment, doc uint32) {
	if h.docs.Has(doc) {
		return
	}
	if !h.changed {
		own := s.NewBits()
		copy(own, h.docs)
		h.docs, h.changed = own, true
	}
	h.docs.Add(doc)
}

// answersPerSegment bounds a Cache to half a byte for each record. Scrolls and points in time each need the answer for their own
// end. Beyond this many that differ, some have to compute theirs again.
const answersPerSegment = 4

// Cache keeps the results of the passes over one partition. The owner replaces it when the versions at some offsets may have become
// others, as after a truncation. The zero value is empty.
type Cache struct {
	mu      sync.Mutex                    // guards answers
	answers map[segment.Identity][]hidden // the most recently used first
}

// best returns the answer for a segment that leaves the least work for a search with this end.
func (c *Cache) best(s *segment.Segment, from, end int64) hidden {
	id := s.Identity()
	from = max(from, id.First)
	c.mu.Lock()
	defer c.mu.Unlock()
	answers, best := c.answers[id], -1
	for i, h := range answers {
		if h.from <= from && h.since <= end && (best < 0 || h.until > answers[best].until) {
			best = i
		}
	}
	if best < 0 {
		return hidden{Identity: id, from: from, until: from, isNew: true}
	}
	h := answers[best]
	copy(answers[1:best+1], answers)
	answers[0] = h
	if h.until < end {
		h.from = from // the pass reads no versions below it
	}
	return h
}

// store completes the answers for a chunk, and keeps them. It forgets the segments that the chunk no longer has, and those below start.
func (c *Cache) store(chunk *Chunk, start, end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.answers, func(id segment.Identity, answers []hidden) bool {
		inside := chunk.From <= answers[0].from && answers[0].from < chunk.End
		return id.Last < start || inside && !slices.ContainsFunc(chunk.hidden, func(h hidden) bool { return h.Identity == id })
	})
	for _, h := range chunk.hidden {
		if h.until >= end {
			continue
		}
		h.until = end
		if h.changed || h.isNew {
			h.since = end
		}
		if h.docs.Count() == uint64(h.Docs) { // no later version can change it
			h.until = math.MaxInt64
		}
		h.changed, h.isNew = false, false
		c.keep(h)
	}
}

// keep makes h the most recently used answer for its segment. The caller holds mu.
func (c *Cache) keep(h hidden) {
	if c.answers == nil {
		c.answers = map[segment.Identity][]hidden{}
	}
	others := slices.DeleteFunc(c.answers[h.Identity], func(old hidden) bool { return old.since == h.since })
	c.answers[h.Identity] = slices.Insert(others[:min(len(others), answersPerSegment-1)], 0, h)
}

// Encode returns the answer for each segment that reaches furthest.
func (c *Cache) Encode() []byte {
	var newest []hidden
	c.mu.Lock()
	for _, answers := range c.answers {
		newest = append(newest, slices.MaxFunc(answers, func(a, b hidden) int { return cmp.Compare(a.until, b.until) }))
	}
	c.mu.Unlock()
	encoder := coder.NewEncoder(nil)
	codeAnswers(encoder, &newest)
	return encoder.Buffer()
}

// Restore adds the answers that Encode returned for the same versions, or none if data is malformed.
func (c *Cache) Restore(data []byte) {
	var saved []hidden
	decoder := coder.NewDecoder(data)
	codeAnswers(decoder, &saved)
	if !decoder.Complete() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range saved {
		c.keep(h)
	}
}

func codeAnswers(c *coder.Coder, answers *[]hidden) {
	coder.List(c, answers, func(h *hidden) {
		for _, v := range []*int64{&h.First, &h.Last, &h.from, &h.since, &h.until} {
			c.Int64(v)
		}
		coder.Int(c, &h.Docs)
		coder.Int(c, &h.CRC)
		coder.List(c, (*[]uint64)(&h.docs), c.Fixed64)
		c.Require(len(h.docs) == 0 || len(h.docs) == (int(h.Docs)+63)/64)
	})
}
