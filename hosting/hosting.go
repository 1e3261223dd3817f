// Package hosting reconciles this node's replicas with the metadata. It opens and removes their logs, makes them
// leaders or followers, replicates from other brokers, proposes ISR changes, and rebuilds corrupt replicas.
//
// # Invariants
//
//   - Only the reconciler changes the set of replicas and their roles.
//   - It acts on the difference between the newest metadata and the node, never on events, so it is idempotent.
//   - It removes a replica only if the metadata assigns it elsewhere or marks its topic as deleted, never because the
//     metadata does not mention it (replication.md 13.4).
//
// # Goroutines
//
// Run starts one each for the reconciler, ISR changes, corruption reports and the contact with the
// controller, and one per fetch stream. All end with its context.
//
// # Locks
//
// reconciler.mu is held for a whole reconciliation, including disk I/O. Below it come fetchers.mu, replicaSet.mu,
// Losses.mu and isrKeeper.mu, which are never nested.
package hosting

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/tasks"
	"github.com/chronik-stream/chronik/internal/uuid"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/settings"
)

// Options are what a Host needs of its node.
type Options struct {
	NodeID     int32
	Epoch      func() int64   // the broker epoch of this run, 0 before it is registered
	Meta       *raftmeta.Node // what to hold, and where changes are proposed
	Settings   *settings.Settings
	LogDir     string // where Logs are
	Logs       *log.Dir
	Losses     *Losses
	Link       func(address string) *cluster.Link // to the peer port of another broker
	OutOfTouch func() bool                        // whether others may lead by now what this node leads; see cluster.Node
	Deadlines  *deadline.Queue
	Tasks      *tasks.Group
	Turns      *budget.Turns // Deprecated: it has no effect.

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Indexes follow the replicas of a node.
type Indexes interface {
	// Look is called after replicas have changed. It does not block.
	Look()
	// Release ends all reads of a replica that is to be closed, and keeps its index for the one that takes its place.
	Release(Key)
	// Drop is Release for a replica that is not to come back: its index goes, too.
	Drop(Key)
}

// proposalWait bounds the wait for an answer of the metadata log.
const proposalWait = 30 * time.Second

// self is this broker as all parts of a Host know it.
type self struct {
	id       int32
	epoch    func() int64
	meta     *raftmeta.Node
	settings *settings.Settings
	logDir   string
	now      func() time.Time
	logger   *slog.Logger
}

// Host is the replicas of this node, and what keeps them as the metadata want them.
type Host struct {
	self
	replicas   *replicaSet
	losses     *Losses
	logs       *log.Dir
	fetchers   *fetchers
	isr        *isrKeeper
	reconciler *reconciler
	outOfTouch func() bool
	contact    atomic.Pointer[contact]
}

// New makes a Host that holds nothing before Begin, and copies nothing any more after life.
func New(life context.Context, o Options) *Host {
	self := self{id: o.NodeID, epoch: o.Epoch, meta: o.Meta, settings: o.Settings, logDir: o.LogDir, now: o.Now, logger: o.Logger}
	replicas := newReplicaSet()
	h := &Host{
		self: self, replicas: replicas, losses: o.Losses, logs: o.Logs, outOfTouch: o.OutOfTouch,
		fetchers: newFetchers(life, self, replicas, o.Link), isr: newISRKeeper(self, replicas),
	}
	h.reconciler = &reconciler{
		self: self, logs: o.Logs, replicas: replicas, losses: o.Losses, fetchers: h.fetchers, isr: h.isr,
		deadlines: o.Deadlines, tasks: o.Tasks, sub: o.Meta.Subscribe(), current: make(chan struct{}),
	}
	h.contact.Store(newContact())
	h.register(o.Registerer)
	return h
}

// Run does what a Host does by itself until ctx ends, which is its life, and returns when nothing of it goes on.
func (h *Host) Run(ctx context.Context) error {
	var work errgroup.Group
	work.Go(func() error { return h.isr.run(ctx) })
	work.Go(func() error { return h.reconciler.run(ctx) })
	work.Go(func() error { return h.reconciler.watchDamage(ctx) })
	work.Go(func() error { return h.watchTouch(ctx) })
	err := work.Wait()
	h.fetchers.wait()
	return err
}

// Begin opens the replicas. It comes once this node has applied all that was committed before its start; see reconciler.begin.
func (h *Host) Begin(indexes Indexes) { h.reconciler.begin(indexes) }

// Registered gives the replicas their roles, which they may have once this run of the broker is registered.
func (h *Host) Registered() { h.reconciler.everythingNow() }

// CatchUp makes the node match everything that was committed before the call. A handler that has proposed a change
// calls it before it responds, so that the change is in effect here.
func (h *Host) CatchUp() { h.reconciler.catchUp() }

// AwaitReplicas returns at once.
//
// Deprecated: CatchUp creates the replicas.
func (h *Host) AwaitReplicas(context.Context, uuid.ID) {}

// Find returns the replica of a partition, or why there is none; both are nil if it was never tried.
func (h *Host) Find(key Key) (*Partition, error) { return h.replicas.find(key) }

// Get is Find for those who can do without: nil is no replica.
func (h *Host) Get(key Key) *Partition { return h.replicas.get(key.Topic, key.Number) }

// All returns the replicas of this moment, in no order.
func (h *Host) All() []*Partition { return h.replicas.all() }

// Complete tells whether every replica that this node should hold could be opened.
func (h *Host) Complete() bool { return len(h.replicas.unserved()) == 0 }

// Lost lists the partitions of this node whose records no replica has any more.
func (h *Host) Lost() []Loss { return h.losses.served() }

// Suspects says what a run has to be registered with: whether the directory of the logs is in doubt, and which replicas may lack
// records that were acknowledged before the last stop. They leave the eligible leaders (replication.md 14.4). What is known of
// their losses is on disk afterwards.
func (h *Host) Suspects() (all bool, list []raftmeta.TopicPartition, err error) {
	for _, p := range h.replicas.all() {
		if h.mayLack(p) {
			list = append(list, raftmeta.TopicPartition{TopicID: p.Key.Topic, Partition: p.Key.Number})
		}
	}
	for _, key := range h.replicas.unserved() {
		list = append(list, raftmeta.TopicPartition{TopicID: key.Topic, Partition: key.Number})
	}
	if n := len(list); n > 0 {
		h.logger.Warn("replicas may lack acknowledged records after the last shutdown, and must catch up before they can lead", "replicas", n)
	}
	return h.reconciler.suspectReason != "", list, h.losses.save()
}

// mayLack tells whether a replica may lack records that were acknowledged before the last stop: it has lost some, its log says
// so, or the machine went down and the flush mode left acknowledged records to it (replication.md 14.3).
func (h *Host) mayLack(p *Partition) bool {
	mode, _, _ := flushing(p.Config())
	return p.lack != nil || p.Replica.Log().Suspect() || h.logs.PreviousStop().Suspect && mode != log.Sync
}

// Close ends the waiting of all who wait for an acknowledgement or for records.
func (h *Host) Close() {
	for _, p := range h.replicas.all() {
		p.Replica.Close()
	}
}
