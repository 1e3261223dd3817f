// Package searching runs the search engine on this node: it indexes this node's replicas of searchable topics and
// serves searches over the cluster. It follows the metadata independently of the reconciler in package hosting, which
// never waits for an index, only for a read of a replica that it is closing.
package searching

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/hosting"
	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/httpapi/search"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/follow"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/finding"
	"github.com/chronik-stream/chronik/internal/fresh"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/savedsearch"
	"github.com/chronik-stream/chronik/internal/schemas/serde"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/storage/tier"
	"github.com/chronik-stream/chronik/internal/tasks"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
	"github.com/chronik-stream/chronik/settings"
)

// Options are the dependencies of a Node.
type Options struct {
	NodeID  int32
	Version string       // the program's version, which clients can request
	Dir     string       // of the indexes
	MaxOpen int          // most chunks that the process has file descriptors for
	Budget  *budget.Node // nil is no limit
	Epoch   func() int64 // the broker epoch of this run, 0 before it is registered

	Meta     *raftmeta.Node
	Settings *settings.Settings
	Host     *hosting.Host
	Schemas  func(tenant string) serde.Registry // nil decodes nothing
	Tier     *tier.Node
	Isolated func() bool                                                            // this node has had no contact with the cluster for a while
	Stale    func() bool                                                            // the cluster may have fenced this node without its knowing
	Ready    func() error                                                           // nil while clients are served
	Call     func(ctx context.Context, address string, body []byte) ([]byte, error) // calls Serve on another node
	Tasks    *tasks.Group                                                           // of the searches
	Who      func(*http.Request) (rights.Caller, error)                             // an error means wrong credentials
	Account  func(*http.Request) (search.Account, error)                            // an error means missing or wrong credentials
	Rights   *rights.Judge
	Audit    *audit.Log // nil if there is none

	// Warnings says which of a tenant's topics may lack records that they are meant to have. CheckWindow fails if that
	// may concern the last period of that length. Both may be nil.
	Warnings    func(ctx context.Context, tenant string, topics []string) []string
	CheckWindow func(ctx context.Context, tenant string, topics []string, window time.Duration) error

	Searching, Indexing follow.Allowance // of tenants

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Node is the search service of one node.
type Node struct {
	staleness staleness
	o         Options
	settings  *inForce
	fresh     *fresh.Metadata
	topics    *topics
	keeper    *follow.Keeper
	searcher  *index.Searcher
	saved     *savedsearch.Service
	api       http.Handler
	life      context.Context // of searches; it ends when the node begins to stop
	due       chan struct{}   // has a token when the replicas have changed

	mu   sync.Mutex // held while updating the keeper, so that a replica that is being closed is not added again
	kept map[hosting.Key]bool

	wanted map[hosting.Key]bool // owned by align, and reused because it runs often
	led    []ledPartition       // owned by align
	swept  bool                 // owned by align: unused indexes have been removed
}

// lookInterval is how often a leader checks whether its followers have taken over the indexing.
const lookInterval = time.Second

// alignPause is the pause after align, for each partition that it visited. Changes accumulate meanwhile, so that
// creating many topics does not visit all partitions for each one.
const alignPause = 50 * time.Microsecond

// ledPartition is a partition that this node leads and that has followers. Whether this node indexes it depends on their
// progress, which the metadata does not show.
type ledPartition struct {
	topic *index.Topic
	key   hosting.Key
}

// New opens the indexes. Searches end with life.
func New(life context.Context, o Options) (*Node, error) {
	n := &Node{
		o: o, settings: &inForce{settings: o.Settings, maxOpen: o.MaxOpen - o.MaxOpen/2}, topics: newTopics(o.Meta),
		life: life, due: make(chan struct{}, 1), kept: map[hosting.Key]bool{}, wanted: map[hosting.Key]bool{},
		fresh: fresh.New(life, o.Tasks, o.Meta.CatchUp),
	}
	n.staleness.stale = o.Stale
	waits := new(schedulerWaits)
	keeper, err := follow.New(follow.Options{
		Dir: o.Dir, Settings: func() follow.Settings { return n.settings.now().indexing },
		Now: o.Now, Logger: o.Logger, Registerer: o.Registerer, Waiting: waits.p99, Allowance: o.Indexing,
		Budget: o.Budget, MaxUnsealed: o.MaxOpen / 2, Schemas: o.Schemas, Tier: o.Tier,
		Compatible: func() bool { return o.Meta.Image().FeatureLevel() < raftmeta.IntegrityLevel },
	})
	if err != nil {
		return nil, err
	}
	n.keeper = keeper
	n.searcher = index.New(index.Options{
		Cluster: others{n}, Keeper: keeper, Allowance: o.Searching, Budget: o.Budget,
		Settings: func() index.Settings { return n.settings.now().searching },
		Now:      o.Now, Logger: o.Logger, Registerer: o.Registerer,
	})
	n.saved = savedsearch.New(savedsearch.Options{
		NodeID: o.NodeID, Meta: o.Meta, CatchUp: others{n}.CatchUp, Rights: o.Rights, Search: n.search, Call: others{n}.Call,
		Ready: o.Ready, Isolated: o.Isolated, Now: o.Now, Audit: o.Audit, Registerer: o.Registerer,
	})
	n.api = search.New(search.Options{
		Searcher: keySearcher{auditedSearcher{n.searcher, o.Rights, o.Audit}, n},
		Ready:    o.Ready, Who: n.who, Account: o.Account, Identity: n.identity, Budget: o.Budget,
		Await: n.searcher.Await, Brokers: n.brokers, Isolated: o.Isolated,
		Settings: func() search.Settings { return n.settings.now().api },
		Now:      o.Now, Logger: o.Logger, Registerer: o.Registerer,
	})
	return n, nil
}

// identity describes this node for the search API.
func (n *Node) identity(tenant string) search.Identity {
	return search.Identity{Node: n.o.NodeID, ClusterID: n.o.Meta.Image().ClusterIDOf(tenant).String(), Version: n.o.Version}
}

// brokers returns the ids of the nodes that are not fenced.
func (n *Node) brokers() (ids []int32) {
	for b := range n.o.Meta.Image().Brokers() {
		if b.State != raftmeta.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// who authenticates the sender of a search.
func (n *Node) who(r *http.Request) (index.Principal, error) {
	n.staleness.await(r.Context()) // Warnings reports a failure
	c, err := n.o.Who(r)
	if judged := c.Tenant != "" || n.o.Settings.Broker().Security == config.SecurityEnforcing; judged && c.Principal != rights.Local && n.o.Isolated() {
		err = search.ErrOutOfTouch
	}
	return index.Principal{Tenant: c.Tenant, Name: c.Principal, Address: c.Address, Scope: c.Scope}, err
}

// Run applies the updates that Look requests, and maintains the indexes, until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	defer n.topics.close()
	var work errgroup.Group
	work.Go(func() error { return n.keeper.Run(ctx) })
	work.Go(func() error { return n.searcher.Run(ctx) })
	work.Go(func() error { return n.saved.Run(ctx) })
	tick := time.NewTicker(lookInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
			if !n.swept || n.topics.changed() {
				n.align()
				break
			}
			for _, p := range n.led {
				n.keep(p.topic, p.key)
			}
		case <-n.due:
			n.align()
			_ = deadline.Sleep(ctx, min(time.Duration(len(n.wanted))*alignPause, lookInterval)) // the loop checks ctx
		}
	}
	return work.Wait()
}

// Look schedules an update of the indexes to match this node's replicas.
func (n *Node) Look() {
	select {
	case n.due <- struct{}{}:
	default: // an update is already pending
	}
}

// align tells the keeper what to index on this node. It is idempotent. Only run calls it.
func (n *Node) align() {
	wanted := n.wanted
	clear(wanted)
	n.led = nil
	for _, t := range n.topics.all() {
		for number := range int32(len(t.Partitions)) {
			key := hosting.Key{Topic: t.ID, Number: number}
			if !n.keep(t, key) {
				continue
			}
			wanted[key] = true
			if r := t.Partitions[number]; r.Leader == n.o.NodeID && !slices.Equal(r.ISR, []int32{r.Leader}) {
				n.led = append(n.led, ledPartition{t, key})
			}
		}
	}
	n.mu.Lock()
	var unwanted []hosting.Key
	for key := range n.kept {
		if !wanted[key] {
			unwanted = append(unwanted, key)
		}
	}
	n.mu.Unlock()
	for _, key := range unwanted {
		n.Drop(key)
	}
	// Sweep only now. Before the registration the metadata may be stale, and a replica that failed to open may still
	// open later and need its index.
	if !n.swept && n.o.Epoch() != 0 && n.o.Host.Complete() {
		n.swept = true
		if err := n.keeper.Sweep(); err != nil {
			n.o.Logger.Warn("failed to look for unused indexes", "err", err)
		}
	}
}

// keep starts indexing a partition if this node has a replica of it.
func (n *Node) keep(t *index.Topic, key hosting.Key) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.o.Host.Get(key)
	if h == nil {
		return false
	}
	n.kept[key] = true
	n.keeper.Keep(follow.Partition{
		ID: shardID(key), Tenant: t.Tenant, Topic: t.Name, Replica: h.Replica, Config: t.Config,
		Active: n.searcher.Indexes(t, key.Number), Copied: t.Copied,
	})
	return true
}

