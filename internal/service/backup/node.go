package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/cluster/fanout"
	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options holds the dependencies of a Node.
type Options struct {
	NodeID int32
	Store  *storeowner.Guard // where backups go
	Tiered *storeowner.Guard // where tiered storage goes, which is the same unless there is a second store
	// DefaultStore is the store in the data directory, and RestoreSource the value of --restore. Both may have leftovers.
	DefaultStore, RestoreSource string

	Logs        *log.Dir
	Admin       *admin.Service
	TenantBytes func(ctx context.Context, tenant string) int64 // what counts against its storage_bytes
	Meta        *raftmeta.Node
	Host        *manager.Host
	Tier        *tier.Node
	Settings    *liveconfig.Settings
	Controller  func() int32 // negative if there is none
	Ready       func() error
	Call        func(ctx context.Context, address string, method cluster.Method, body []byte) ([]byte, error)
	Memory      *budget.Pool

	Now        func() time.Time
	ClockAhead func() time.Duration // of Now over the cluster's time, by which points expire later; may be nil
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Node runs backups on one broker. It is safe for concurrent use.
type Node struct {
	o           Options
	uploader    *uploader
	coordinator *coordinator
	metrics     *metrics
	wake        chan struct{} // has a token while a run is requested
	turn        chan struct{} // has a token while a backup runs, or Pin commits its fence

	verified   atomic.Int64 // bytes of the running or the last verification
	verifyRate rate.Bucket

	// Owned by the goroutine that makes backups.
	tried    time.Time
	pause    time.Duration // after tried
	checked  time.Time     // when a complete backup last checked the objects that it builds on
	repaired string        // the last damage that triggered a backup
	chores   chores

	mu        sync.Mutex // guards the fields below
	requested *Run       // begins after the running one
	runs      []Run      // the newest, oldest first
	dueSince  time.Time  // since when a scheduled backup has been due; zero if none is
	verifying Verification
	suspects  []string // the keys that the last verification found to be lost
	leftovers []string // see findLeftovers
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
	Store        string       `json:"object_store"`
	IntervalMS   int64        `json:"interval_ms"`
	RetentionMS  int64        `json:"retention_ms"`
	Runs         []Run        `json:"runs"` // the last few of the present controller
	Points       []Point      `json:"points"`
	StoreError   string       `json:"object_store_error,omitempty"` // why Points is empty
	Verification Verification `json:"verification"`
	Versioned    bool         `json:"object_store_versioned,omitempty"` // the bucket keeps the objects that are deleted
	Unshared     string       `json:"object_store_unshared,omitempty"`  // why the other nodes cannot use the store
	Problems     []string     `json:"problems,omitempty"`               // see Node.Health
	Warnings     []string     `json:"warnings,omitempty"`
}

// Rejection is an error caused by the request itself, so a retry would not help.
type Rejection string

func (r Rejection) Error() string { return string(r) }

func reject(format string, args ...any) error { return Rejection(fmt.Sprintf(format, args...)) }

// New makes a Node that does nothing before Run.
func New(o Options) *Node {
	n := &Node{o: o, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
	n.metrics = newMetrics(n)
	n.uploader = &uploader{
		store: o.Store, image: o.Meta.Image, memory: o.Memory, uploaded: n.metrics.uploaded,
		tier: o.Tier, objectBytes: objectBytes, turnLength: turnLength,
		reach: func(ctx context.Context, point raftmeta.Committed) error {
			err := o.Meta.Reach(ctx, point)
			o.Host.CatchUp() // a topic may have been created just before
			return err
		},
		replica: func(id partitionID) *partition.Replica {
			if h := o.Host.Get(manager.Key(id)); h != nil {
				return h.Replica
			}
			return nil
		},
	}
	n.coordinator = &coordinator{store: o.Store, meta: o.Meta, upload: n.askLeader, tiered: n.secureTiered, now: o.Now}
	return n
}

func (n *Node) interval() time.Duration { return n.o.Settings.Resolved().Millis("backup.interval.ms") }
func (n *Node) retention() time.Duration {
	return n.o.Settings.Resolved().Millis("backup.retention.ms")
}

// InUse reports whether the cluster has made a backup.
func InUse(img *raftmeta.Image) bool { return state.Of(img, state.Backups)[keyLast] != "" }

func (n *Node) isController() bool { return n.o.Controller() == n.o.NodeID && n.o.Ready() == nil }

// HasData is storeowner.Options.HasData for a store of backups. An operator may move backups to another location, but a store
// that is suddenly empty is usually a directory that is not mounted.
func HasData(ctx context.Context, store objstore.Store, img *raftmeta.Image, wasHere bool) error {
	if !wasHere || !InUse(img) {
		return nil
	}
	for _, err := range store.List(ctx, markerPrefix(img.ClusterID())) {
		return err
	}
	return objstore.ErrNotFound
}

// lastComplete is when the newest complete point began, or the zero time.
func (n *Node) lastComplete() time.Time {
	return timeOf(state.Of(n.o.Meta.Image(), state.Backups)[keyComplete])
}

func (n *Node) suspectKeys() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.suspects)
}

// message is the body of cluster.MethodBackup. If no field is set, it asks the controller for its runs.
type message struct {
	Upload      *uploadRequest `json:",omitempty"` // to a leader, which returns outcomes
	Start, Full bool           `json:",omitempty"` // queues a run first

	// These get a reply. The first two go to any node, the others to the controller.
	Room, Origin                bool   `json:",omitempty"`
	Verification, Verify, Adopt bool   `json:",omitempty"`
	Delete                      string `json:",omitempty"`
}

type reply struct {
	Rejection    Rejection
	Room         int64
	Origin       Origin
	Verification Verification
}

