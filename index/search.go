package index

import (
	"context"
	"net/netip"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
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
	// Tiered is remote.storage.enable.
	Tiered bool
	// Index is search.index.name. It selects the topic as Name does.
	Index string
	// Overrides has the configs that are set on the topic. It is shared and read-only.
	Overrides map[string]string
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
	// ReportsOneTopic reports whether all nodes accept message.StatusRequest.Topic.
	ReportsOneTopic() bool
	// Call is message.Client.Call.
	Call(ctx context.Context, node int32, body []byte) ([]byte, error)
}

// Local is the shard side of this node. The coordinator sends it the same requests as other nodes, without encoding them. Its
// status is always current, whereas that of other nodes is polled. Only Handle and Prefetch block.
type Local interface {
	Handle(ctx context.Context, request message.Message) (message.Message, error)
	// Prefetch downloads the tiered records of a request together, before its partitions are requested one by one.
	Prefetch(ctx context.Context, request *message.FetchRequest)
	Status(id indexer.ID) (_ indexer.Status, known bool)
	Commit(id indexer.ID) (_ indexer.Commit, known bool)
	Learned(id indexer.ID) []mapping.Field
}

// Options configures a Searcher.
type Options struct {
	Cluster    Cluster
	Local      Local
	Quota      indexer.Quota // for searches
	Budget     *budget.Node  // for memory and threads; nil means no limit, and all cores
	Settings   func() Settings
	Now        func() time.Time
	Registerer prometheus.Registerer
}

// Settings bounds the resources of searches.
type Settings struct {
	Request dsl.Limits
	Chunk   exec.Limits
	// AnswerBytes is search.max.response.bytes, the limit for the records in one response.
	AnswerBytes int
}

// Searcher coordinates the searches that this node receives. It is safe for concurrent use.
type Searcher struct {
	o       Options
	memory  *budget.Pool
	cores   int
	client  message.Client
	peers   *peers
	metrics *metrics
}

// New makes a Searcher. The caller must call Run.
func New(o Options) *Searcher {
	s := &Searcher{o: o, cores: runtime.NumCPU(), metrics: newMetrics(o.Registerer)}
	if o.Budget != nil {
		s.memory, s.cores = o.Budget.Memory, o.Budget.Process.CPUs
	}
	s.client = message.Client{Call: o.Cluster.Call, MaxBytes: message.MaxBytes, Memory: s.memory}
	s.peers = newPeers(s.requestStatus)
	return s
}

// Run polls the other nodes' indexing progress until ctx ends.
func (s *Searcher) Run(ctx context.Context) { s.peers.run(ctx) }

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

// Search runs a search or a count. The error is a *dsl.Error for a client's mistake, message.ErrBusy, a *LimitError, or a
// *PartialError if the result is incomplete and the request does not accept that.
func (s *Searcher) Search(ctx context.Context, r Request) (*Answer, error) {
	started := time.Now()
	if r.Memory == nil {
		r.Memory = s.memory.Meter(r.Who.Tenant)
		defer r.Memory.Release()
	}
	a, err := s.search(ctx, r)
	err = message.Breaker(err)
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
	d, err := s.newDistributedSearch(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := d.waitAndPlan(ctx); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(d.search.Timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(fetchGrace))
	defer cancel()
	found, err := d.gatherExactly(ctx, deadline)
	if err != nil {
		return nil, err
	}
	return d.buildResult(ctx, found, deadline)
}