// Release ends all reads of a replica that is about to be closed. The caller has already removed it from the node's set.
// Its index stays for the replica that replaces it.
func (n *Node) Release(key hosting.Key) { n.release(key) }

// release reports whether there is an index.
func (n *Node) release(key hosting.Key) (indexed bool) {
	n.mu.Lock()
	indexed = n.kept[key]
	delete(n.kept, key)
	n.mu.Unlock()
	if indexed {
		n.keeper.Release(shardID(key))
	}
	return indexed
}

// Drop is like Release, for a replica that will not come back. It also deletes the index.
func (n *Node) Drop(key hosting.Key) {
	if n.release(key) {
		n.keeper.Drop(shardID(key))
	}
}

// IndexOf returns the progress of a partition's index on this node, or nil if there is none.
func (n *Node) IndexOf(key hosting.Key) *httpapi.Index {
	shard := n.keeper.Shard(shardID(key))
	if shard == nil {
		return nil
	}
	st := shard.Status()
	out := &httpapi.Index{
		From: st.From, IndexedTo: st.IndexedTo, LagMS: st.Lag.Milliseconds(), Active: st.Active, Records: st.Docs, Bytes: st.IndexBytes,
	}
	for _, gap := range st.Missing {
		out.Rebuilding += gap.End - gap.From
	}
	return out
}

