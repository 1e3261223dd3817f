package chunk

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

var (
	// ErrClosed is returned by a Set after Close, and by parts of its views.
	ErrClosed = errors.New("index is closed")
	// ErrNotNext means that a batch does not start where the index continues. After any error from Index, check Next
	// and Pending again, because the index may have rolled back.
	ErrNotNext = errors.New("batch does not begin at the next offset")
)

// Range is the offsets in [From, End).
type Range struct{ From, End int64 }

// Cover returns the smallest Range with the offsets of both.
func (r Range) Cover(other Range) Range {
	switch {
	case other.From >= other.End:
		return r
	case r.From >= r.End:
		return other
	}
	return Range{min(r.From, other.From), max(r.End, other.End)}
}

// Options configures a Set. A zero field below Start means its default.
type Options struct {
	Dir     string // of this partition alone
	TopicID string // chunks of another topic of the same name are removed
	Config  mapping.Config
	Pool    *Pool
	Start   int64 // where an empty set begins
	Logger  *slog.Logger
	Now     func() time.Time
	// Schemas detects chunks that are stale because their records would now be decoded differently. It may be nil.
	Schemas schemaid.Registry

	// A chunk ends at the end of a log segment once it has RollDocs documents or RollBytes of input, and at MaxDocs in
	// any case. Smaller chunks make queries slower, and larger ones cost more to rebuild. Default 64k, 64 MiB, 1M.
	RollDocs  int64
	RollBytes int64
	MaxDocs   int64
	// MaxBytes of input also end a chunk anywhere. That bounds the dictionaries, which a merge holds in memory. Default
	// no limit.
	MaxBytes int64

	// RebuildShare is the percentage of a chunk's documents that compaction must remove before the chunk is rebuilt.
	// Default 30.
	RebuildShare int64
	// TrimDocs is how many documents a truncation deletes one by one; for more, the chunk is built again.
	// Default 50k.
	TrimDocs int64

	// PersistEvery is how long small batches collect in memory before they are written. After a crash they are indexed
	// again. Flush does not wait for it. Default 1 s.
	PersistEvery time.Duration

	// AtStep is called between the steps of an operation that a crash could interrupt. Tests inspect the directory or
	// stop there.
	AtStep func(step string)

	SealTimeout  time.Duration // of the merge before a seal; default 5 min
	BatchTimeout time.Duration // after which Bleve is considered hung; default 1 min
}

func (o *Options) setDefaults() {
	o.Dir = filepath.Clean(o.Dir)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.AtStep == nil {
		o.AtStep = func(string) {}
	}
	setDefault(&o.RollDocs, 64<<10)
	setDefault(&o.RollBytes, 64<<20)
	setDefault(&o.MaxDocs, 1_000_000)
	setDefault(&o.MaxBytes, math.MaxInt64)
	setDefault(&o.RebuildShare, 30)
	setDefault(&o.TrimDocs, 50_000)
	setDefault(&o.PersistEvery, time.Second)
	setDefault(&o.SealTimeout, 5*time.Minute)
	setDefault(&o.BatchTimeout, time.Minute)
}

func setDefault[T ~int64](v *T, to T) {
	if *v == 0 {
		*v = to
	}
}

// Set is the index of one replica: a gapless sequence of chunks, the last of which is open-ended. All methods may be
// called from any goroutine. Methods that write are serialized, except Seal and Scrub, which run concurrently with
// them.
type Set struct {
	opt Options // its Config is guarded by mu

	writer gate            // held while indexing or changing the list of chunks; acquired first
	life   context.Context // ends with Close
	end    context.CancelFunc
	tasks  sync.WaitGroup // goroutines that heal and remove

	eraseAfter atomic.Int64 // see SetEraseAfter

	mu      sync.Mutex // guards the fields below and those that chunk names; never held across I/O
	row     []*chunk   // ascending; each begins where the previous one ends
	lastN   int        // the highest number of a chunk's directory
	mapping *mapping.Mapping
	closed  bool
	stats   Stats
}

// Stats holds a Set's current state and its counters since it was opened.
type Stats struct {
	Chunks, Sealed, Open int   // current
	Docs                 int64 // current
	IndexBytes           int64 // the current size of the sealed chunks
	MemoryBytes          int64 // what Bleve holds for unsealed chunks, most of it not yet on disk

	Indexed, Skipped   int64 // records; values left out of their documents
	Poisoned           int64 // records left out because building their document panicked
	InputBytes         int64
	Batches            int64
	BatchTime          time.Duration
	Seals, SealErrors  int64
	SealTime           time.Duration
	Removed            int64            // chunks dropped by retention, truncation or replacement
	Quarantined        map[string]int64 // corrupt chunks, by how they were detected
	AsyncErrors        int64            // indexes closed because a goroutine of Bleve failed
	Abandoned          int64            // calls into Bleve that never returned, each leaking a goroutine
	Scrubbed, ScrubBad int64            // chunks
}