// Serve answers cluster.MethodBackup. An empty body asks for the node's health.
func (n *Node) Serve(ctx context.Context, body []byte) ([]byte, error) {
	if len(body) == 0 {
		return json.Marshal(n.ownHealth())
	}
	var m message
	if err := json.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	var r reply
	var err error
	switch {
	case m.Upload != nil:
		outcomes, err := n.uploader.serve(ctx, *m.Upload)
		if err != nil {
			return nil, err
		}
		return json.Marshal(outcomes)
	case m.Room:
		r.Room = n.room()
	case m.Origin:
		r.Origin = originOf(n.o.Meta.Image())
	case m.Verify:
		n.setVerifying(Verification{Running: true})
		fallthrough
	case m.Verification:
		r.Verification = n.verification()
	case m.Adopt:
		for _, store := range n.stores() {
			err = errors.Join(err, store.Adopt(ctx))
		}
		if err == nil {
			err = n.forgetStores(ctx)
		}
	case m.Delete != "":
		err = n.deletePoint(ctx, m.Delete)
	default:
		return json.Marshal(n.control(m))
	}
	if err != nil && !errors.As(err, &r.Rejection) {
		return nil, err
	}
	return json.Marshal(r)
}

func (n *Node) peers() fanout.Peers {
	return fanout.New(n.o.NodeID, n.o.Meta.Image, n.o.Call, cluster.MethodBackup)
}

// send passes body to Serve on a broker, which may be this one.
func (n *Node) send(ctx context.Context, broker int32, body []byte) ([]byte, error) {
	if broker == n.o.NodeID {
		return n.Serve(ctx, body)
	}
	return n.peers().Send(ctx, broker, body)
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
	outcomes, err = fanout.JSON[[]outcome](ctx, n.send, leader.ID, message{Upload: &req})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return outcomes, err
}

func askController[R any](ctx context.Context, n *Node, m message, wait time.Duration) (response R, _ error) {
	img := n.o.Meta.Image()
	controller, ok := img.Broker(n.o.Controller())
	if !ok {
		return response, errors.New("the cluster has no controller at the moment")
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return fanout.JSON[R](ctx, n.send, controller.ID, m)
}

// orderWait gives a new controller time to confirm that it owns the store.
const orderWait = 10 * time.Minute

// order is like askController, for a message that gets a reply.
func (n *Node) order(ctx context.Context, m message, wait time.Duration) (reply, error) {
	r, err := askController[reply](ctx, n, m, wait)
	if r.Rejection != "" {
		return r, r.Rejection
	}
	return r, err
}

// Verification returns the state of the controller's check of the store. If start is set, it starts a check first.
func (n *Node) Verification(ctx context.Context, start bool) (Verification, error) {
	r, err := n.order(ctx, message{Verification: true, Verify: start}, commitWait)
	return r.Verification, err
}

// Adopt makes this cluster the owner of its stores.
func (n *Node) Adopt(ctx context.Context) error {
	_, err := n.order(ctx, message{Adopt: true}, orderWait)
	return err
}

// Delete deletes a point of this cluster.
func (n *Node) Delete(ctx context.Context, id string) error {
	_, err := n.order(ctx, message{Delete: id}, orderWait)
	return err
}

// Topics returns the topics of a point in the store.
func (n *Node) Topics(ctx context.Context, id string) ([]Topic, error) {
	points, err := List(ctx, n.o.Store)
	if err != nil {
		return nil, err
	}
	p, err := Choice{ID: id}.among(points)
	if err != nil {
		return nil, reject("%v", err)
	}
	return p.Topics(ctx, n.o.Store)
}

// Start has the controller begin a backup as soon as the running one has ended.
func (n *Node) Start(ctx context.Context, full bool) (Run, error) {
	runs, err := askController[[]Run](ctx, n, message{Start: true, Full: full}, commitWait)
	if err != nil || len(runs) == 0 {
		return Run{}, errors.Join(errors.New("cannot start a backup"), err)
	}
	return runs[len(runs)-1], nil
}

// Runs returns the last few runs of the controller, oldest first.
func (n *Node) Runs(ctx context.Context) ([]Run, error) {
	return askController[[]Run](ctx, n, message{}, commitWait)
}

// Status asks the controller for its runs, and the store for the points of this cluster.
func (n *Node) Status(ctx context.Context) (s Status, err error) {
	s = Status{Store: n.o.Store.String(), IntervalMS: n.interval().Milliseconds(), RetentionMS: n.retention().Milliseconds()}
	s.Runs, err = n.Runs(ctx)
	if err != nil {
		return s, err
	}
	for b := range n.o.Meta.Image().Brokers() {
		if b.ID != n.o.NodeID && n.o.Store.IsPrivate() {
			s.Unshared = "the object store is inside this node's data directory, where the other nodes cannot write. " +
				"Start all nodes with the same `--object-store`"
		}
	}
	s.Verification, _ = n.Verification(ctx, false) // the rest is still useful without a controller
	found := n.Health()
	s.Problems, s.Warnings = found.Problems, found.Warnings
	s.Warnings = append(s.Warnings, n.findLeftovers(ctx, true)...) // the controller may not have looked yet
	s.Warnings = slices.Compact(slices.Sorted(slices.Values(s.Warnings)))
	ctx, cancel := context.WithTimeout(ctx, commitWait)
	defer cancel()
	s.Points, err = listCluster(ctx, n.o.Store, n.o.Meta.Image().ClusterID())
	if err != nil {
		s.Points, s.StoreError = []Point{}, err.Error()
	} else {
		s.Versioned = objstore.KeepsVersions(ctx, n.o.Store.Store)
	}
	return s, nil
}
