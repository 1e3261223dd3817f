package raftmeta

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

const (
	// defaultLogBytes is the size of new entries that triggers a snapshot, and also the most that stays in the log
	// afterward. A starting node holds the entries after its snapshot in memory.
	defaultLogBytes = 16 << 20
	// snapshotRest is the pause after a snapshot, as a multiple of the time that it took. It keeps large metadata from
	// being written without a break.
	snapshotRest = 2
	// snapshotRetry is the minimum pause after a failed snapshot.
	snapshotRetry = 5 * time.Second
)

// compactor bounds the Raft log by bytes. The library counts entries only, and 26,000 entries of 1 MiB fill a disk. A
// nil compactor does nothing. Except for due, its fields belong to the goroutine that applies the log.
type compactor struct {
	limit       int64 // the configured size; the effective limit is lower on a nearly full disk
	disk        *diskSpace
	trailing    uint64
	due         chan struct{}                             // holds a token when a snapshot is due
	reconfigure func(change func(*raft.ReloadableConfig)) // see inbox.reconfigure

	newBytes    int64 // applied since the last snapshot began
	recent      []int // sizes of the entries that may stay after a snapshot, oldest first
	recentBytes int64 // their sum, at most limit
}

func newCompactor(limit int64, trailing uint64, disk *diskSpace) *compactor {
	c := &compactor{limit: limit, disk: disk, trailing: trailing, due: make(chan struct{}, 1)}
	if disk != nil {
		disk.requestSnapshot = c.request
	}
	return c
}

// applied counts entries that the state machine has applied.
func (c *compactor) applied(logs []*raft.Log) {
	if c == nil {
		return
	}
	dueAt, kept, added := c.limit, c.limit, int64(0)
	for _, log := range logs {
		size := len(log.Data) + raftstore.EntryOverhead
		c.recent = append(c.recent, size)
		c.recentBytes += int64(size)
		added += int64(size)
	}
	c.newBytes += added
	if c.disk != nil {
		c.disk.update(func() { c.disk.applied += added })
		// The retained entries must cover those in flight, or the slowest follower would need every snapshot.
		backlog := c.disk.backlogLimit()
		dueAt, kept = min(dueAt, backlog/2), min(kept, 2*backlog)
	}
	for c.recentBytes > kept || uint64(len(c.recent)) > c.trailing {
		c.recentBytes -= int64(c.recent[0])
		c.recent = c.recent[1:]
	}
	if c.newBytes >= dueAt {
		c.request()
	}
}

// request makes a snapshot due. Any goroutine may call it.
func (c *compactor) request() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

// snapshotBegins sets how many entries the library keeps after the snapshot. It keeps none from before this process
// started, because their size is unknown.
func (c *compactor) snapshotBegins() {
	if c == nil {
		return
	}
	c.newBytes = 0
	select {
	case <-c.due:
	default:
	}
	c.reconfigure(func(config *raft.ReloadableConfig) { config.TrailingLogs = uint64(len(c.recent)) })
}

// snapshotWhenDue writes the snapshots that the compactor asks for, until the node closes.
func (n *Node) snapshotWhenDue(c *compactor) {
	for {
		select {
		case <-c.due:
		case <-n.life.Done():
			return
		}
		start := time.Now()
		err := n.Snapshot(n.life)
		rest := snapshotRest * time.Since(start)
		if err != nil && n.life.Err() == nil {
			n.log.Warn("failed to compact the metadata log; will retry", "err", err)
			rest = max(rest, snapshotRetry)
		}
		select {
		case <-time.After(rest):
		case <-n.life.Done():
			return
		}
	}
}