// Next is the offset to index next.
func (s *Set) Next() int64 { return s.Checkpoint().Next }

// Checkpoint returns the index's progress. Records below its Next that are not yet on disk are reindexed after a crash.
func (s *Set) Checkpoint() Checkpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.row[len(s.row)-1].state.Checkpoint
	for i := len(s.row) - 1; last.Epoch < 0 && i > 0; i-- { // a new chunk has the epoch of the one before
		last.Epoch = s.row[i-1].state.Epoch
	}
	return last
}

// Epochs returns the leader epoch history of the indexed records, ascending. It shows where a log has diverged from the
// index.
func (s *Set) Epochs() (history []EpochStart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		for _, e := range cmp.Or(c.extentLocked(), &c.state.extent).Epochs {
			if n := len(history); e.From < c.end && (n == 0 || history[n-1].Epoch < e.Epoch) {
				history = append(history, e)
			}
		}
	}
	return history
}

// Start is where the index begins.
func (s *Set) Start() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.row[0].base, s.row[0].state.Low)
}

// Pending lists the ranges to index besides the records at Next: first the gaps, then the ranges that are being rebuilt
// while an old chunk serves them, each newest first. A range starts at the next offset to index in it (Batch.From).
func (s *Set) Pending() []Range {
	again := s.ranges(func(c *chunk) bool { return c.end != openEnd && !c.completeLocked() && c.old != nil })
	return slices.Concat(s.Missing(), again)
}

// Missing lists the unindexed ranges below Next, newest first.
func (s *Set) Missing() []Range {
	return s.ranges(func(c *chunk) bool { return c.end != openEnd && !c.completeLocked() && c.old == nil })
}

// Stale lists, newest first, the ranges of the chunks that are worth rebuilding (Rebuild): their mapping is no longer
// the topic's, compaction removed many of their records, or their deleted documents
// are due to be erased. A chunk under construction is not listed until it is sealed. The last chunk is the
// exception, because it may never get the batch that ends it.
func (s *Set) Stale() []Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	var stale []Range
	for i := len(s.row) - 1; i >= 0; i-- {
		c := s.row[i]
		outdated := c.outdatedLocked() || s.eraseIsDueLocked(c)
		if c.sealedLocked() && (c.stale || outdated || s.hollowLocked(c)) || c.end == openEnd && c.state.Next > c.base && outdated {
			stale = append(stale, Range{c.base, c.end})
		}
	}
	return stale
}

// Degraded reports whether a chunk that serves searches has an earlier mapping, or lacks records that could
// not be indexed.
func (s *Set) Degraded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.row, func(c *chunk) bool {
		c = cmp.Or(c.old, c)
		return c.state.Next > c.base && c.outdatedLocked() || max(c.state.Omitted.From, c.state.Low) < c.state.Omitted.End
	})
}

// Outdated counts the offsets that must still be indexed again: the topic's mapping or a schema has changed, or Rebuild has begun.
func (s *Set) Outdated() (offsets int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		switch {
		case c.outdatedLocked() && c.old == nil:
			offsets += c.state.Next - max(c.base, c.state.Low)
		case c.outdatedLocked():
			offsets += c.end - max(c.base, c.state.Low)
		case c.old != nil:
			offsets += max(c.end-c.state.Next, 1) // the old chunk serves searches until this one is sealed
		}
	}
	return offsets
}

func (s *Set) hollowLocked(c *chunk) bool {
	return c.state.Deleted*100 > s.opt.RebuildShare*(c.state.Docs+c.state.Deleted)
}

func (s *Set) ranges(which func(c *chunk) bool) (list []Range) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.row) - 1; i >= 0; i-- {
		if c := s.row[i]; which(c) {
			list = append(list, Range{c.state.Next, c.end})
		}
	}
	return list
}

// SetConfig changes the mapping for future chunks. The chunk that is being written ends with the next batch or Seal.
func (s *Set) SetConfig(config mapping.Config) {
	m := mapping.NewMapping(config)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opt.Config, s.mapping = config, m
}

// maxListed bounds the result of Learned, give or take one chunk. A topic that uses ids as JSON keys has different
// fields in each chunk.
const maxListed = 2000

// Learned lists the fields that the newest chunks learned and that mapping would also learn, sorted by path.
func (s *Set) Learned(m *mapping.Mapping) (learned []mapping.Field) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.row) - 1; i >= 0 && len(learned) < maxListed; i-- {
		for c := s.row[i]; c != nil; c = c.old {
			switch {
			case len(c.state.Learned) == 0:
			case c.mapping.String() == m.String(), c.servedByLocked(&c.state).String() == m.String():
				learned = mapping.Union(learned, c.state.Learned)
			case m.Dynamic():
				learned = mapping.Union(learned, mapping.Uncertain(c.state.Learned))
			}
		}
	}
	return learned
}

