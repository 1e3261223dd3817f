// Package indexer keeps this node's indexes up to date with their logs. It reads committed records and passes them to
// package chunk, within a CPU and memory budget. Indexing may fall behind, but never blocks a producer or a follower.
//
// Invariants:
//
//   - The log is the source of truth. An index holds only committed records, and soon drops what its log loses to an
//     unclean election, retention or compaction.
//   - One batch is indexed at a time, however many partitions there are. An idle partition costs no reads and no time
//     slices, because its replica wakes the Keeper.
//   - No index reads a replica after Release.
//
// # Goroutines and locks
//
// Keeper.Run has seven: one schedules partitions (turns.go), one adjusts the CPU share, one does maintenance
// (upkeep.go), one scrubs sealed chunks, one moves them to tiered storage (archive.go), one starts passes over versions
// (versions_pass.go), and one opens and closes indexes with up to 8 short-lived workers (hosting.go). A shard has at most
// one goroutine, for such a pass.
// Keeper.Copy runs on its caller's goroutine (copy.go). Lock order: Shard.busy, Shard.mu, then Keeper.mu
// or the queue's lock. Only Shard.busy is held during I/O.
package indexer

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/wire/serde"
)

// Options configures a Keeper.
type Options struct {
	Dir        string          // DATA/index, with a subdirectory for each partition
	Settings   func() Settings // returns the node's current settings; nil means the defaults
	Now        func() time.Time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Waiting returns how long the broker's requests recently waited before being served. It is called once a second.
	// nil means that they never wait.
	Waiting func() time.Duration
	// Quota is for indexing: the indexes of a tenant in debt fall behind. nil is Unlimited.
	Quota Quota
	// Budget bounds the memory of indexing, and stops it at the disk reserve. nil means no limit.
	Budget *budget.Node
	// MaxUnsealed is the most unsealed chunks that the process has descriptors for. 0 means no limit.
	MaxUnsealed int
	// Schemas returns the registry that decodes a tenant's records. nil decodes nothing.
	Schemas func(tenant string) serde.Registry
	// Tier has the records and chunks of tiered partitions. It may be nil.
	Tier *tier.Node
	// Upgraded reports whether the cluster can no longer return to the previous release. Until then, chunks of another
	// layout stay in tiered storage, because that release and its backups use them. nil means true.
	Upgraded func() bool

	upkeepEvery time.Duration             // default 1 s
	copyFrom    int64                     // an index that lacks more records than this tries to copy chunks; default batchDocs
	usage       func() (vfs.Usage, error) // of the disk; default that of Dir
	tune        func(*chunk.Options)      // tests make chunks small
}

// Settings bounds the node resources that indexing may use. They can change at run time. A zero field means its default.
type Settings struct {
	CPUPercent  int           // search.cpu.percent: of one core per two cores; default 40
	Yield       time.Duration // search.yield.ms: requests that wait longer than this halve the share; default 5 ms
	MemoryBytes int64         // search.memory.bytes: unpersisted documents of all partitions; default 256 MiB
	MaxOpen     int           // search.max.open.chunks; default 256; fixed when the Keeper is created
}

func (s Settings) withDefaults() Settings {
	if s.CPUPercent == 0 {
		s.CPUPercent = 40
	}
	if s.Yield == 0 {
		s.Yield = 5 * time.Millisecond
	}
	if s.MemoryBytes == 0 {
		s.MemoryBytes = 256 << 20
	}
	return s
}

// ID identifies a partition permanently. A recreated topic has different IDs.
type ID struct {
	Topic     uuid.ID
	Partition int32
}

// Partition is a local replica of a searchable topic, with its settings from the metadata.
type Partition struct {
	ID
	Tenant, Topic string
	Replica       *partition.Replica
	Config        mapping.Config
	Active        bool // whether this node keeps indexing it; otherwise it only serves what it has
	Copied        bool // its records name the schemas of another registry
}

// Keeper manages the indexes of a node.
type Keeper struct {
	opt     Options
	limits  limits
	pool    *chunk.Pool
	metrics *metrics
	cpu     *cpuShare
	passes  *fair.Pool    // a slot for each core, for the passes over versions
	queue   *queue        // the schedule: all lagging shards alternate, regardless of their lag
	jobs    chan struct{} // signals that todo has grown, or that a job ended
	opened  chan struct{} // signals that an index has been opened, and is due for a scrub
	memory  atomic.Int64  // of all unsealed chunks
	round   atomic.Int64  // counts the rounds of maintain
	serials atomic.Int64  // the last Shard.serial
	sending chan struct{} // held while sending a piece of a chunk to another node

	sources    atomic.Pointer[func(Partition) []Peer] // the argument of Copy while that runs
	leftOutLog lograte.Gate

	mu     sync.Mutex // guards the fields below
	shards map[ID]*Shard
	todo   []job       // at most two for each call of Keep, Release and Drop
	busy   map[ID]bool // being opened or closed
}

