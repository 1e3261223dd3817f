package exec

import (
	"cmp"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/budget"
)

// The memory of the parts of a search, in bytes. These are upper estimates that include the growth of maps and slices. A
// test in package broker sends the worst requests, and compares the budget with the heap.
const (
	nodeCost        = 320 // a node of a plan, which holds a mapping.Field, and its name in lookup
	patternByteCost = 16
	cursorCost      = 256  // of a node
	leafCost        = 4608 // the postings of a term, with a block of documents and one of counts, and its bm25
	blockCost       = 4 * segment.ManyDocs
	unionCost       = 10 * maxWindowDocs
	hitCost         = 160
	stateCost       = 208
	bucketCost      = 200 // with its place in the map, and its entry while buckets are ordered
	mapCost         = 256 // a map with its first entry
	hashCost        = 32
	keyCost         = 64 // a key of a document in keyList
	resultCost      = 400
	spanCost        = 160 // a match of a highlight
)

// resized returns a buffer of length n, and counts its memory if it has to grow.
func resized[T uint32 | float64](buffer []T, n int, memory *budget.Meter) ([]T, error) {
	if n <= cap(buffer) {
		return buffer[:n], nil
	}
	room := min(2*n, max(n, segment.ManyDocs))
	return make([]T, n, room), memory.Add(8 * int64(room-cap(buffer)))
}

// Bytes returns about how much memory p holds.
func (p *Partial) Bytes() (bytes int64) {
	for i := range p.Hits {
		bytes += hitCost + int64(len(p.Hits[i].Key))
	}
	return bytes + statesBytes(p.aggs)
}

func statesBytes(states []*state) (bytes int64) {
	for _, s := range states {
		bytes += s.ownBytes()
		for i := range s.hits {
			bytes += hitCost + int64(len(s.hits[i].Key))
		}
		for key, b := range s.buckets {
			bytes += bucketCost + int64(len(key)) + statesBytes(b.subs)
		}
	}
	return bytes
}

// ownBytes returns what s holds apart from its buckets.
func (s *state) ownBytes() int64 {
	switch {
	case s.sketch != nil:
		return stateCost + mapCost + s.sketch.Bytes()
	case s.digest != nil:
		return 2*stateCost + s.digest.Bytes()
	case s.buckets != nil:
		return stateCost + mapCost
	}
	return stateCost
}

// grown accounts for the sketch or digest of s growing to bytes. One document adds at most the size bound of either.
func (s *state) grown(bytes int64, memory *budget.Meter) error {
	if bytes <= s.counted {
		return nil
	}
	more := bytes - s.counted
	s.counted = bytes
	return memory.Add(more)
}

// newBucketBytes returns what a new bucket of p costs, apart from its key.
func (p *aggPlan) newBucketBytes() int64 {
	bytes := bucketCost + statesBytes(newStates(p.subs))
	if terms, is := p.agg.(dsl.TermsAgg); is {
		bytes += 16 * int64(len(terms.Order)) // entry.sortBy
	}
	return bytes
}

// leafBytes returns what the nodes for a query on f cost. The values of dsl.Terms are counted one by one later.
func leafBytes(f mapping.Field, q dsl.Query) int64 {
	switch q := q.(type) {
	case dsl.Term:
		return textBytes(f, "", q.Value.Text)
	case dsl.Range:
		return patternByteCost * int64(len(q.GT.Text)+len(q.GTE.Text)+len(q.LT.Text)+len(q.LTE.Text))
	case dsl.Prefix:
		return textBytes(f, "", q.Value)
	case dsl.Wildcard:
		return textBytes(f, "", q.Pattern)
	case dsl.Regexp:
		return textBytes(f, "", q.Pattern)
	case dsl.Fuzzy:
		return textBytes(f, "", q.Value)
	case dsl.Match:
		return textBytes(f, q.Analyzer, q.Text)
	case dsl.MatchPhrase:
		return textBytes(f, q.Analyzer, q.Text)
	case dsl.MatchPhrasePrefix:
		return textBytes(f, q.Analyzer, q.Text)
	}
	return 0
}

// textBytes returns what a text of a query costs on f. Where it is analyzed, each token may become a node.
func textBytes(f mapping.Field, analyzer, text string) int64 {
	bytes := nodeCost + patternByteCost*int64(len(text))
	if f.Kind == mapping.Text || f.Kind == mapping.Dynamic {
		bytes += 2 * mapping.TextCost(cmp.Or(analyzer, f.Analyzer), text)
	}
	return bytes
}
