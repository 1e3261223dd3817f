package tier

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/cluster/storeowner"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/base/tasks"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	tick            = time.Second
	proposalWait    = 30 * time.Second
	parallelExpires = 8
	parallelRanges  = 64
	maxListMemory   = 64 << 20
)

// Replica is a replica on this node that uses tiered storage.
type Replica struct {
	*partition.Replica
	Config *config.TopicConfig
}

// Options holds the dependencies of a Node.
type Options struct {
	NodeID       int32
	Store        *storeowner.Guard
	BackupStore  objstore.Store // nil unless backups have a store of their own
	PrivateStore bool           // it is the default directory, which no other node has
	CacheDir     string         // is emptied
	Meta         state.Metadata
	Controller   func() int32 // negative if there is none
	Replicas     func() []Replica
	Config       func() *config.Resolved // of the broker
	Sweeps       func() bool             // this node is the controller, and ready
	Pin          func(context.Context) (Pins, error)
	// Call calls Serve on another node.
	Call func(ctx context.Context, to *raftmeta.Broker, body []byte) ([]byte, error)

	Memory      *budget.Pool
	MemoryBytes int64 // of the process
	Now         func() time.Time
	ClockAhead  func() time.Duration // as in log.DirOptions; may be nil
	Logger      *slog.Logger
	Registerer  prometheus.Registerer
}

// sizes holds the size limits of objects. Tests make them small.
type sizes struct {
	object, block, span int64
	page                int // objects
}

// Node runs tiered storage on one broker. It is safe for concurrent use.
type Node struct {
	o       Options
	sizes   sizes
	metrics *metrics
	sharing sharing
	started time.Time // by Options.Now
	ticking time.Time // the same moment on the monotonic clock

	life         context.Context // of downloads
	end          context.CancelFunc
	loads        tasks.Group
	lists, files *cache
	unread       unread
	suspects     chan suspect
	stall        atomic.Pointer[string] // see Stall
	ranges       *fair.Pool             // downloads of parts of chunks
	reading      *fair.Pool             // of chunkShares
	fileNames    atomic.Int64
	diskBytes    func() int64
	up, down     rate.Bucket
}

// New makes a Node that uploads nothing before Run.
func New(o Options) (*Node, error) {
	if err := os.RemoveAll(o.CacheDir); err != nil {
		return nil, err
	}
	n := &Node{
		o: o, sizes: sizes{object: 128 << 20, block: 96 << 10, span: 8 << 20, page: 256},
		started: o.Now(), ticking: time.Now(), ranges: fair.NewPool(parallelRanges), reading: fair.NewPool(chunkShares),
	}
	n.sharing.seenBy, n.suspects = map[int32]int64{}, make(chan suspect, 1)
	n.diskBytes = sync.OnceValue(func() int64 { return n.disk().Total })
	n.life, n.end = context.WithCancel(context.Background())
	n.lists = n.newCache(func(int64) int64 { return min(maxListMemory, o.MemoryBytes/32) }, "give the node more memory")
	n.files = n.newCache(n.fileLimit, "raise remote.cache.bytes, or free or enlarge the disk")
	n.files.wanted = n.unread.has
	n.metrics = newMetrics(n)
	return n, nil
}

// Run uploads, expires and sweeps until ctx ends, and then ends all downloads.
func (n *Node) Run(ctx context.Context) error {
	var work sync.WaitGroup
	work.Go(func() { newScheduler(n).run(ctx) })
	work.Go(func() { n.every(ctx, "log.retention.check.interval.ms", func() { n.expireAll(ctx) }) })
	work.Go(func() { n.inspectSuspects(ctx) })
	work.Go(func() {
		s := &sweeper{node: n}
		n.every(ctx, "remote.sweep.interval.ms", func() { s.run(ctx) })
	})
	work.Wait()
	n.loads.Stop(n.end)
	n.files.clear()
	return nil
}

// every calls do periodically, at the current value of a config.
func (n *Node) every(ctx context.Context, key string, do func()) {
	const recheck = 5 * time.Second
	for last := time.Now(); ctx.Err() == nil; {
		if left := max(n.o.Config().Millis(key), tick/10) - time.Since(last); left > 0 {
			_ = deadline.Sleep(ctx, min(left, recheck)) // the loop ends with ctx
			continue
		}
		do()
		last = time.Now()
	}
}

