// Package search runs the search engine on this node: it indexes this node's replicas of searchable topics and
// serves searches over the cluster. It follows the metadata independently of the reconciler in package manager, which
// never waits for an index, only for a read of a replica that it is closing.
package search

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

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/shard"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/internal/base/fresh"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/apitypes"
	"github.com/chronik-stream/chronik/internal/service/notify"
	"github.com/chronik-stream/chronik/internal/service/savedsearch"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
)

// Options are the dependencies of a Node.
type Options struct {
	NodeID  int32
	Dir     string       // of the indexes
	MaxOpen int          // most chunks that the process has file descriptors for
	Budget  *budget.Node // nil is no limit
	Epoch   func() int64 // the broker epoch of this run, 0 before it is registered

	Meta     *raftmeta.Node
	Settings *liveconfig.Settings
	Host     *manager.Host
	Schemas  func(tenant string) serde.Registry // nil decodes nothing
	Tier     *tier.Node
	Isolated func() bool                                                            // this node has had no contact with the cluster for a while
	Stale    func() bool                                                            // the cluster may have fenced this node without its knowing
	Ready    func() error                                                           // nil while clients are served
	Call     func(ctx context.Context, address string, body []byte) ([]byte, error) // calls Serve on another node
	Tasks    *tasks.Group                                                           // of the searches
	Who      func(*http.Request) (authz.Caller, error)                              // an error means wrong credentials
	Rights   *authz.Judge
	Notify   *notify.Service
	Audit    *audit.Log // nil if there is none

	// Warnings says which of a tenant's topics may lack records that they are meant to have. CheckWindow fails if that
	// may concern the last period of that length. Both may be nil.
	Warnings    func(ctx context.Context, tenant string, topics []string) []string
	CheckWindow func(ctx context.Context, tenant string, topics []string, window time.Duration) error

	Searching, Indexing indexer.Quota // of tenants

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
	keeper    *indexer.Keeper
	shards    *shard.Server
	server    *message.Server // passes the requests of other nodes to shards
	searcher  *index.Searcher
	saved     *savedsearch.Service
	life      context.Context // of searches; it ends when the node begins to stop
	due       chan struct{}   // has a token when the replicas have changed

	mu   sync.Mutex // held while updating the keeper, so that a replica that is being closed is not added again
	kept map[manager.Key]bool

	wanted map[manager.Key]bool // owned by align, and reused because it runs often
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
	key   manager.Key
}

// New opens the indexes. Searches end with life.
func New(life context.Context, o Options) (*Node, error) {
	n := &Node{
		o: o, settings: &inForce{settings: o.Settings, maxOpen: o.MaxOpen - o.MaxOpen/2}, topics: newTopics(o.Meta, o.Settings),
		life: life, due: make(chan struct{}, 1), kept: map[manager.Key]bool{}, wanted: map[manager.Key]bool{},
		fresh: fresh.New(life, o.Tasks, o.Meta.CatchUp),
	}
	n.staleness.stale = o.Stale
	waits := new(schedulerWaits)
	keeper, err := indexer.New(indexer.Options{
		Dir: o.Dir, Settings: func() indexer.Settings { return n.settings.now().indexing },
		Now: o.Now, Logger: o.Logger, Registerer: o.Registerer, Waiting: waits.p99, Quota: o.Indexing,
		Budget: o.Budget, MaxUnsealed: o.MaxOpen / 2, Schemas: o.Schemas, Tier: o.Tier,
		Upgraded: func() bool { return o.Meta.Image().FeatureLevel() >= raftmeta.ResilienceLevel }, // it brought the current layout
	})
	if err != nil {
		return nil, err
	}
	n.keeper = keeper
	n.shards = shard.New(shard.Options{
		Keeper: keeper, Quota: o.Searching, Budget: o.Budget, Settings: func() shard.Settings { return n.settings.now().shards },
		OnQueueFull: func() { n.searcher.CountRejection("search.max.queue") },
		Stale:       o.Stale, Now: o.Now, Logger: o.Logger, Registerer: o.Registerer,
	})
	n.server = &message.Server{Handle: n.shards.Handle, MaxBytes: message.MaxBytes}
	if o.Budget != nil {
		n.server.Memory = o.Budget.Memory
	}
	n.searcher = index.New(index.Options{
		Cluster: others{n}, Local: n.shards, Quota: o.Searching, Budget: o.Budget,
		Settings: func() index.Settings { return n.settings.now().searching }, Now: o.Now, Registerer: o.Registerer,
	})
	n.saved = savedsearch.New(savedsearch.Options{
		NodeID: o.NodeID, Meta: o.Meta, CatchUp: others{n}.CatchUp, Rights: o.Rights, Search: n.search, Call: others{n}.Call,
		Ready: o.Ready, Isolated: o.Isolated, Stale: o.Stale, Notify: o.Notify, Now: o.Now, Audit: o.Audit, Registerer: o.Registerer,
	})
	return n, nil
}

