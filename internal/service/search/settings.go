package search

import (
	"sync/atomic"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/shard"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// limits holds this node's resource limits for indexing and searching.
type limits struct {
	indexing  indexer.Settings
	searching index.Settings
	shards    shard.Settings
	bodies    Bodies
}

// Bodies has the limits on the requests and responses of clients.
type Bodies struct {
	Request                     dsl.Limits
	RequestBytes, ResponseBytes int64
}

// Bodies returns the limits that are in force.
func (n *Node) Bodies() Bodies { return n.settings.now().bodies }

func newLimits(r *config.Resolved) *limits {
	request := dsl.Limits{
		MaxResultWindow: r.Int("search.max.result.window"), MaxBoolDepth: r.Int("search.max.bool.depth"),
		MaxClauses: r.Int("search.max.clauses"), MaxTerms: r.Int("search.max.terms"),
		MaxRegexpBytes: r.Int("search.max.regexp.bytes"), MaxStringBytes: r.Int("search.max.query.string.bytes"),
		MaxFuzziness: r.Int("search.max.fuzziness"), MinPrefixLength: r.Int("search.min.prefix.length"),
		MaxAggDepth: r.Int("search.max.agg.depth"), MaxAggs: r.Int("search.max.aggs"), MaxBuckets: r.Int("search.max.buckets"),
		MaxFields: r.Int("search.max.request.fields"), MaxSearches: r.Int("search.max.msearch"),
		Timeout: r.Millis("search.timeout"), MaxTimeout: r.Millis("search.max.timeout"),
		WaitTimeout: r.Millis("search.wait.timeout"), MaxWaitTimeout: r.Millis("search.max.wait.timeout"),
	}
	chunk := exec.Limits{
		MaxExpansions: r.Int("search.max.expansions"), MaxLeaves: r.Int("search.max.leaf.terms"),
		MaxDictionary: r.Int("search.max.leading.wildcard.terms"), MaxBuckets: r.Int("search.max.buckets"),
	}
	return &limits{
		indexing: indexer.Settings{
			CPUPercent: r.Int("search.cpu.percent"), Yield: r.Millis("search.yield.ms"),
			MemoryBytes: int64(r.Int("search.memory.bytes")), MaxOpen: r.Int("search.max.open.chunks"),
		},
		searching: index.Settings{Request: request, Chunk: chunk, AnswerBytes: r.Int("search.max.response.bytes")},
		shards:    shard.Settings{Request: request, Chunk: chunk, Queue: r.Int("search.max.queue")},
		bodies: Bodies{
			Request: request, RequestBytes: int64(r.Int("search.max.request.bytes")), ResponseBytes: int64(r.Int("search.max.response.bytes")),
		},
	}
}

// inForce caches the limits for the current settings.
type inForce struct {
	settings *liveconfig.Settings
	maxOpen  int
	last     atomic.Pointer[limitsOf]
}

// limitsOf holds the limits that one set of configs gives.
type limitsOf struct {
	configs *config.Resolved
	limits  *limits
}

func (f *inForce) now() *limits {
	configs := f.settings.Resolved()
	if last := f.last.Load(); last != nil && last.configs == configs {
		return last.limits
	}
	l := newLimits(configs)
	l.indexing.MaxOpen = min(l.indexing.MaxOpen, f.maxOpen) // capped by the process's descriptors
	f.last.Store(&limitsOf{configs, l})
	return l
}
