package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/hosting"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/storage/objstore"
	"github.com/chronik-stream/chronik/internal/storage/tier"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/settings"
)

// Options are what a Node may touch.
type Options struct {
	NodeID     int32
	Store      objstore.Store
	Meta       *raftmeta.Node
	Host       *hosting.Host
	Tier       *tier.Node
	Settings   *settings.Settings
	Controller func() int32 // negative if there is none
	Ready      func() error
	Call       func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)
	Memory     *budget.Pool

	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Node is one broker's part in backups. Its methods may be called from any goroutine.
type Node struct {
	o           Options
	uploader    *uploader
	coordinator *coordinator
	metrics     *metrics
	wake        chan struct{} // has a token while a run is requested
	turn        chan struct{} // has a token while a backup runs, or Pin commits its fence

	// Of Run's goroutine.
	tried, swept time.Time
	pause        time.Duration        // after tried
	incomplete   map[partitionID]bool // see Point.incomplete

	mu        sync.Mutex // guards the fields below
	requested *Run       // begins after the running one
	runs      []Run      // the newest, oldest first
}

// Run is one backup that the controller makes, on request or on schedule.
type Run struct {
	ID    string `json:"id"`
	Full  bool   `json:"full"`  // it uploads everything again
	State string `json:"state"` // waiting, running, complete, partial or failed

	Partitions     int   `json:"partitions"`
	PartitionsDone int   `json:"partitions_done"`
	NewBytes       int64 `json:"new_bytes"`

	Point    *Point   `json:"point,omitempty"`
	Failed   int      `json:"failed_partitions,omitempty"`
	Problems []string `json:"problems,omitempty"` // why it failed, or the first partitions that did

	requested bool // by an operator, and not by the schedule
}

// The states of a Run.
const (
	Waiting  = "waiting"
	Running  = "running"
	Complete = "complete"
	Partial  = "partial"
	Failed   = "failed"
)

// Status describes the backups of a cluster.
type Status struct {
	Store       string  `json:"object_store"`
	IntervalMS  int64   `json:"interval_ms"`
	RetentionMS int64   `json:"retention_ms"`
	Runs        []Run   `json:"runs"` // the last few of the present controller
	Points      []Point `json:"points"`
	StoreError  string  `json:"object_store_error,omitempty"` // why Points is empty
}

// New makes a Node that does nothing before Run.
func New(o Options) *Node {
	n := &Node{o: o, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	n.metrics = newMetrics(n)
	n.uploader = &uploader{
		store: o.Store, image: o.Meta.Image, reach: o.Meta.Reach, memory: o.Memory, uploaded: n.metrics.uploaded,
		tier: o.Tier, objectBytes: objectBytes, turnLength: turnLength,
		replica: func(id partitionID) *partition.Replica {
			if h := o.Host.Get(hosting.Key(id)); h != nil {
				return h.Replica
			}
			return nil
		},
	}
	n.coordinator = &coordinator{store: o.Store, meta: o.Meta, upload: n.askLeader, now: o.Now}
	return n
}

func (n *Node) interval() time.Duration { return n.o.Settings.Resolved().Millis("backup.interval.ms") }
func (n *Node) retention() time.Duration {
	return n.o.Settings.Resolved().Millis("backup.retention.ms")
}

// lastComplete is when the newest complete point began, or the zero time.
func (n *Node) lastComplete() time.Time {
	millis, err := strconv.ParseInt(n.o.Meta.Image().Config(raftmeta.BackupResource, "")[keyComplete], 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(millis)
}

// message is the body of cluster.MethodBackup. It asks a leader to upload, or else the controller for its runs, after
// it has queued one if Start is set.
type message struct {
	Upload      *uploadRequest `json:",omitempty"`
	Start, Full bool           `json:",omitempty"`
}

// Serve answers cluster.MethodBackup.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var m message
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	if m.Upload == nil {
		return json.Marshal(n.control(m))
	}
	outcomes, err := n.uploader.serve(ctx, *m.Upload)
	if err != nil {
		return nil, err
	}
	return json.Marshal(outcomes)
}

func (n *Node) call(ctx context.Context, to *raftmeta.Broker, m message, response any) error {
	body, err := json.Marshal(m)
	switch {
	case err != nil:
	case to.ID == n.o.NodeID:
		body, err = n.Serve(ctx, body)
	default:
		body, err = n.o.Call(ctx, to.PeerAddress, cluster.MethodBackup, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

// askLeader gives up when the leader is fenced, because one that is paused or partitioned would never respond.
func (n *Node) askLeader(ctx context.Context, leader *raftmeta.Broker, req uploadRequest) (outcomes []outcome, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() {
		if n.o.Meta.Await(ctx, time.Now().Add(24*time.Hour), func(img *raftmeta.Image) bool {
			now, ok := img.Broker(leader.ID)
			return !ok || now.Epoch != leader.Epoch || now.State == raftmeta.Fenced
		}) {
			cancel(errors.New("it is not active"))
		}
	})
	err = n.call(ctx, leader, message{Upload: &req}, &outcomes)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return outcomes, err
}

func (n *Node) askController(ctx context.Context, m message) (runs []Run, _ error) {
	img := n.o.Meta.Image()
	if img.FeatureLevel() < raftmeta.ComparisonLevel {
		return nil, fmt.Errorf("%w: backups need level %d; upgrade all nodes, then run `chronik cluster upgrade`",
			raftmeta.ErrLevelTooLow, raftmeta.ComparisonLevel)
	}
	controller, ok := img.Broker(n.o.Controller())
	if !ok {
		return nil, errors.New("the cluster has no controller at the moment")
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	err := n.call(ctx, controller, m, &runs)
	return runs, err
}

// Start has the controller begin a backup as soon as the running one has ended.
func (n *Node) Start(ctx context.Context, full bool) (Run, error) {
	runs, err := n.askController(ctx, message{Start: true, Full: full})
	if err != nil || len(runs) == 0 {
		return Run{}, errors.Join(errors.New("cannot start a backup"), err)
	}
	return runs[len(runs)-1], nil
}

// Runs returns the last few runs of the controller, oldest first.
func (n *Node) Runs(ctx context.Context) ([]Run, error) { return n.askController(ctx, message{}) }

// Status asks the controller for its runs, and the store for the points of this cluster.
func (n *Node) Status(ctx context.Context) (s Status, err error) {
	s = Status{Store: n.o.Store.String(), IntervalMS: n.interval().Milliseconds(), RetentionMS: n.retention().Milliseconds()}
	s.Runs, err = n.Runs(ctx)
	if err != nil {
		return s, err
	}
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	s.Points, err = listCluster(ctx, n.o.Store, n.o.Meta.Image().ClusterID())
	if err != nil {
		s.Points, s.StoreError = []Point{}, err.Error()
	}
	return s, nil
}
