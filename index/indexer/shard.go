package indexer

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Shard is the index of one partition on this node.
type Shard struct {
	keeper *Keeper
	id     ID
	life   context.Context // ends with Drop, Release and Run
	end    context.CancelFunc
	reads  gate // entered while reading the replica

	serial      int64        // immutable; spreads idle shards over the rounds of upkeep
	activeUntil atomic.Int64 // a Keeper.round

	recovered int64                           // immutable; see Recovered
	mapping   atomic.Pointer[mapping.Mapping] // the last result of Mapping, which every search asks for
	archive   atomic.Pointer[archive]         // the newest that was read; nil if the partition is not tiered

	truncations atomic.Int64  // see Truncations
	removals    atomic.Int64  // the count of log.Purged when the index was last compared with the log, or -1
	asked       atomic.Bool   // see awaitsCopy: the peers have once had no chunk to copy
	passTurn    chan struct{} // held by the pass of Compare, and from close on

	backlog  bool                       // used only by Keeper.takeTurns: the last time slice left the index far behind
	scrubAt  time.Time                  // used only by Keeper.scrub: when the next one is due
	compared compared                   // used only by Keeper.compareAll
	restored weak.Pointer[latest.Cache] // guarded by passTurn: the cache that has the saved results

	// Used only by Keeper.archiveAll.
	uploadAt time.Time // no upload before this
	dueSince time.Time // since when this replica could change the catalog named dueFor
	dueFor   string

	// busy is held while the index is changed, including during I/O. A partition under maintenance skips its time
	// slice, so that the others do not wait for it.
	busy    sync.Mutex
	offered int64          // guarded by busy: the last segment boundary that was offered to the chunk
	missed  []schemaid.Ref // guarded by busy: ids that were missing although this node had caught up
	purged  int64          // used only by upkeep: log.Cleaned when the index was last compared with the log, or -1
	copyAt  time.Time      // used only by Keeper.Copy: other nodes are not asked before this time

	mu        sync.Mutex // guards the fields below; never held across I/O
	partition Partition
	set       *chunk.Set    // nil until it is open
	reopenAt  time.Time     // when to try again to open it; zero if nothing failed
	moved     chan struct{} // closed when the index advances; nil if there are no waiters
	behind    time.Time     // the approximate time of the oldest unindexed record; zero if there is none
	rest      time.Time     // no time slice before this
	trouble   string        // the last indexing error, so that it is logged only once
	turns     int
	counted   chunk.Stats // the stats that the metrics already include
	expected  int64       // the end of the log when the index was opened or resumed, or the furthest offset that it has reached
	copying   chunk.Range // being copied from another node, so it is not indexed; may be empty

	latest     *latest.Cache
	generation string // of latest
}

func newShard(k *Keeper, p Partition) *Shard {
	s := &Shard{keeper: k, id: p.ID, partition: p, purged: -1, serial: k.serials.Add(1), passTurn: make(chan struct{}, 1)}
	s.removals.Store(-1)
	if o := p.Replica.Offsets(); o.HighWatermark < o.End {
		s.recovered = o.End
	}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// adopt applies the partition's metadata, and reports whether that changes anything for an open index.
func (s *Shard) adopt(p Partition) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.partition
	s.partition = p
	if s.set == nil {
		return false
	}
	if p.Active && !was.Active { // searches have found the records that it skipped in other indexes
		s.expected = max(s.expected, p.Replica.Offsets().LastStable)
		s.asked.Store(true) // it may be the only index left, so it does not wait for a copy
	}
	remapped := !was.Config.Equal(p.Config) &&
		mapping.NewMapping(was.Config).String() != mapping.NewMapping(p.Config).String()
	if remapped {
		s.set.SetConfig(p.Config)
		s.keeper.opt.Logger.Info("the mapping of a partition has changed, its index is built again", "partition", s.nameLocked())
	}
	return remapped || p.Replica != was.Replica || p.Active != was.Active
}

func (s *Shard) index() *chunk.Set {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.set
}

func (s *Shard) name() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nameLocked()
}

func (s *Shard) nameLocked() string {
	return log.Ident{Tenant: s.partition.Tenant, Topic: s.partition.Topic, Partition: s.id.Partition}.String()
}

// Partition returns the argument of the last Keep call.
func (s *Shard) Partition() Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.partition
}

// Status is a consistent snapshot of a shard's progress.
type Status struct {
	From          int64         // the index begins here: search.start, or the log's start
	IndexedTo     int64         // all lower offsets are indexed, except Missing
	HighWatermark int64         // the end of the indexable records; the last stable offset if that is lower
	Lag           time.Duration // the age of the oldest record that is not in the index yet; 0 if there is none
	Active        bool
	Missing       []chunk.Range // gaps being rebuilt, and the rest of the initial indexing or of a catch-up; newest first
	Degraded      bool          // some searches are incomplete: see chunk.Set.Degraded
	Outdated      int64         // see chunk.Set.Outdated
	Chunks        int
	Docs          int64
	IndexBytes    int64
	InputBytes    int64
}