// Stats is a snapshot of the counters.
func (s *Set) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.stats
	st.Quarantined = make(map[string]int64, len(s.stats.Quarantined))
	maps.Copy(st.Quarantined, s.stats.Quarantined)
	st.Chunks = len(s.row)
	for _, c := range s.row {
		serving := cmp.Or(c.old, c)
		st.Docs += serving.state.Docs
		for _, f := range serving.files {
			st.IndexBytes += f.Bytes
		}
		if c.handle != nil {
			st.Open++
		}
		if c.sealedLocked() {
			st.Sealed++
		} else if c.handle != nil && !c.completeLocked() {
			// Bleve subtracts counters that change while it reads them, so the result may be slightly negative.
			st.MemoryBytes += max(0, int64(c.handle.scorch.MemoryUsed())) + c.retained
		}
	}
	return st
}

// count changes the counters.
func (s *Set) count(change func(st *Stats)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.stats)
}

// abandon counts an abandoned call into Bleve.
func (s *Set) abandon(err error) {
	if errors.Is(err, errStuck) {
		s.count(func(st *Stats) { st.Abandoned++ })
	}
	if err != nil {
		s.opt.Logger.Warn("close index", "dir", s.opt.Dir, "err", err)
	}
}

// begin acquires the writer's gate, and finishes a truncation that failed halfway. Afterward no chunk extends beyond its
// end, and the last chunk is open-ended.
func (s *Set) begin(ctx context.Context) error {
	if err := s.writer.enter(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	closed, end := s.closed, s.row[len(s.row)-1].end
	s.mu.Unlock()
	var err error
	switch {
	case closed:
		err = ErrClosed
	case end != openEnd:
		err = s.append(end, openEnd)
	}
	if err == nil {
		err = s.trimAll(ctx)
	}
	if err != nil {
		s.writer.leave()
	}
	return err
}

// chunks lists the set's chunks. With olds, it includes the old chunks that still serve ranges being rebuilt.
func (s *Set) chunks(olds bool) (list []*chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.row {
		list = append(list, c)
		if olds && c.old != nil {
			list = append(list, c.old)
		}
	}
	return list
}

// Unwritten returns how many documents and deletions a crash would lose in the chunk that continues at offset.
func (s *Set) Unwritten(offset int64) int64 {
	if h := s.handleAt(offset); h != nil {
		return h.unwritten.Load()
	}
	return 0
}

// StartWrite starts to write what Unwritten counts, and does not wait for the disk.
func (s *Set) StartWrite(offset int64) {
	if h := s.handleAt(offset); h != nil {
		h.writes.end()
	}
}

// handleAt returns the open index of the chunk that continues at offset, or nil.
func (s *Set) handleAt(offset int64) *handle {
	c := s.at(offset)
	if c == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.handle
}

// Flush makes everything that is indexed durable.
func (s *Set) Flush(ctx context.Context) error {
	var errs error
	for _, c := range s.chunks(false) {
		if err := c.gate.enter(ctx); err != nil {
			return err
		}
		errs = errors.Join(errs, c.write(ctx))
		c.gate.leave()
	}
	return errs
}

// MakeRoom flushes the data that chunks hold in memory. It skips busy chunks: sealing one takes minutes, and flushes it
// too.
func (s *Set) MakeRoom(ctx context.Context) error {
	var errs error
	for _, c := range s.chunks(false) {
		if c.gate.tryEnter() {
			errs = errors.Join(errs, c.write(ctx))
			c.dropBuilder()
			c.gate.leave()
		}
	}
	return errs
}

// write makes an unsealed chunk durable. The caller holds the gate.
func (c *chunk) write(ctx context.Context) error {
	c.set.mu.Lock()
	h, building := c.handle, c.files == nil && !c.dropped
	c.set.mu.Unlock()
	if h == nil || !building || h.unpersisted.Load() == 0 {
		return nil
	}
	return c.flush(ctx, h)
}

// Close closes all indexes, flushed if ctx allows, and waits for the goroutines of the Set. Readers of views stay valid.
func (s *Set) Close(ctx context.Context) error {
	err := s.Flush(ctx)
	s.end() // stops a Seal, too
	if enterErr := s.writer.enter(context.WithoutCancel(ctx)); enterErr != nil {
		return enterErr
	}
	defer s.writer.leave()
	s.mu.Lock()
	was := s.closed
	s.closed = true
	s.mu.Unlock()
	if was {
		return err
	}
	defer openDirs.Delete(s.opt.Dir)
	for _, c := range s.chunks(true) {
		if enterErr := c.gate.enter(context.WithoutCancel(ctx)); enterErr == nil {
			err = errors.Join(err, c.closeHandle())
			c.gate.leave()
		}
	}
	s.tasks.Wait()
	return err
}
