package log

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Ident names a partition. Its directory is TOPIC-P, in @TENANT for a tenant that is not the default.
type Ident struct {
	Tenant, Topic string
	Partition     int32
	TopicID       uuid.ID // a directory never changes its topic ID
}

// String returns the name for logs and error messages.
func (id Ident) String() string {
	return fmt.Sprintf("%s-%d", checkpointTopic(id.Tenant, id.Topic), id.Partition)
}

func (id Ident) key() checkpointKey {
	return checkpointKey{checkpointTopic(id.Tenant, id.Topic), id.Partition}
}

// Log is one partition on disk. Its methods may be called from any goroutine. End offsets are exclusive.
type Log struct {
	dir  *Dir
	id   Ident
	key  checkpointKey
	path string
	cfg  atomic.Pointer[Config]

	// These may be read without a lock. All but start and hw change only under mu.
	start  atomic.Int64
	end    atomic.Int64
	synced atomic.Int64 // all batches below this offset are on disk
	// recovery is the recovery point: what is below is on disk with its indexes, leader epochs and a
	// snapshot of the producers.
	recovery atomic.Int64
	hw       atomic.Int64
	newest   atomic.Int64 // base offset of the newest segment whose name is durable; 0 while that changes
	// segments is sorted by offset, and the last one is active. The slice is replaced, never modified. It is empty only
	// if the log is quarantined.
	segments   atomic.Pointer[[]*segment]
	listener   atomic.Pointer[func()]
	quarantine atomic.Pointer[error] // the cause, or nil if the log is not quarantined
	suspect    atomic.Bool
	damaged    atomic.Bool // corruption was found in some segment
	unstable   atomic.Bool // producers has transactions that may hold back the last stable offset
	hasAborted atomic.Bool // the log may have aborted transactions, or files about them
	allInSync  atomic.Bool // see SetAllInSync
	doomed     atomic.Bool // it is being removed: checkpoints leave it out
	cleaned    atomic.Int64

	tieredEnd atomic.Int64 // see SetTieredEnd

	purgedBelow, purges atomic.Int64 // see Purged

	deletedEmpty atomic.Pointer[emptyRange] // see DeletedEnd; nil until it is needed
	purgeCheck   atomic.Pointer[func() bool]
	nextPurge    atomic.Int64 // when the next tombstone expires, in ms; 0 until a compaction has found out

	// These are set when the log is opened, and do not change.
	created    bool  // there was no directory
	lack       *Lack // nil if nothing is known to be missing
	savedStart int64 // where the log should begin

	structure sync.Mutex // one structural change at a time; held during I/O
	saving    sync.Mutex // held while the leader epochs are written, and while the directory is renamed
	// layout is held for reading while segment files are looked up and opened by name, for writing while
	// they are renamed.
	layout sync.RWMutex

	mu             sync.Mutex // guards the fields below
	closed         bool
	truncating     bool  // appends are rejected
	generation     int64 // counts truncations, so that a sync that overlaps one can be ignored
	epochs         epochCache
	epochsDirty    bool  // epochs is not saved yet
	namesDirty     int64 // number of segment files created
	namesSynced    int64 // how many of those have durable names
	unflushed      int64 // records since the last sync (flush.messages)
	producers      producerStates
	producerMemory budget.Reservation // for producers
	producerCount  atomic.Int64       // of producers; may be read without the lock
	segmentCount   budget.Reservation // for closed segments
	countedFiles   int64              // what this log has added to space.files
	snapshots      []int64            // offsets of the producer snapshots on disk
	pending        map[int64][]byte   // snapshots taken when segments were closed, not on disk yet

	holds        []int64      // see HoldCompaction; guarded by structure
	compactedTo  atomic.Int64 // how far compaction has got since the log was opened; changed under structure
	commit       commitState  // guarded by the committer
	abortedSaved []byte       // what abortedCheckpoint holds, if that is known; guarded by structure
}

// Ident returns the log's name.
func (l *Log) Ident() Ident { return l.id }

// Path is the log's directory.
func (l *Log) Path() string { return l.path }

func (l *Log) config() *Config { return l.cfg.Load() }

// SetConfig replaces the config. Sizes of segments and indexes apply from the next segment on.
func (l *Log) SetConfig(cfg Config) {
	cfg = cfg.withDefaults()
	if old := l.cfg.Swap(&cfg); old != nil && old.FlushMode != Sync && cfg.FlushMode == Sync {
		l.dir.commits.add(l) // what was appended so far must become durable without a further append
	}
}