// Status returns the shard's progress. It does no I/O.
func (s *Shard) Status() Status {
	set := s.index()
	stats, missing := set.Stats(), set.Missing()
	p, _, age := s.lag()
	offsets := p.Replica.Offsets()
	expected := min(s.expectedEnd(), offsets.LastStable)
	if next := set.Next(); next < expected { // Lag does not show how long these records have been missing
		missing = slices.Insert(missing, 0, chunk.Range{From: next, End: expected})
	}
	st := Status{
		From: max(set.Start(), offsets.Start), IndexedTo: agreed(set, p.Replica.History()), HighWatermark: offsets.LastStable, Lag: age,
		Active: p.Active, Missing: missing, Degraded: set.Degraded(), Outdated: set.Outdated(), Chunks: stats.Chunks, Docs: stats.Docs,
		IndexBytes: stats.IndexBytes, InputBytes: stats.InputBytes,
	}
	s.addArchive(&st, set)
	return st
}

// expect notes that the index has reached an offset. If a corrupt chunk or a failed write sets it back, searches that have
// found those records must not take their absence for the usual lag.
func (s *Shard) expect(next int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected = max(s.expected, next)
}

// expectedEnd returns the end of the records whose absence from the index is not the usual lag. The log may lack some of them.
func (s *Shard) expectedEnd() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.expected, s.partition.Replica.MissedEnd())
}

// lag returns the number of committed records that are not indexed, and the age of the oldest.
func (s *Shard) lag() (p Partition, records int64, age time.Duration) {
	s.mu.Lock()
	set, p, behind := s.set, s.partition, s.behind
	s.mu.Unlock()
	records = p.Replica.Offsets().LastStable - set.Next()
	if records <= 0 {
		return p, 0, 0
	}
	if !behind.IsZero() {
		age = max(0, s.keeper.opt.Now().Sub(behind))
	}
	return p, records, age
}

// Mapping returns the mapping of the shard's documents, including the fields that its chunks learned.
func (s *Shard) Mapping() *mapping.Mapping {
	m := s.mapping.Load()
	if config := s.Partition().Config; m == nil || !m.Config().Equal(config) {
		m = mapping.NewMapping(config)
	}
	learned := s.archivedFields(s.index().Learned(m), m)
	if !slices.Equal(m.Learned(), learned) {
		m = m.With(learned)
	}
	s.mapping.Store(m)
	return m
}

// Acquire returns a view of the chunks that overlap [from, end).
func (s *Shard) Acquire(from, end int64) (*chunk.View, error) { return s.index().Acquire(from, end) }

// Wait returns when everything below offset is indexed, or with the error of ctx. It returns chunk.ErrClosed if the
// index is released meanwhile.
func (s *Shard) Wait(ctx context.Context, offset int64) error {
	for {
		s.mu.Lock()
		if s.moved == nil {
			s.moved = make(chan struct{})
		}
		moved, set := s.moved, s.set
		s.mu.Unlock()
		if set.Next() >= offset {
			return nil
		}
		select {
		case <-moved:
		case <-s.life.Done():
			return chunk.ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// progressed wakes the waiters.
func (s *Shard) progressed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.moved != nil {
		close(s.moved)
		s.moved = nil
	}
}

// Rebuild rebuilds the whole index. The old index serves searches in the meantime, except for its chunks in tiered
// storage. Those are abandoned, because a rebuild is also the remedy for a corrupt one.
func (s *Shard) Rebuild(ctx context.Context) error {
	if err := s.checkDisk(0, 0); err != nil {
		return err
	}
	if p, ok := s.tiered(); ok {
		if err := p.DropCatalog(ctx); err != nil {
			return err
		}
	}
	s.busy.Lock()
	defer s.busy.Unlock()
	set := s.index()
	s.keeper.metrics.rebuilds.WithLabelValues("asked").Inc()
	err := set.Rebuild(ctx, chunk.Range{From: set.Start(), End: math.MaxInt64})
	s.keeper.queue.Add(s, s.keeper.opt.Now())
	return err
}

// gate admits any number of callers until it is closed. Closing waits until all have left.
type gate struct {
	mu     sync.Mutex
	closed bool
	inside sync.WaitGroup
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inside.Add(1)
	return true
}

func (g *gate) leave() { g.inside.Done() }

func (g *gate) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.inside.Wait()
}
