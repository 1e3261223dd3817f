package raftmeta

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

// Options configures a Node. A zero field means its default.
type Options struct {
	// Dir is the Raft store's own directory: raft.db and snapshots/. It is created. Required. The Raft
	// library names files itself, so this is the operating system's file system and not internal/base/vfs.
	Dir string
	// ServerID is this server's Raft identity. It combines the node ID and the storage ID, so that a wiped voter
	// returns as a different server and can never vote twice (replication.md 4.7). Required.
	ServerID string
	// Stream carries Raft's RPCs. It is asked to dial HOST:PORT/SERVER-ID and must connect only to that server, since
	// another one may have the address by now. If it is nil, the server is unreachable and forms a single-node cluster.
	Stream raft.StreamLayer
	// Forward sends this server's proposals to the leader. Without it, proposals fail with ErrNotLeader on every server
	// except the leader.
	Forward Forward
	// Bootstrap lists the first voters. It is used only if Dir holds no Raft state yet. Empty waits to
	// be added by others. For a cluster of one it is this server alone.
	Bootstrap []Server
	// Timeouts are the election timeouts. The default is 400 ms with a lease of 300 ms, or 20 ms without Stream. See
	// also AloneTimeouts.
	Timeouts Timeouts
	// SnapshotThreshold is how many entries make a snapshot due. Smaller ones make restarts faster and
	// write more. Large entries make one due sooner. Default 16384.
	SnapshotThreshold uint64
	// SnapshotInterval is how often the threshold is checked, with jitter of up to the same again. The default is only 5
	// s, so that even a node that keeps restarting compacts its log.
	SnapshotInterval time.Duration
	// TrailingLogs is how many entries stay in the log behind a snapshot, for followers that lag a
	// little. Fewer stay if they are large. Default 10240.
	TrailingLogs uint64
	// Fatal is called when this node's state cannot be trusted any further: a write or sync of the Raft
	// store failed, or the log holds a command of a newer release. It must not return. Default: log and
	// exit with status 1.
	Fatal func(error)
	// Budget is that of the node, from whose memory the limits of the metadata follow. Nil sets no limits, also of disk space.
	Budget *budget.Node
	// Logger gets what an operator should know. Nil discards.
	Logger *slog.Logger
	// Registerer gets the metrics. Nil keeps them unregistered.
	Registerer prometheus.Registerer

	transport transport                             // for tests: connects nodes within one process, instead of Stream
	wrapStore func(raftstore.Store) raftstore.Store // for tests: injects store failures
	logBytes  int64                                 // for tests; default defaultLogBytes
	inFlight  int                                   // for benchmarks; default maxInFlight

	diskUsage func() (vfs.Usage, error) // for tests; default is the usage of Dir

	announceAfter time.Duration // for tests; default 10 ms
}

// Server is a member of the Raft group.
type Server struct {
	ID      string
	Address string // of its peer listener; empty for a cluster of one
}

// Timeouts are Raft's. All or none are set.
type Timeouts struct {
	Heartbeat time.Duration // silence after which a follower suspects the leader
	Election  time.Duration // at least Heartbeat
	Lease     time.Duration // without a majority for this long, a leader steps down; at most Heartbeat
}

// AloneTimeouts are for a server that is the only voter, and so has no competing candidates.
var AloneTimeouts = Timeouts{Heartbeat: 20 * time.Millisecond, Election: 20 * time.Millisecond, Lease: 20 * time.Millisecond}
var clusterTimeouts = Timeouts{Heartbeat: 400 * time.Millisecond, Election: 400 * time.Millisecond, Lease: 300 * time.Millisecond}

// Validate reports all mistakes at once.
func (o *Options) Validate() error {
	var errs []error
	if o.Dir == "" {
		errs = append(errs, errors.New("option Dir is required"))
	}
	if o.ServerID == "" {
		errs = append(errs, errors.New("option ServerID is required"))
	}
	alone := o.Stream == nil && o.transport == nil
	if alone && o.Forward != nil {
		errs = append(errs, errors.New("option Forward needs the option Stream"))
	}
	if alone && len(o.Bootstrap) > 1 {
		errs = append(errs, errors.New("several servers need the option Stream"))
	}
	if alone && len(o.Bootstrap) == 1 && o.Bootstrap[0].ID != o.ServerID {
		errs = append(errs, fmt.Errorf("a cluster of one must be this server, not %q", o.Bootstrap[0].ID))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("metadata node options: %w", err)
	}
	return nil
}

// withDefaults fills in what is zero.
func (o Options) withDefaults() Options {
	if o.Timeouts == (Timeouts{}) {
		o.Timeouts = clusterTimeouts
		if o.Stream == nil && o.transport == nil {
			o.Timeouts = AloneTimeouts
		}
	}
	if o.SnapshotThreshold == 0 {
		o.SnapshotThreshold = 16384
	}
	if o.SnapshotInterval == 0 {
		o.SnapshotInterval = 5 * time.Second
	}
	if o.TrailingLogs == 0 {
		o.TrailingLogs = 10240
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Fatal == nil {
		logger := o.Logger
		o.Fatal = func(err error) {
			logger.Error("metadata cannot be trusted any further, stopping", "err", err)
			os.Exit(1)
		}
	}
	if o.logBytes == 0 {
		o.logBytes = defaultLogBytes
	}
	if dir := o.Dir; o.diskUsage == nil {
		o.diskUsage = func() (vfs.Usage, error) { return vfs.OS{}.Usage(dir) }
	}
	if o.inFlight == 0 {
		o.inFlight = maxInFlight
	}
	if o.announceAfter == 0 {
		o.announceAfter = 10 * time.Millisecond
	}
	return o
}

// raftConfig is the library's configuration. Pre-vote and the leader lease stay on (replication.md 4.10).
func (o *Options) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(o.ServerID)
	c.HeartbeatTimeout = o.Timeouts.Heartbeat
	c.ElectionTimeout = o.Timeouts.Election
	c.LeaderLeaseTimeout = o.Timeouts.Lease
	// The library sends an empty request this often, even while idle. That only retries after a failure here, because
	// the inbox announces commits.
	c.CommitTimeout = max(o.Timeouts.Heartbeat/2, o.announceAfter)
	c.MaxAppendEntries = 512
	// Proposals are already queued and coalesced before they reach the library. Its own buffer would only hold entries
	// that never get a response when it shuts down.
	c.BatchApplyCh = false
	c.SnapshotThreshold = o.SnapshotThreshold
	c.SnapshotInterval = o.SnapshotInterval
	c.TrailingLogs = o.TrailingLogs
	c.NoLegacyTelemetry = true
	c.Logger = newRaftLogger(o.Logger.With("component", "raft"))
	return c
}
