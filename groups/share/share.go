// Package share serves the records of share groups (KIP-932) from the partitions that this node leads. Package groups
// has their membership.
//
// A share-partition is one group's progress in one partition. Its leader changes it in memory first, and then updates
// the copy in the metadata log. These rules hold through every failure:
//
//   - A record has at most one holder on a leader, and only that holder can acknowledge it.
//   - An acknowledgment succeeds only after the metadata log has it. Nothing is rolled back: a failed write is repeated
//     until it succeeds or is fenced.
//   - A record leaves the state only if it was accepted, written to the dead letter topic, or counted as discarded or
//     expired.
//   - Locks and due times are not stored. After a failover, held records are delivered again.
package share

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Options holds the dependencies of a Node.
type Options struct {
	NodeID      int32
	Meta        *raftmeta.Node
	Host        *manager.Host
	Tier        *tier.Node
	Settings    *liveconfig.Settings
	MayBeFenced func() bool
	Peers       fanout.Peers // for ServePeer

	// Produce appends a batch with acks=all, on any node.
	Produce func(ctx context.Context, t *raftmeta.Topic, partition int32, batch []byte) error
	// Open reserves the memory to decompress batches of a size, and calls open with its limits.
	Open func(ctx context.Context, tenant string, size int, open func(record.Limits) error) error

	// The pools for sessions, unfinished records, and dead letters that are being written. Nil sets no limit.
	Sessions, Records, Memory *budget.Pool

	Deadlines  *deadline.Queue
	Tasks      *tasks.Group
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Node holds the share-partitions and share sessions of one broker.
type Node struct {
	o         Options
	life      context.Context
	savers    chan struct{} // a semaphore, which keeps the Raft entries small
	writers   chan struct{} // a semaphore for the writers of dead letters
	searchers chan struct{} // a semaphore for searches by time, which may decompress or download
	metrics   *metrics
	losses    losses

	mu       sync.Mutex // guards the fields below; never held with the lock of a queue
	queues   map[raftmeta.GroupKey]map[raftmeta.TopicPartition]*queue
	sessions map[string]map[sessionKey]*Session // by tenant
}

const (
	maxSavers    = 64
	maxWriters   = 8
	maxSearchers = 2
	// commitWait is how long a request waits for the metadata log.
	commitWait = 5 * time.Second
	// sweepInterval is how soon records that retention has taken are counted, if no consumer fetches.
	sweepInterval = 5 * time.Second
	// The first and the longest pause before a retry.
	retryPause, maxPause = 100 * time.Millisecond, 5 * time.Second
)

// New returns a Node. It stops writing and waiting when life ends.
func New(life context.Context, o Options) *Node {
	n := &Node{
		o: o, life: life, savers: make(chan struct{}, maxSavers), writers: make(chan struct{}, maxWriters),
		searchers: make(chan struct{}, maxSearchers),
		queues:    map[raftmeta.GroupKey]map[raftmeta.TopicPartition]*queue{}, sessions: map[string]map[sessionKey]*Session{},
	}
	n.losses = losses{image: o.Meta.Image, of: map[raftmeta.GroupKey]loss{}}
	n.metrics = newMetrics(o.Registerer, n)
	return n
}

// Config returns the effective config of a group.
func (n *Node) Config(g raftmeta.GroupKey) config.ShareGroup {
	overrides := n.o.Meta.Image().ConfigOf(raftmeta.ConfigKey{Type: raftmeta.GroupResource, Name: g.ID, Tenant: g.Tenant})
	return n.o.Settings.Broker().ShareGroup.With(overrides)
}

// Run follows the metadata until ctx ends. It drops the share-partitions that this node has lost, and loads those that it
// has gained. No consumer may come for them, but their dead letters are due, and their lag is right only once they
// have been compared with the log.
func (n *Node) Run(ctx context.Context) error {
	subscription := n.o.Meta.Subscribe()
	defer subscription.Close()
	var retry, sweep <-chan time.Time
	var pause time.Duration
	for {
		changes := raftmeta.Changes{All: true}
		select {
		case <-ctx.Done():
			return nil
		case <-retry:
			retry = nil
		case <-sweep:
			sweep, changes = nil, raftmeta.Changes{}
			n.tick(n.groups()...)
		case <-subscription.Changed():
			changes, _, _ = subscription.Take()
		}
		complete := true
		if changes.All || len(changes.Topics) > 0 {
			n.dropStale(n.groups())
			complete = n.loadLed(n.o.Meta.Image().AllShares())
		}
		n.dropStale(changes.Groups)
		for _, g := range changes.Groups {
			complete = n.loadLed(n.o.Meta.Image().Shares(g.Tenant, g.ID)) && complete
		}
		for _, key := range changes.Configs {
			n.tick(raftmeta.GroupKey{Tenant: key.Tenant, ID: key.Name})
		}
		if sweep == nil && len(n.groups()) > 0 {
			sweep = time.After(sweepInterval)
		}
		switch {
		case retry != nil:
		case complete:
			pause = 0
		default:
			pause = min(max(2*pause, time.Millisecond), maxPause)
			retry = time.After(pause)
		}
	}
}

func (n *Node) groups() (keys []raftmeta.GroupKey) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key := range n.queues {
		keys = append(keys, key)
	}
	return keys
}