// Cleaned returns how often compaction has replaced segments since the log was opened, so that callers can invalidate
// what they derived from it. compacts means that the log may also have been compacted earlier.
func (l *Log) Cleaned() (swaps int64, compacts bool) { return l.cleaned.Load(), l.config().Compact }

// SetAllInSync records whether all replicas of the partition are in sync. Compaction removes markers only then. A
// lagging replica that missed a marker would apply the producer's next marker to the wrong transaction.
func (l *Log) SetAllInSync(all bool) { l.allInSync.Store(all) }

// StartOffset is the first offset of the log.
func (l *Log) StartOffset() int64 { return l.start.Load() }

// EndOffset is the offset that the next record will get. All records below it are written, but not necessarily synced.
func (l *Log) EndOffset() int64 { return l.end.Load() }

// DurableOffset is the offset that this replica may count toward the high watermark (replication.md 8.1). In mode sync
// that is the synced offset, and otherwise the end. It falls only after a truncation, or when the mode changes to sync.
func (l *Log) DurableOffset() int64 {
	if l.config().FlushMode == Sync {
		return l.synced.Load()
	}
	return l.end.Load()
}

// HighWatermark returns the last value given to SetHighWatermark, or else the checkpointed one. It is in [start, end].
func (l *Log) HighWatermark() int64 { return l.hw.Load() }

// SetHighWatermark records how far the log is committed. That limits deletion and compaction, and is checkpointed every
// few seconds.
func (l *Log) SetHighWatermark(hw int64) {
	if l.hw.Swap(hw) != hw {
		l.dir.changed(highWatermarkFile)
	}
}

// SetListener sets a function to call when DurableOffset or StartOffset rises, or the log fails. It is not called for a
// rise that Append itself causes. It runs on any goroutine, without locks. Changes may be coalesced, but a call always
// follows the last one while Dir.Run runs.
func (l *Log) SetListener(f func()) { l.listener.Store(&f) }

func (l *Log) notify() {
	if f := l.listener.Load(); f != nil {
		(*f)()
	}
}

// Failed returns ErrQuarantined or ErrDirFailed if the log cannot accept appends, and otherwise nil.
func (l *Log) Failed() error {
	if err := l.quarantine.Load(); err != nil {
		return *err
	}
	return l.dir.Failed()
}

// Suspect reports whether recovery cut off a tail that may have been acknowledged: the log must not count
// as complete until it has caught up with its peers (replication.md 14.4).
func (l *Log) Suspect() bool { return l.suspect.Load() }

// readable returns why the log cannot be read, or nil. A failed directory can still be read.
func (l *Log) readable() error {
	if err := l.quarantine.Load(); err != nil {
		return *err
	}
	return nil
}

func (l *Log) list() []*segment {
	if p := l.segments.Load(); p != nil {
		return *p
	}
	return nil
}

// floorIndex is the index of the segment that holds or would hold offset, or -1 if it is before all.
func floorIndex(segments []*segment, offset int64) int {
	n, found := slices.BinarySearchFunc(segments, offset, func(s *segment, at int64) int { return cmp.Compare(s.base, at) })
	if found {
		return n
	}
	return n - 1
}

// active is the segment that grows. The caller holds mu.
func (l *Log) activeLocked() *segment {
	list := l.list()
	return list[len(list)-1]
}

// setSegmentsLocked publishes a new list.
func (l *Log) setSegmentsLocked(list []*segment) {
	l.segments.Store(&list)
	l.countSegmentsLocked()
}

// countSegmentsLocked charges the closed segments to the tenant. The active one comes with the partition.
func (l *Log) countSegmentsLocked() {
	l.countFilesLocked()
	if l.closed {
		l.segmentCount.Release()
		return
	}
	l.segmentCount.Set(int64(max(len(l.list())-1, 0)))
}

// SegmentOffsets lists the base offsets of the segments, the first one raised to the start offset.
func (l *Log) SegmentOffsets() []int64 {
	list := l.list()
	offsets := make([]int64, len(list))
	for i, s := range list {
		offsets[i] = s.base
	}
	if len(offsets) == 0 {
		return []int64{l.StartOffset()}
	}
	offsets[0] = max(offsets[0], l.StartOffset())
	return offsets
}

