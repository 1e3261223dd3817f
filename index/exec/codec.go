package exec

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// version is the first byte of a message to a peer. Other versions are rejected.
const version = 2

var errEncoding = errors.New("bytes of a peer are no part of a search's result")

// Append appends the encoding of p, the result of s, to dst. Numbers are varints, and lengths come first:
//
//	version size total flags maxScore
//	hits:  count, then per hit topic (empty: as before) partition offset score key
//	kinds: per aggregation of the search, in its order, that of its field, and those inside
//	aggs:  per aggregation, its state (appendState)
//
// Fields for features that release 0.2 rejects are written only for searches that use them, so the version is unchanged.
func (p *Partial) Append(dst []byte, s *dsl.Search) []byte {
	dst = append(dst, version)
	dst = binary.AppendUvarint(dst, uint64(p.size))
	dst = binary.AppendVarint(dst, p.Total)
	dst = append(dst, byte(oneIf(p.AtLeast)))
	dst = appendFloat(dst, p.MaxScore)
	hits := slices.Clone(p.Hits)
	for i := range hits {
		hits[i].Key = retagged(hits[i].Key, s.Sort, 's')
	}
	dst = appendHits(dst, hits, s.Collapse != "")
	return appendStates(appendKinds(dst, s.Aggs, p.kinds), s.Aggs, p.aggs)
}

func appendHits(dst []byte, hits []Hit, groups bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(hits)))
	topic := ""
	for _, h := range hits {
		if h.Topic == topic {
			dst = appendString(dst, "")
		} else {
			topic = h.Topic
			dst = appendString(dst, topic)
		}
		dst = binary.AppendVarint(dst, int64(h.Partition))
		dst = binary.AppendVarint(dst, h.Offset)
		dst = appendFloat(dst, h.Score)
		dst = appendString(dst, string(h.Key))
		if groups {
			dst = appendString(dst, h.Group)
		}
	}
	return dst
}

func appendFloat(dst []byte, v float64) []byte {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(v))
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

// DecodePartial decodes what Append wrote for the same search. Lengths in data are trusted only up to its actual size,
// and it creates no more buckets than one result may hold.
func DecodePartial(s *dsl.Search, limits Limits, data []byte) (*Partial, error) {
	r := reader{rest: data, buckets: liveBuckets * limits.MaxBuckets, memory: limits.Memory}
	if r.byte() != version {
		return nil, errEncoding
	}
	p := &Partial{size: int(min(r.uvarint(), math.MaxInt32)), Total: r.varint(), AtLeast: r.byte() != 0, MaxScore: r.float()}
	if err := limits.Memory.Add(int64(len(data))); err != nil { // all keys
		return nil, err
	}
	p.Hits = r.hits(s.Collapse != "")
	for i := range p.Hits {
		p.Hits[i].Key = retagged(p.Hits[i].Key, s.Sort, 'm')
	}
	p.kinds = unknownKinds(s.Aggs)
	r.kinds(s.Aggs, p.kinds)
	p.aggs = r.states(s.Aggs)
	if err := limits.Memory.Err(); err != nil {
		return nil, err
	}
	if r.failed || len(r.rest) > 0 {
		return nil, errEncoding
	}
	return p, nil
}

func (r *reader) hits(groups bool) []Hit {
	const leastHit = 1 + 1 + 1 + 8 + 1
	count := r.count(leastHit)
	if r.memory.Add(int64(hitCost*count)) != nil {
		r.fail()
		return nil
	}
	hits, topic := make([]Hit, 0, count), ""
	for range count {
		if named := r.string(); named != "" {
			topic = named
		}
		h := Hit{Topic: topic, Partition: int32(r.varint()), Offset: r.varint(), Score: r.float()}
		h.Key = []byte(r.string())
		if groups {
			h.Group = r.string()
		}
		hits = append(hits, h)
	}
	return hits
}

// reader decodes values from the front of a buffer. After an error it returns only zeros.
type reader struct {
	rest    []byte
	buckets int // how many more may be created
	memory  *budget.Meter
	failed  bool
}

func (r *reader) fail() { r.failed, r.rest = true, nil }

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail()
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) float() float64 {
	if b := r.take(8); b != nil {
		return math.Float64frombits(binary.BigEndian.Uint64(b))
	}
	return 0
}

// count reads the length of a list whose elements take at least size bytes each.
func (r *reader) count(size int) int {
	n := r.uvarint()
	if n > uint64(len(r.rest)/size) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) string() string { return string(r.take(r.count(1))) }

// Append appends the encoding of s to dst, with its fields and terms sorted.
func (s *Statistics) Append(dst []byte) []byte {
	dst = append(dst, version)
	dst = binary.AppendUvarint(dst, uint64(len(s.fields)))
	for _, field := range sortedKeys(s.fields) {
		dst = appendString(dst, field)
		dst = binary.AppendVarint(dst, s.fields[field].Docs)
		dst = binary.AppendVarint(dst, s.fields[field].Terms)
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.terms)))
	for _, t := range sortedTerms(s.terms) {
		dst = appendString(dst, t.field)
		dst = appendString(dst, t.term)
		dst = binary.AppendUvarint(dst, s.terms[t])
	}
	return dst
}

// DecodeStatistics reads what Append wrote.
func DecodeStatistics(data []byte) (*Statistics, error) {
	r := reader{rest: data}
	if r.byte() != version {
		return nil, errEncoding
	}
	s := NewStatistics()
	for range r.count(3) {
		s.fields[r.string()] = mapping.FieldCount{Docs: r.varint(), Terms: r.varint()}
	}
	for range r.count(3) {
		s.terms[fieldTerm{r.string(), r.string()}] = r.uvarint()
	}
	if r.failed || len(r.rest) > 0 {
		return nil, errEncoding
	}
	return s, nil
}