// expireAll uses the earlier of the wall clock and the elapsed time, so that a clock jump deletes nothing (I34).
func (n *Node) expireAll(ctx context.Context) {
	ticked := n.started.Add(time.Since(n.ticking))
	if n.o.ClockAhead != nil {
		ticked = ticked.Add(-n.o.ClockAhead())
	}
	now := time.UnixMilli(min(n.o.Now().UnixMilli(), ticked.UnixMilli()))
	var work errgroup.Group
	work.SetLimit(parallelExpires)
	for _, r := range n.o.Replicas() {
		work.Go(func() error {
			if l := n.leading(r); l != nil && ctx.Err() == nil {
				if err := l.expire(ctx, now); err != nil && !lostRace(err) && ctx.Err() == nil {
					n.report("retention", "failed to apply retention to a tiered partition; will retry", l.id.String(), err)
				}
			}
			return nil
		})
	}
	_ = work.Wait() // errors are reported above
}

// lostRace reports whether a commit failed only because the leader, the head or the topic has changed.
func lostRace(err error) bool {
	for _, race := range []error{
		raftmeta.ErrFencedLeaderEpoch, raftmeta.ErrPartitionEpoch, raftmeta.ErrUnknownTopic, raftmeta.ErrConfigChanged,
	} {
		if errors.Is(err, race) {
			return true
		}
	}
	return false
}

// throttle waits until a flow is below the rate of a config, and counts bytes.
func (n *Node) throttle(ctx context.Context, flow *rate.Bucket, key string, bytes int64) error {
	return flow.Wait(ctx, bytes, func() int64 { return int64(n.o.Config().Int(key)) })
}

func (n *Node) put(ctx context.Context, f folder, name string, body objstore.Body) error {
	err := n.throttle(ctx, &n.up, "remote.log.manager.copy.max.bytes.per.second", body.Size)
	if err == nil {
		err = f.store.Put(ctx, f.prefix+name, body)
	}
	if err == nil {
		n.metrics.uploaded.Add(float64(body.Size))
	}
	return err
}

func (n *Node) download(ctx context.Context, f folder, name string, offset, length int64) (io.ReadCloser, error) {
	if err := n.throttle(ctx, &n.down, "remote.log.manager.fetch.max.bytes.per.second", length); err != nil {
		return nil, err
	}
	content, err := f.store.GetRange(ctx, f.prefix+name, offset, length)
	if err == nil {
		n.metrics.downloaded.Add(float64(length))
	}
	return content, err
}

// disk returns the usage of the cache's file system, or unlimited space if that is unknown.
func (n *Node) disk() vfs.Usage {
	usage, err := vfs.OS{}.Usage(filepath.Dir(n.o.CacheDir))
	if err != nil {
		return vfs.Usage{Total: math.MaxInt64 / 2, Free: math.MaxInt64 / 2}
	}
	return usage
}

// CacheBytes is the size of the cache on disk.
func (n *Node) CacheBytes() int64 {
	return min(int64(n.o.Config().Int("remote.cache.bytes")), n.diskBytes()/10)
}

// fileLimit also keeps the cache out of the disk reserve, so that reads never cause a producer to be rejected.
func (n *Node) fileLimit(used int64) int64 {
	usage := n.disk()
	return min(n.CacheBytes(), used+usage.Free-budget.DiskReserve(usage.Total)/4*5)
}

// unreadBytes is the cache space for spans that consumers have not read yet.
func (n *Node) unreadBytes() int64 { return n.CacheBytes() / 2 }

// spanBytes is how much a consumer downloads at a time.
func (n *Node) spanBytes() int64 { return max(min(n.sizes.span, n.CacheBytes()/16), n.sizes.block) }

// loadFile calls create to make a file or directory in the cache. If the value is an io.Closer, it is closed on
// eviction.
func (n *Node) loadFile(create func(path string) (any, error)) (loaded, error) {
	if err := os.MkdirAll(n.o.CacheDir, 0o750); err != nil {
		return loaded{}, err
	}
	path := filepath.Join(n.o.CacheDir, strconv.FormatInt(n.fileNames.Add(1), 10))
	value, err := create(path)
	if err != nil {
		return loaded{}, errors.Join(err, os.RemoveAll(path))
	}
	return loaded{value: value, free: func() {
		var err error
		if c, ok := value.(io.Closer); ok {
			err = c.Close()
		}
		err = errors.Join(err, os.RemoveAll(path))
		if err != nil {
			n.o.Logger.Warn("failed to remove a file of the cache", "path", path, "err", err)
		}
	}}, nil
}