// Size is the bytes of all batches in the log.
func (l *Log) Size() int64 {
	size := int64(0)
	for _, s := range l.list() {
		size += s.size.Load()
	}
	return size
}

// IndexSize is the bytes of the offset and time indexes of all segments.
func (l *Log) IndexSize() int64 {
	size := int64(0)
	for _, s := range l.list() {
		size += s.offsets.entries()*offsetEntrySize + s.times.entries()*timeEntrySize
	}
	return size
}

// EpochEnd answers OffsetForLeaderEpoch: the largest known leader epoch that is not above the asked one
// and the offset at which it ends, or (-1, -1).
func (l *Log) EpochEnd(epoch int32) (foundEpoch int32, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.endFor(epoch, l.end.Load())
}

// EpochAt is the leader epoch in which offset was or would be written, or -1.
func (l *Log) EpochAt(offset int64) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.epochAt(offset)
}

// LatestEpoch is the newest leader epoch the log knows, or -1.
func (l *Log) LatestEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	epoch, _, _ := l.epochs.latest()
	return epoch
}

// StartEpoch records that this replica leads in epoch from the end of the log on. It must return before
// anything is served in that epoch (replication.md 10.7). An epoch older than one that the log has
// seen is ErrStaleEpoch.
//
// The epoch is saved lazily, with its first durable batch, because saving it at once would cost a sync for every
// partition at each start. So a crash can lose only an epoch without durable records. A leader with followers must call
// Sync before it responds to them, because they would remember the epoch.
func (l *Log) StartEpoch(epoch int32) error {
	if err := l.Failed(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	latest, _, _ := l.epochs.latest()
	if epoch < latest {
		return fmt.Errorf("%w: %d, the log has %d", ErrStaleEpoch, epoch, latest)
	}
	if epoch > latest && l.epochs.assign(epoch, l.end.Load()) {
		l.epochsDirty = true
	}
	return nil
}

// ForgetEmptyEpochs drops the leader epochs that have no records here. Call it when the replica becomes a follower,
// because the next leader may not know those epochs.
func (l *Log) ForgetEmptyEpochs() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.epochs.truncateFrom(l.end.Load()) {
		l.epochsDirty = true
	}
}

// saveState saves the leader epochs if they have changed. With names, it also syncs the log's directory.
func (l *Log) saveState(names bool) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	l.mu.Lock()
	if l.closed { // another log may own the directory by now
		l.mu.Unlock()
		return nil
	}
	dirty, epochs := l.epochsDirty, l.epochs
	if dirty {
		epochs = l.epochs.clone()
	}
	l.epochsDirty = false
	l.mu.Unlock()
	var err error
	if names {
		err = l.dir.syncNames(l.path)
	}
	if dirty && err == nil {
		err = l.dir.stateError(epochs.save(l.dir.fs, l.path))
	}
	if dirty && err != nil {
		l.mu.Lock()
		l.epochsDirty = true
		l.mu.Unlock()
	}
	return err
}

// saveCut is saveState after a truncation. On a full disk, the file may keep epochs that begin past the end. That is
// safe, because recovery drops them and no new record becomes durable until the file is saved.
func (l *Log) saveCut() error {
	if err := l.saveState(false); err != nil && l.Failed() != nil {
		return err
	}
	return nil
}

// Producers describes the idempotent producers that the log knows, by id.
func (l *Log) Producers() []ProducerInfo {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.list()
}

// FirstUnstableOffset is the first offset of the oldest transaction that is open, or whose marker is not below the high
// watermark; the end of the log if there is none. It is never below the start offset, although retention can delete part
// of an open transaction.
func (l *Log) FirstUnstableOffset() int64 {
	if !l.unstable.Load() {
		return l.end.Load()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset, ok := l.producers.firstUnstable(l.hw.Load()); ok {
		return max(offset, l.start.Load())
	}
	l.unstable.Store(false)
	return l.end.Load()
}

// HidesPlainRecords reports whether an open transaction is known to hide records that belong to no transaction.
func (l *Log) HidesPlainRecords() bool {
	first := l.FirstUnstableOffset()
	l.mu.Lock()
	defer l.mu.Unlock()
	return first < l.hw.Load() && first < l.producers.plainEnd
}
