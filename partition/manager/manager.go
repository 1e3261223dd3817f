// Package manager reconciles this node's replicas with the metadata. It opens and removes their logs, makes them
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
// Run starts one each for the reconciler, ISR changes, corruption reports, a full disk and the contact with the
// controller, and one per fetch stream. All end with its context.
//
// # Locks
//
// reconciler.mu is held for a whole reconciliation, including disk I/O. Below it come fetchers.mu, replicaSet.mu,
// Losses.mu and isrKeeper.mu, which are never nested.
package manager

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options holds the dependencies of a Host.
type Options struct {
	NodeID     int32
	Epoch      func() int64   // the current broker epoch, or 0 before registration
	Meta       *raftmeta.Node // the metadata to follow, and to propose changes to
	Settings   *liveconfig.Settings
	LogDir     string // the path of Logs
	Logs       *log.Dir
	Losses     *Losses
	Link       func(address string) *cluster.Link // to the peer port of another broker
	OutOfTouch func() bool                        // whether other brokers may have taken over this node's partitions; see cluster.Node
	// BrokenLinks is cluster.Node.BrokenLinks. It may be nil.
	BrokenLinks func() []int32
	// SharesStore reports whether a broker has proved that it sees this node's object store. nil assumes that all do.
	SharesStore func(*raftmeta.Broker) bool
	Deadlines   *deadline.Queue
	Tasks       *tasks.Group

	// Call is cluster.Node.Call. Without it, a corrupt replica is always rebuilt in full.
	Call func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Indexes is notified about the node's replicas, so that it can maintain their search indexes.
type Indexes interface {
	// Look is called after replicas have changed. It does not block.
	Look()
	// Release stops reading a replica that is about to be closed, and keeps its index for the replacement.
	Release(Key)
	// Drop is like Release, but also deletes the index.
	Drop(Key)
}

// proposalWait is the timeout of a metadata proposal.
const proposalWait = 30 * time.Second

// self holds what all parts of a Host need to know about this broker.
type self struct {
	id       int32
	epoch    func() int64
	meta     *raftmeta.Node
	settings *liveconfig.Settings
	logDir   string
	now      func() time.Time
	logger   *slog.Logger
}

// Host manages this node's replicas, and keeps them consistent with the metadata.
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

// New returns a Host. It opens no replicas before Begin, and stops replicating when life ends.
func New(life context.Context, o Options) *Host {
	self := self{id: o.NodeID, epoch: o.Epoch, meta: o.Meta, settings: o.Settings, logDir: o.LogDir, now: o.Now, logger: o.Logger}
	replicas := newReplicaSet()
	h := &Host{
		self: self, replicas: replicas, losses: o.Losses, logs: o.Logs, outOfTouch: o.OutOfTouch,
		fetchers: newFetchers(life, self, replicas, o.Link), isr: newISRKeeper(self, replicas),
	}
	h.isr.sharesStore, h.isr.brokenLinks = o.SharesStore, o.BrokenLinks
	h.fetchers.logs = o.Logs
	h.reconciler = &reconciler{
		self: self, logs: o.Logs, replicas: replicas, losses: o.Losses, fetchers: h.fetchers, isr: h.isr,
		call: o.Call, deadlines: o.Deadlines, tasks: o.Tasks, sub: o.Meta.Subscribe(), current: make(chan struct{}),
	}
	h.contact.Store(newContact())
	h.register(o.Registerer)
	return h
}

// Run does the Host's background work until ctx ends, and returns when all of it has stopped.
func (h *Host) Run(ctx context.Context) error {
	var work errgroup.Group
	work.Go(func() error { return h.isr.run(ctx) })
	work.Go(func() error { return h.reconciler.run(ctx) })
	work.Go(func() error { return h.reconciler.watchDamage(ctx) })
	work.Go(func() error { return h.reconciler.watchSpace(ctx) })
	work.Go(func() error { return h.watchTouch(ctx) })
	err := work.Wait()
	h.fetchers.wait()
	return err
}

// Begin opens the replicas. Call it once this node has applied all metadata that was committed before it started; see
// reconciler.begin.
func (h *Host) Begin(indexes Indexes) { h.reconciler.begin(indexes) }

// Registered gives the replicas their roles. Call it once the broker is registered.
func (h *Host) Registered() { h.reconciler.everythingNow() }

// CatchUp makes the node match everything that was committed before the call. A handler that has proposed a change
// calls it before it responds, so that the change is in effect here.
func (h *Host) CatchUp() { h.reconciler.catchUp() }

// Find returns the replica of a partition, or the error that kept it from opening. Both are nil if the node does not
// host it.
func (h *Host) Find(key Key) (*Partition, error) { return h.replicas.find(key) }

// Get is like Find, but returns only the replica, or nil.
func (h *Host) Get(key Key) *Partition { return h.replicas.get(key.Topic, key.Number) }

// All returns the current replicas, in no particular order.
func (h *Host) All() []*Partition { return h.replicas.all() }

// Complete reports whether every replica that this node should hold could be opened.
func (h *Host) Complete() bool { return len(h.replicas.unserved()) == 0 }

// Damaged lists the replicas that are corrupt or cannot be opened.
func (h *Host) Damaged() []Key { return h.replicas.damaged() }

// Lost lists the partitions of this node whose records no replica has any more.
func (h *Host) Lost() []Loss { return h.losses.served() }

// Suspects returns the replicas that may have lost acknowledged records, for the broker's registration. all means that
// the whole log directory is suspect. These replicas stop being eligible leaders (replication.md 14.4). It also saves
// the known losses to disk.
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

// mayLack reports whether a replica may have lost records that were acknowledged before the last stop. That is so after
// a detected loss, a suspect recovery, or a machine crash in a flush mode that acknowledges unsynced records
// (replication.md 14.3).
func (h *Host) mayLack(p *Partition) bool {
	mode, _, _ := flushing(p.Config())
	return p.lack != nil || p.Replica.Log().Suspect() || h.logs.PreviousStop().Suspect && mode != log.Sync
}

// Close fails all requests that wait for an acknowledgment or for records.
func (h *Host) Close() {
	for _, p := range h.replicas.all() {
		p.Replica.Close()
	}
}