// New returns a Keeper. It indexes only while Run runs.
func New(o Options) (*Keeper, error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Settings == nil {
		o.Settings = func() Settings { return Settings{} }
	}
	if o.Waiting == nil {
		o.Waiting = func() time.Duration { return 0 }
	}
	if o.Upgraded == nil {
		o.Upgraded = func() bool { return true }
	}
	if o.Quota == nil {
		o.Quota = Unlimited{}
	}
	if o.upkeepEvery == 0 {
		o.upkeepEvery = time.Second
	}
	if o.copyFrom == 0 {
		o.copyFrom = batchDocs
	}
	if o.tune == nil {
		o.tune = func(*chunk.Options) {}
	}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return nil, err
	}
	limits := newLimits(&o)
	k := &Keeper{
		opt: o, limits: limits, pool: chunk.NewLimitedPool(limits.Limits), queue: newQueue(),
		jobs: make(chan struct{}, 1), opened: make(chan struct{}, 1), sending: make(chan struct{}, 1),
		shards: map[ID]*Shard{}, busy: map[ID]bool{},
	}
	k.cpu = newCPUShare(k.settings)
	if o.Budget != nil {
		k.cpu.cpus = o.Budget.Process.CPUs
	}
	k.passes = fair.NewPool(int64(k.cpu.cpus))
	k.metrics = newMetrics(o.Registerer, k)
	return k, nil
}

func (k *Keeper) settings() Settings { return k.opt.Settings().withDefaults() }

// Run indexes until ctx ends, and then closes all indexes. Data that is not flushed within closeTimeout is reindexed by
// the next Run.
func (k *Keeper) Run(ctx context.Context) error {
	closing, cancel := context.WithCancel(context.WithoutCancel(ctx)) // ends closeTimeout after ctx
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(closeTimeout, cancel) })()
	var tasks sync.WaitGroup
	tasks.Go(func() { k.host(ctx, closing) })
	tasks.Go(func() { k.takeTurns(ctx) })
	tasks.Go(func() { k.tick(ctx, k.watch) })
	tasks.Go(func() { k.maintain(ctx) })
	tasks.Go(func() { k.scrub(ctx) })
	tasks.Go(func() { k.archiveAll(ctx) })
	tasks.Go(func() { k.compareAll(ctx) })
	tasks.Wait()
	k.close(closing)
	return nil
}

// Keep starts or updates the indexing of a partition as p specifies. It does not block, because Run opens the index.
// Repeating the same p has no effect.
func (k *Keeper) Keep(p Partition) {
	k.mu.Lock()
	s := k.shards[p.ID]
	if s == nil {
		s = newShard(k, p)
		k.shards[p.ID] = s
		k.enqueueLocked(job{id: p.ID, open: s})
	}
	k.mu.Unlock()
	if s.adopt(p) {
		k.queue.Add(s, k.opt.Now())
	}
}

// Drop undoes Keep and removes the index from the disk. It does not block.
func (k *Keeper) Drop(id ID) {
	if s := k.forget(id, true); s != nil {
		s.end()
	}
}

// Release undoes Keep before the replica is closed, and leaves the index on disk. It returns once the replica is no
// longer being read.
func (k *Keeper) Release(id ID) {
	if s := k.forget(id, false); s != nil {
		s.end()
		s.reads.close()
	}
}

// forget takes a shard out of service, and schedules closing its index.
func (k *Keeper) forget(id ID, remove bool) *Shard {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.shards[id]
	delete(k.shards, id)
	if s != nil || remove {
		k.enqueueLocked(job{id: id, close: s, remove: remove})
	}
	return s
}

// Shard returns the index of a partition, or nil if there is none or it is not open yet.
func (k *Keeper) Shard(id ID) *Shard {
	k.mu.Lock()
	s := k.shards[id]
	k.mu.Unlock()
	if s == nil || s.index() == nil {
		return nil
	}
	return s
}

// Tiers reports whether any partition may have records in tiered storage.
func (k *Keeper) Tiers() bool { return k.opt.Tier.InUse() }

// Shards lists all open indexes.
func (k *Keeper) Shards() []*Shard {
	return slices.DeleteFunc(k.all(), func(s *Shard) bool { return s.index() == nil })
}

// all lists the shards, open or not.
func (k *Keeper) all() []*Shard {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.AppendSeq(make([]*Shard, 0, len(k.shards)), maps.Values(k.shards))
}
