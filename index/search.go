package index

import (
	"context"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Principal identifies the caller. The broker decides which topics it may read.
type Principal struct {
	Tenant, Name string
	Address      netip.Addr
	Scope        keyscope.Scope // of the API key, if any
}

// Topic is an immutable snapshot of a searchable topic's metadata.
type Topic struct {
	Tenant, Name string
	ID           uuid.ID
	Config       mapping.Config
	Partitions   []Replicas

	ReplicationFactor int
	// Copied marks a mirror topic, or a promoted one. Its records name the schemas of another registry.
	Copied bool
	// Index is search.index.name. It selects the topic as Name does.
	Index string
}

// Replicas lists the nodes that have a partition.
type Replicas struct {
	Leader int32   // -1: none
	ISR    []int32 // brokers that are up and in sync, including the leader
}

// Cluster is the interface to the node that this package runs in. Only Call blocks.
type Cluster interface {
	NodeID() int32
	// Topics lists a tenant's searchable topics, sorted by name. The list is immutable.
	Topics(tenant string) []*Topic
	// Exists distinguishes a topic that is not searchable from one that does not exist.
	Exists(tenant, topic string) bool
	// MayRead reports whether who has the READ permission on the topic.
	MayRead(who Principal, topic string) bool
	// Call passes body to Serve on another node. Requests and responses are at most MaxMessage bytes. The caller owns
	// the response.
	Call(ctx context.Context, node int32, body []byte) ([]byte, error)
}

// Options configures a Searcher.
type Options struct {
	Cluster    Cluster
	Keeper     *indexer.Keeper
	Allowance  indexer.Allowance // for searches; nil is indexer.Unlimited
	Budget     *budget.Node      // for memory and threads; nil means no limit, and all cores
	Settings   func() Settings
	Mixed      func() bool // whether a node of the previous release is up; nil means false
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Settings bounds the resources of searches. A zero field means its default.
type Settings struct {
	Request dsl.Limits
	Chunk   exec.Limits
	Queue   int // search.max.queue: searches queued on this node; more are rejected; default 128
	// AnswerBytes is search.max.response.bytes, the limit for the records in one response. Default 32 MiB.
	AnswerBytes int
}

// Searcher coordinates the searches that this node receives, and runs its part of those that other nodes coordinate.
type Searcher struct {
	o       Options
	memory  *budget.Pool
	gate    *gate
	peers   *peers
	metrics *metrics
}

// New makes a Searcher.
func New(o Options) *Searcher {
	if o.Allowance == nil {
		o.Allowance = indexer.Unlimited{}
	}
	if o.Mixed == nil {
		o.Mixed = func() bool { return false }
	}
	s, cores := &Searcher{o: o, metrics: newMetrics(o.Registerer)}, runtime.NumCPU()
	if o.Budget != nil {
		s.memory, cores = o.Budget.Memory, o.Budget.Process.CPUs
	}
	s.gate = newGate(cores)
	s.peers = newPeers(s.askReport)
	return s
}

func (s *Searcher) settings() Settings {
	settings := s.o.Settings()
	if settings.Request == (dsl.Limits{}) {
		settings.Request = dsl.DefaultLimits()
	}
	if settings.Chunk == (exec.Limits{}) {
		settings.Chunk = exec.DefaultLimits()
	}
	if settings.Queue == 0 {
		settings.Queue = 128
	}
	if settings.AnswerBytes == 0 {
		settings.AnswerBytes = 32 << 20
	}
	return settings
}

// Run polls the other nodes' indexing progress, copies chunks that this node lacks from them, and compares versions, until ctx ends.
func (s *Searcher) Run(ctx context.Context) error {
	defer s.gate.crew.Close()
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.o.Keeper.Copy(ctx, s.copySources) })
	background.Go(func() { s.keepComparing(ctx) })
	s.peers.run(ctx)
	return nil
}

// Request is an unparsed search.
type Request struct {
	Who    Principal
	Topics []string // of the URL: names, patterns with '*', exclusions with '-'. Empty, _all and * are all topics
	Raw    dsl.Raw
	// Memory is charged for the search on this node, including its Answer. The caller releases it after using the
	// Answer. If Memory is nil, the memory is released when the search ends.
	Memory *budget.Meter
	Now    time.Time // what "now" means in dates; zero is the present
	// Part means that the topics are some of those for which the search was accepted before. It need not fit any of these.
	Part bool

	lookup *Lookup // specifies what the hits have of their records; nil for other searches
}

// Search runs a search or a count. The error is a *dsl.Error for a client's mistake, ErrBusy, a *LimitError, or a
// *PartialError if the result is incomplete and the request does not accept that.
func (s *Searcher) Search(ctx context.Context, r Request) (*Answer, error) {
	started := time.Now()
	if r.Memory == nil {
		r.Memory = s.memory.Meter(r.Who.Tenant)
		defer r.Memory.Release()
	}
	a, err := s.search(ctx, r)
	err = breaker(err)
	s.metrics.searched(r.Raw.Form, time.Since(started), a, err)
	if err != nil {
		return nil, err
	}
	a.Took = time.Since(started)
	// Elasticsearch has no default timeout, so its clients look at timed_out only if they have set one.
	if o := a.Search.Options; o.ForbidPartial && a.Partial() || a.TimedOut && !o.AcceptTimeout {
		return nil, &PartialError{a}
	}
	return a, nil
}

func (s *Searcher) search(ctx context.Context, r Request) (*Answer, error) {
	if err := s.admit(r.Who); err != nil {
		return nil, err
	}
	g, err := s.newGathering(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := g.waitAndPlan(ctx); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(g.search.Timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(fetchGrace))
	defer cancel()
	found, err := g.gather(ctx, deadline)
	if err != nil {
		return nil, err
	}
	return g.show(ctx, found)
}