func shardID(key hosting.Key) follow.ID { return follow.ID{Topic: key.Topic, Partition: key.Number} }

// ServeHTTP serves the search API.
func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, leave := n.enter(r.Context())
	defer leave()
	n.api.ServeHTTP(w, r.WithContext(ctx))
}

// search runs a search of the last window that no client waits for.
func (n *Node) search(ctx context.Context, r index.Request, window time.Duration) (*index.Answer, error) {
	ctx, leave := n.enter(ctx)
	defer leave()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if n.staleness.await(ctx) {
		return nil, errors.New(staleWarning)
	}
	answer, err := n.searcher.Search(ctx, r)
	if err != nil {
		return nil, err
	}
	n.explainGaps(r, answer)
	if len(answer.Warnings) == 0 && n.o.CheckWindow != nil {
		err = n.o.CheckWindow(ctx, r.Who.Tenant, topicsOf(answer.Shards), window)
	}
	return answer, err
}

// enter registers a search, which the node waits for before it closes its indexes and logs. The returned context is
// canceled when the node begins to stop.
func (n *Node) enter(ctx context.Context) (_ context.Context, leave func()) {
	ctx, cancel := context.WithCancel(ctx)
	if !n.o.Tasks.Enter() {
		cancel()
		return ctx, cancel
	}
	stop := context.AfterFunc(n.life, cancel)
	return ctx, func() {
		stop()
		cancel()
		n.o.Tasks.Leave()
	}
}

// Inspect adds what is wrong with the indexes and the saved searches on this node.
func (n *Node) Inspect(report finding.Report) {
	n.keeper.Inspect(report)
	n.saved.Inspect(report)
}
