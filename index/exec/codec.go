package exec

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// version is the first byte of a message to a peer. Other versions are rejected.
const version = 2

var errEncoding = errors.New("bytes of a peer are no part of a search's result")

// Encode returns the encoding of p, the result of s. Some fields are written only for the searches that use them. It fails if ctx
// ends while many buckets are written.
func (p *Partial) Encode(ctx context.Context, s *dsl.Search) ([]byte, error) {
	return p.encode(ctx, s, nil)
}

// encode writes buckets in the order of their keys, or in any order if that is nil.
func (p *Partial) encode(ctx context.Context, s *dsl.Search, order func(a, b string) int) ([]byte, error) {
	sent := *p
	sent.Hits = slices.Clone(p.Hits)
	retag(sent.Hits, s.Sort, 's')
	c := partialCoder{Coder: coder.NewEncoder(nil), pace: pacer{ctx: ctx}, order: order}
	c.partial(s, &sent)
	return c.Buffer(), c.pace.err
}

// DecodePartial decodes what Encode wrote for the same search, and stops like it. It creates no more buckets than one result may hold.
func DecodePartial(ctx context.Context, s *dsl.Search, limits Limits, data []byte) (*Partial, error) {
	c := partialCoder{Coder: coder.NewDecoder(data), pace: pacer{ctx: ctx}, bucketsLeft: liveBuckets * limits.MaxBuckets, memory: limits.Memory}
	c.reserve(int64(len(data))) // all keys
	p := &Partial{kinds: unknownKinds(s.Aggs)}
	c.partial(s, p)
	if err := cmp.Or(limits.Memory.Err(), c.pace.err); err != nil {
		return nil, err
	}
	if !c.Complete() {
		return nil, errEncoding
	}
	retag(p.Hits, s.Sort, 'm')
	return p, nil
}

func retag(hits []Hit, sorts []dsl.Sort, tag byte) {
	for i := range hits {
		hits[i].Key = retagged(hits[i].Key, sorts, tag)
	}
}

// partialCoder codes a Partial. Its limits apply only to decoding.
type partialCoder struct {
	*coder.Coder
	pace        pacer
	order       func(a, b string) int
	bucketsLeft int
	memory      *budget.Meter
}

// reserve ends decoding if the memory is not available.
func (c *partialCoder) reserve(bytes int64) { c.Require(c.memory.Add(bytes) == nil) }

func (c *partialCoder) partial(s *dsl.Search, p *Partial) {
	c.Version(version)
	size := uint64(p.size)
	c.Uint64(&size)
	p.size = int(min(size, math.MaxInt32))
	c.Int64(&p.Total)
	c.Bool(&p.AtLeast)
	c.Float64(&p.MaxScore)
	c.hits(&p.Hits, s.Collapse != "")
	c.kinds(s.Aggs, p.kinds)
	c.states(s.Aggs, &p.aggs)
}

// hits leaves out the topic of a hit if it is that of the previous one.
func (c *partialCoder) hits(hits *[]Hit, groups bool) {
	const leastHitBytes = 1 + 1 + 1 + 8 + 1
	count := c.Length(len(*hits), leastHitBytes)
	c.reserve(int64(hitCost * count))
	if c.Decoding() && !c.Failed() {
		*hits = make([]Hit, count)
	}
	previous := ""
	for i := range *hits {
		h, named := &(*hits)[i], ""
		if h.Topic != previous {
			named = h.Topic
		}
		c.String(&named)
		previous = cmp.Or(named, previous)
		h.Topic = previous
		coder.Int(c.Coder, &h.Partition)
		c.Int64(&h.Offset)
		c.Float64(&h.Score)
		coder.Text(c.Coder, &h.Key)
		if groups {
			c.String(&h.Group)
		}
	}
}

func (c *partialCoder) kinds(aggs []dsl.NamedAgg, kinds []shown) {
	for i := range kinds {
		c.Byte((*byte)(&kinds[i].kind))
		if wantsZeros(aggs[i].Agg) {
			coder.List(c.Coder, &kinds[i].zeros, func(key *string) {
				c.String(key)
				c.Require(*key != "")
				c.reserve(bucketCost)
			})
		}
		c.kinds(aggs[i].Aggs, kinds[i].inside)
	}
}

func (c *partialCoder) states(aggs []dsl.NamedAgg, states *[]*state) {
	for i, a := range aggs {
		if !c.Decoding() {
			c.state(a, (*states)[i])
			continue
		}
		s := newState(a.Agg)
		c.state(a, s)
		c.reserve(s.ownBytes())
		*states = append(*states, s)
	}
}

func (c *partialCoder) state(named dsl.NamedAgg, s *state) {
	switch {
	case s.sketch != nil:
		s.sketch.Code(c.Coder)
	case s.digest != nil:
		s.digest.Code(c.Coder)
	case s.buckets != nil:
		c.buckets(named, s)
	default:
		s.figures.Code(c.Coder, named.Agg.Type() == string(dsl.ExtendedStats))
		if a, is := named.Agg.(dsl.TopHitsAgg); is {
			c.hits(&s.hits, a.Metrics)
		}
	}
}

func (c *partialCoder) buckets(named dsl.NamedAgg, s *state) {
	if _, is := named.Agg.(dsl.AutoDateHistogramAgg); is {
		unit := byte(s.unit)
		c.Byte(&unit)
		s.unit = min(int(unit), len(autoUnits)-1)
	}
	c.Int64(&s.other)
	c.Int64(&s.missed)
	c.Bool(&s.unbounded)
	coder.Map(c.Coder, s.buckets, c.order, func(key *string, b **bucket) {
		if c.pace.stops() {
			c.Fail()
			return
		}
		c.String(key)
		if c.Decoding() {
			c.bucketsLeft--
			c.Require(c.bucketsLeft >= 0 && validKey(named.Agg, *key))
			c.reserve(bucketCost)
			*b = &bucket{}
		}
		c.Int64(&(*b).docs)
		c.Int64(&(*b).missed)
		c.states(named.Aggs, &(*b).subs)
	})
}

// Append appends the encoding of s to dst.
func (s *Statistics) Append(dst []byte) []byte {
	c := coder.NewEncoder(dst)
	s.code(c)
	return c.Buffer()
}

// DecodeStatistics reads what Append wrote.
func DecodeStatistics(data []byte) (*Statistics, error) {
	c, s := coder.NewDecoder(data), NewStatistics()
	s.code(c)
	if !c.Complete() {
		return nil, errEncoding
	}
	return s, nil
}

func (s *Statistics) code(c *coder.Coder) {
	c.Version(version)
	coder.Map(c, s.fields, strings.Compare, func(field *string, count *mapping.FieldCount) {
		c.String(field)
		c.Int64(&count.Docs)
		c.Int64(&count.Terms)
	})
	byFieldAndTerm := func(a, b fieldTerm) int { return cmp.Or(cmp.Compare(a.field, b.field), cmp.Compare(a.term, b.term)) }
	coder.Map(c, s.terms, byFieldAndTerm, func(t *fieldTerm, docs *uint64) {
		c.String(&t.field)
		c.String(&t.term)
		c.Uint64(docs)
	})
}