// Searcher searches as a caller, and notes that in the audit log. Its methods need a context from Enter.
func (n *Node) Searcher() Searcher {
	return Searcher{auditedSearcher{n.searcher, n.o.Rights, n.o.Audit}, n}
}

// Brokers returns the ids of the nodes that are not fenced.
func (n *Node) Brokers() (ids []int32) {
	for b := range n.o.Meta.Image().Brokers() {
		if b.State != raftmeta.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Who authenticates the sender of a search.
func (n *Node) Who(r *http.Request) (index.Principal, error) {
	n.staleness.await(r.Context()) // Warnings reports a failure
	c, err := n.o.Who(r)
	if judged := c.Tenant != "" || n.o.Settings.Broker().Security == config.SecurityEnforcing; judged && c.Principal != authz.Local && n.o.Isolated() {
		err = index.ErrOutOfTouch
	}
	return index.Principal{Tenant: c.Tenant, Name: c.Principal, Address: c.Address, Scope: c.Scope}, err
}

// Run applies the updates that Look requests, and maintains the indexes, until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	defer n.topics.close()
	var work errgroup.Group
	work.Go(func() error { return n.keeper.Run(ctx) })
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { n.keeper.Copy(ctx, n.searcher.CopySources) })
	background.Go(func() { n.shards.Run(ctx) })
	background.Go(func() { n.searcher.Run(ctx) })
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
			key := manager.Key{Topic: t.ID, Number: number}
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
	var unwanted []manager.Key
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
func (n *Node) keep(t *index.Topic, key manager.Key) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.o.Host.Get(key)
	if h == nil {
		return false
	}
	n.kept[key] = true
	n.keeper.Keep(indexer.Partition{
		ID: shardID(key), Tenant: t.Tenant, Topic: t.Name, Replica: h.Replica, Config: t.Config,
		Active: n.searcher.Indexes(t, key.Number), Copied: t.Copied,
	})
	return true
}

// Release ends all reads of a replica that is about to be closed. The caller has already removed it from the node's set.
// Its index stays for the replica that replaces it.
func (n *Node) Release(key manager.Key) { n.release(key) }

// release reports whether there is an index.
func (n *Node) release(key manager.Key) (indexed bool) {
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
func (n *Node) Drop(key manager.Key) {
	if n.release(key) {
		n.keeper.Drop(shardID(key))
	}
}

// IndexOf returns the progress of a partition's index on this node, or nil if there is none.
func (n *Node) IndexOf(key manager.Key) *apitypes.Index {
	st, known := n.shards.Status(shardID(key))
	if !known {
		return nil
	}
	out := &apitypes.Index{
		From: st.From, IndexedTo: st.IndexedTo, LagMS: st.Lag.Milliseconds(), Active: st.Active, Records: st.Docs, Bytes: st.IndexBytes,
	}
	for _, gap := range st.Missing {
		out.Rebuilding += gap.End - gap.From
	}
	return out
}

func shardID(key manager.Key) indexer.ID { return indexer.ID{Topic: key.Topic, Partition: key.Number} }

// search runs a search of the last window that no client waits for.
func (n *Node) search(ctx context.Context, r index.Request, window time.Duration) (*index.Answer, error) {
	ctx, leave := n.Enter(ctx)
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
	n.explainGaps(ctx, r, answer)
	if len(answer.Warnings) == 0 && n.o.CheckWindow != nil {
		err = n.o.CheckWindow(ctx, r.Who.Tenant, topicsOf(answer.Shards), window)
	}
	return answer, err
}

// Enter registers a search, which the node waits for before it closes its indexes and logs. The returned context is
// canceled when the node begins to stop.
func (n *Node) Enter(ctx context.Context) (_ context.Context, leave func()) {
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
