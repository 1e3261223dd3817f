package message

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/coder"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// ResponseGrace is how long after a search's deadline the coordinator still accepts responses. A node sends what it has found by
// the deadline, and gives up if merging and encoding that takes longer.
const ResponseGrace = 500 * time.Millisecond

// SearchRequest is the search request to one node: the original request, and the partitions to search on that node.
type SearchRequest struct {
	Now        int64         // Unix nanoseconds; the value of "now" in the request
	Left       time.Duration // the remaining time rather than a deadline, because clocks differ
	Raw        dsl.Raw
	Topics     []TopicPartitions
	Counting   bool   // requests the statistics for scoring instead of hits
	Statistics []byte // merged from all nodes, in package exec's encoding; if nil, each chunk uses its own
	Hedge      bool   // a hedge against a slow node; rejected if searches are already queued

	// For the later rounds of a search whose top terms are in doubt; see exec.Limits.
	AllTerms   bool
	Candidates map[string][]string

	Parsed   *dsl.Search // the parsed Raw, on the node that received the request
	OnlyNode bool        // no other node takes part, so this one gathers the Statistics itself
}

// TopicPartitions lists the requested partitions of a topic.
type TopicPartitions struct {
	ID         uuid.ID
	Name       string
	Learned    []mapping.Field // by any partition, so that all nodes plan the search in the same way
	Aliases    []string        // if the search needs them, and for the same reason
	Partitions []int32
}

func (q *SearchRequest) code(c *coder.Coder) {
	c.Int64(&q.Now)
	coder.Int(c, &q.Left)
	c.Byte((*byte)(&q.Raw.Form))
	values := q.Raw.Values.Encode()
	c.String(&values)
	if c.Decoding() {
		var err error
		q.Raw.Values, err = url.ParseQuery(values)
		c.Require(err == nil)
	}
	c.Bytes(&q.Raw.Body)
	coder.List(c, &q.Topics, func(t *TopicPartitions) {
		c.Raw(t.ID[:])
		c.String(&t.Name)
		codeFields(c, &t.Learned)
		coder.List(c, &t.Partitions, func(p *int32) { coder.Int(c, p) })
	})
	c.Bool(&q.Counting)
	c.Bytes(&q.Statistics)
	c.Bool(&q.Hedge)
	// The rest is left out unless it is needed.
	laterRound := q.AllTerms || q.Candidates != nil
	if c.Optional(laterRound || slices.ContainsFunc(q.Topics, func(t TopicPartitions) bool { return len(t.Aliases) > 0 })) {
		for i := range q.Topics {
			coder.List(c, &q.Topics[i].Aliases, c.String)
		}
	}
	if c.Optional(laterRound) {
		c.Bool(&q.AllTerms)
		if c.Decoding() {
			q.Candidates = map[string][]string{}
		}
		coder.Map(c, q.Candidates, strings.Compare, func(path *string, keys *[]string) {
			c.String(path)
			coder.List(c, keys, c.String)
		})
	}
}

func codeFields(c *coder.Coder, fields *[]mapping.Field) {
	coder.List(c, fields, func(f *mapping.Field) {
		c.String(&f.Path)
		c.Byte((*byte)(&f.Kind))
		c.String(&f.Analyzer)
		c.Bool(&f.Mixed)
	})
}

// SearchResponse is one node's search result.
type SearchResponse struct {
	Parts    []PartitionResult // one for each requested partition, in the same order
	Found    []byte            // a Partial, or Statistics, as package exec writes them, of all partitions that are not Absent
	TimedOut bool

	Work   time.Duration // time spent in chunks; sent only in a BilledSearchResponse
	Tenant string        // whose budget holds the response until it is sent; not sent itself
}

func (f *SearchResponse) tenant() string { return f.Tenant }

// PartitionResult is the outcome of searching one partition.
type PartitionResult struct {
	Absent        bool   // it was not searched, and another replica may be tried
	Failure       string // what is missing, and why; empty if complete
	Skipped       bool   // no chunk could have a hit
	End           int64  // the records below it were searched
	IndexedTo     int64
	HighWatermark int64
	Lag           time.Duration
	// These say that the search depends on the faults in chunk.Info.Decoding.
	LacksSchemas, DoubtsSchemas bool
}

// Fail records that part of a partition is missing. The first reason is enough for a client.
func (f *PartitionResult) Fail(format string, args ...any) {
	f.Skipped = false
	if f.Failure == "" {
		f.Failure = fmt.Sprintf(format, args...)
	}
}

func (f *SearchResponse) code(c *coder.Coder) {
	f.codeResult(c)
	f.codeSchemas(c)
}

// codeSchemas ends a message. It is left out if no index has these faults.
func (f *SearchResponse) codeSchemas(c *coder.Coder) {
	if c.Optional(slices.ContainsFunc(f.Parts, func(p PartitionResult) bool { return p.LacksSchemas || p.DoubtsSchemas })) {
		for i := range f.Parts {
			c.Bool(&f.Parts[i].LacksSchemas)
			c.Bool(&f.Parts[i].DoubtsSchemas)
		}
	}
}

func (f *SearchResponse) codeResult(c *coder.Coder) {
	coder.List(c, &f.Parts, func(p *PartitionResult) {
		c.Bool(&p.Absent)
		c.String(&p.Failure)
		c.Bool(&p.Skipped)
		c.Int64(&p.End)
		c.Int64(&p.IndexedTo)
		c.Int64(&p.HighWatermark)
		coder.Int(c, &p.Lag)
	})
	c.Bytes(&f.Found)
	c.Bool(&f.TimedOut)
}

// BilledSearchRequest is a request whose response includes its cost.
type BilledSearchRequest struct{ SearchRequest }

// BilledSearchResponse is the response to a BilledSearchRequest.
type BilledSearchResponse struct{ SearchResponse }

func (f *BilledSearchResponse) code(c *coder.Coder) {
	f.codeResult(c)
	coder.Int(c, &f.Work)
	f.codeSchemas(c)
}

// ProgressRequest asks whether a node is working on the searches whose SearchRequest has this Now. If it is, Steps differs from
// one response to the next.
type (
	ProgressRequest  struct{ Now int64 }
	ProgressResponse struct{ Steps int64 }
)

func (q *ProgressRequest) code(c *coder.Coder)  { c.Int64(&q.Now) }
func (p *ProgressResponse) code(c *coder.Coder) { c.Int64(&p.Steps) }