func (n *Node) queuesOf(g raftmeta.GroupKey) (list []*queue) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, q := range n.queues[g] {
		list = append(list, q)
	}
	return list
}

func (n *Node) tick(groups ...raftmeta.GroupKey) {
	for _, g := range groups {
		for _, q := range n.queuesOf(g) {
			q.tick()
		}
	}
}

func (n *Node) dropStale(groups []raftmeta.GroupKey) {
	for _, g := range groups {
		for _, q := range n.queuesOf(g) {
			if !q.isCurrent(n.o.Meta.Image()) {
				n.drop(q)
			}
		}
	}
}

// drop discards the memory of a share-partition.
func (n *Node) drop(q *queue) {
	q.close()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.queues[q.group][q.id] == q {
		delete(n.queues[q.group], q.id)
	}
	if len(n.queues[q.group]) == 0 {
		delete(n.queues, q.group)
	}
}

// loadLed loads those of the shares that this node leads. It reports false if a replica is not ready for that role yet.
func (n *Node) loadLed(shares iter.Seq[*raftmeta.Share]) (complete bool) {
	img := n.o.Meta.Image()
	complete = true
	for s := range shares {
		if leaderOf(img, s.TopicPartition).Leader != n.o.NodeID {
			continue
		}
		h := n.o.Host.Get(manager.Key{Topic: s.TopicID, Number: s.Partition})
		if h == nil {
			complete = false
		} else if _, err := n.queue(raftmeta.GroupKey{Tenant: s.Tenant, ID: s.Group}, h); err != nil {
			complete = false
		}
	}
	return complete
}

// leaderOf returns a partition, which has no leader if it does not exist.
func leaderOf(img *raftmeta.Image, p raftmeta.TopicPartition) *raftmeta.Partition {
	if t, ok := img.TopicByID(p.TopicID); ok && t.Has(p.Partition) {
		return &t.Partitions[p.Partition]
	}
	return &raftmeta.Partition{Leader: raftmeta.NoLeader, LeaderEpoch: -1}
}

// errNoState means that the group has not opened the partition's topic.
var errNoState = errors.New("the share group has no state in this partition")

// queue returns a group's share-partition on a replica that leads, and loads it if necessary.
func (n *Node) queue(g raftmeta.GroupKey, h *manager.Partition) (*queue, error) {
	id := raftmeta.TopicPartition{TopicID: h.Key.Topic, Partition: h.Key.Number}
	n.mu.Lock()
	q := n.queues[g][id]
	n.mu.Unlock()
	if n.life.Err() != nil {
		return nil, partition.ErrNotLeader
	}
	if q != nil {
		if q.host == h && q.isCurrent(n.o.Meta.Image()) {
			return q, nil
		}
		n.drop(q)
	}
	offsets, err := h.Replica.LeaderOffsets(partition.AnyEpoch)
	if err != nil {
		return nil, err
	}
	// An image that has the election also has every write of the earlier leaders.
	img := n.o.Meta.Image()
	stored := img.Share(g.Tenant, g.ID, id)
	switch {
	case leaderOf(img, id).LeaderEpoch != offsets.LeaderEpoch:
		return nil, partition.ErrNotLeader
	case stored == nil:
		return nil, errNoState
	}
	topic, _ := img.TopicByID(id.TopicID)
	q = &queue{node: n, group: g, id: id, topic: topic.Name, host: h, leaderEpoch: offsets.LeaderEpoch, stateEpoch: stored.Epoch}
	q.closed, q.markClosed = context.WithCancel(n.life)
	q.load(stored, offsets)
	if !n.add(q) {
		q.markClosed()
		return n.queue(g, h)
	}
	q.begin()
	return q, nil
}

// add reports false if another request has loaded the share-partition first.
func (n *Node) add(q *queue) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.queues[q.group][q.id] != nil {
		return false
	}
	if n.queues[q.group] == nil {
		n.queues[q.group] = map[raftmeta.TopicPartition]*queue{}
	}
	n.queues[q.group][q.id] = q
	return true
}

// open is queue for a fetch, which creates the state if the group has members. It returns nil if there is no state yet.
func (n *Node) open(ctx context.Context, g raftmeta.GroupKey, h *manager.Partition) (*queue, error) {
	q, err := n.queue(g, h)
	if !errors.Is(err, errNoState) {
		return q, err
	}
	if stored, _ := n.o.Meta.Image().Group(g.Tenant, g.ID); !stored.IsShare() || !stored.HasMembers() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	at := raftmeta.SharePosition{TopicPartition: raftmeta.TopicPartition{TopicID: h.Key.Topic, Partition: h.Key.Number}}
	_, err = n.o.Meta.Propose(ctx, &raftmeta.ResetShares{Tenant: g.Tenant, Group: g.ID, Positions: []raftmeta.SharePosition{at}})
	if errors.Is(err, raftmeta.ErrLimitExceeded) || errors.Is(err, raftmeta.ErrDiskFull) {
		return nil, err
	}
	// Clients treat most error codes of a partition as fatal. After any other failure, the next fetch tries again.
	q, err = n.queue(g, h)
	if errors.Is(err, errNoState) {
		return nil, nil
	}
	return q, err
}
