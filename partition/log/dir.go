package log

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// DirOptions configures a Dir. A zero field means its default.
type DirOptions struct {
	Path string // the data directory; made if it is not there
	// Witness is a directory outside Path for checkpoints that reveal lost data in Path: see witness.go. If it is empty,
	// no such checkpoints are kept.
	Witness string
	// FS is where files live. Default the operating system.
	FS vfs.FS
	// Now returns the wall time. Default time.Now.
	Now        func() time.Time
	Logger     *slog.Logger          // nil discards
	Registerer prometheus.Registerer // nil leaves metrics unregistered
	// ClockAhead returns how far Now was ahead of the cluster's time at the start. Retention subtracts it. Nil means 0.
	ClockAhead func() time.Duration
	// BootID identifies the current boot of the kernel, or is empty if unknown. Within one boot,
	// unsynced writes survive a crash of the process.
	BootID string

	// MaxOpenFiles bounds the open segment files that are not in use; each may come with two index
	// files. Default 2000.
	MaxOpenFiles int
	// MaxUsedFiles is a soft limit on the segment files in use, at which appends wait for a sync. Default: no limit.
	MaxUsedFiles int
	// SoftFreeBytes is the free space below which producers are rejected, so that replication, metadata
	// and deletion can go on. Default 5 % of the disk, at most 512 MiB. Negative: no limit.
	SoftFreeBytes int64
	// PromisedBytes returns the free space that counts as used, because another writer depends on it. Nil: none.
	PromisedBytes func() int64
	// Ballast is given up for deletions on a disk without free space, and refilled afterward. Nil: none.
	Ballast *budget.Ballast
	// IndexBytes returns the size of a tenant's search indexes on the same disk. Nil: none.
	IndexBytes func(tenant string) int64
	// ProducerMemory bounds the state of idempotent producers in all logs. Nil sets no limit.
	ProducerMemory *budget.Pool
	// Segments bounds the closed segments of all logs, which cost memory and inodes however small they are. Nil sets no limit.
	Segments *budget.Pool
	// JournalBytes is the size of each of the two files of the commit journal, which are made when they are first needed
	// (log.journal.bytes). Below 64 KiB: there is none.
	JournalBytes int64
	// CheckpointInterval is how often offsets are written to the checkpoint files. Default 5 s.
	CheckpointInterval time.Duration
	// RetentionCheckInterval is how often retention runs (log.retention.check.interval.ms). Default 5 min.
	RetentionCheckInterval time.Duration
	// CleanerInterval returns the pause between two checks for logs to compact (log.cleaner.backoff.ms). The value may
	// change at any time. Default 15 s.
	CleanerInterval func() time.Duration
	// CleanerDedupeBytes is the memory of a compaction (log.cleaner.dedupe.buffer.size). Default 128 MiB.
	CleanerDedupeBytes int64
	// CleanerBytesPerSecond bounds the cleaner's I/O. 0: no limit.
	CleanerBytesPerSecond float64
	// ScrubBytesPerSecond is the rate at which closed segments are checked for corruption (log.scrub.bytes.per.second).
	// With 0, a segment is checked only after a read of it has failed.
	ScrubBytesPerSecond float64
}

func (o DirOptions) withDefaults() DirOptions {
	if o.FS == nil {
		o.FS = vfs.OS{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	orDefault(&o.MaxOpenFiles, 2000)
	orDefault(&o.CheckpointInterval, 5*time.Second)
	orDefault(&o.RetentionCheckInterval, 5*time.Minute)
	if o.CleanerInterval == nil {
		o.CleanerInterval = func() time.Duration { return 15 * time.Second }
	}
	return o
}

// Stop describes how the previous process that used a directory ended (replication.md 14.3). Exactly one field is set.
type Stop struct {
	Clean   bool // it called Close, or there was none
	Intact  bool // it crashed without a reboot, so all its writes survived
	Suspect bool // anything else, and always after a failed sync: acknowledged data may be missing
}

// Dir is one data directory. Its methods may be called from any goroutine; Run at most once.
type Dir struct {
	options  DirOptions
	path     string
	fs       vfs.FS
	freeing  vfs.FS // fs for the changes that lead to more free space, which may use the ballast
	now      func() time.Time
	logger   *slog.Logger
	metrics  *metrics
	id       uuid.ID
	previous Stop
	run      runInfo
	sameBoot bool
	started  time.Time            // the value of now() when the directory was opened
	elapsed  func() time.Duration // monotonic time since started
	lock     io.Closer
	caseless bool // see IgnoresCase

	compactionOverdue atomic.Int64 // a time.Duration; see enforceLag

	files      *fileCache
	commits    *commitQueue
	writeback  writeback
	journal    *journal
	saved      *checkpoints
	cleaner    *cleaner
	scrubber   *scrubber
	allowance  rate.Bucket // see walkToServe
	names      nameSyncer  // syncs path
	listed     nameSyncer  // syncs the witness directory
	told       atomic.Bool // the cluster has registered this incarnation; see witness.go
	failure    atomic.Pointer[error]
	marked     atomic.Bool               // the failure is recorded on disk, and the listeners were notified
	syncing    atomic.Pointer[time.Time] // when the current group commit began; nil if none is running
	space      space
	full       atomic.Bool // free space is below the soft limit
	haveRolled chan struct{}

	mu      sync.Mutex // guards the fields below
	closed  bool
	logs    map[checkpointKey]*Log // nil while a log is being opened
	found   map[checkpointKey]foundLog
	strays  map[Ident]string // directories that were moved aside and can be restored
	damaged map[string]Ident // by path, the directories that SetAside has renamed
	rolled  []*Log           // have closed segments above their recovery point
	unlinks []unlink
}

// ID returns the directory's random storage ID. A replaced or wiped directory has a different one.
func (d *Dir) ID() uuid.ID { return d.id }

// PreviousStop returns how the previous process ended.
func (d *Dir) PreviousStop() Stop { return d.previous }

// Usage returns the disk's capacity and free space.
func (d *Dir) Usage() (vfs.Usage, error) { return d.fs.Usage(d.path) }

// Failed returns the error that failed the directory in this run, wrapping ErrDirFailed, or nil.
func (d *Dir) Failed() error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// fail marks the directory as failed until a restart, and returns the resulting error. It notifies the listeners of all
// logs, and tries to leave a marker file for the next start.
func (d *Dir) fail(cause error) error {
	err := fmt.Errorf("%w: %w", ErrDirFailed, cause)
	if errors.Is(cause, ErrDirFailed) {
		err = cause
	}
	if d.failure.CompareAndSwap(nil, &err) {
		d.logger.Error("the data directory has failed; nothing in it is acknowledged any more", "path", d.path, "err", cause)
		d.commits.signal()
	}
	return d.Failed()
}

// stateError classifies an error from writing or renaming files. If disk space, descriptors or memory ran out, nothing
// was changed and the operation can be retried. Any other error fails the directory.
func (d *Dir) stateError(err error) error {
	switch {
	case err == nil, errors.Is(err, ErrDirFailed), errors.Is(err, ErrDiskFull):
		return err
	case vfs.NoSpace(err):
		d.metrics.diskFull.Inc()
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	case vfs.Passing(err):
		return err
	}
	return d.fail(err)
}

func (d *Dir) failureToAnnounce() bool { return d.failure.Load() != nil && !d.marked.Load() }

// announceFailure tries to write the marker file, and notifies every log's listener.
func (d *Dir) announceFailure() {
	d.marked.Store(true)
	if err := d.markFailed(); err != nil {
		d.logger.Error("the failure could not be recorded", "path", d.path, "err", err)
	}
	for _, l := range d.openLogs() {
		l.notify()
	}
}

// openLogs lists the logs in no order.
func (d *Dir) openLogs() []*Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	logs := make([]*Log, 0, len(d.logs))
	for _, l := range d.logs {
		if l != nil {
			logs = append(logs, l)
		}
	}
	return logs
}

func (d *Dir) countLogs() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.logs)
}

// Logs lists the partitions on disk whose topic id is known, open or not, by name.
func (d *Dir) Logs() []Ident {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := map[checkpointKey]Ident{}
	for key, f := range d.found {
		if f.known {
			ids[key] = f.ident
		}
	}
	for key, l := range d.logs {
		if l != nil {
			ids[key] = l.id
		}
	}
	list := slices.Collect(maps.Values(ids))
	slices.SortFunc(list, compareIdents)
	return list
}

// Close syncs all logs with their indexes and producer snapshots, writes the checkpoints, and then writes the clean
// shutdown marker, so that the next start needs no recovery. Run must have returned. A failed directory is closed
// without any writes.
func (d *Dir) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	d.mu.Unlock()
	var err error
	if d.Failed() == nil {
		d.options.Ballast.ReleaseForMetadata(0) // the checkpoints
		err = d.journal.retire()
	}
	var work errgroup.Group
	work.SetLimit(parallelSyncs)
	var unfinished atomic.Bool // some log is synced, but will need recovery at the next start
	for _, l := range d.openLogs() {
		work.Go(func() error {
			ragged := l.cutFailedWrite() != nil
			if l.Failed() == nil && (ragged || l.recovery.Load() < l.end.Load() && !d.maySnapshot()) {
				unfinished.Store(true)
				return errors.Join(l.Sync(), l.close(false))
			}
			return l.close(l.Failed() == nil)
		})
	}
	err = errors.Join(err, work.Wait(), d.journal.close())
	if failed := d.Failed(); failed != nil {
		if d.failureToAnnounce() {
			d.announceFailure()
		}
		return errors.Join(failed, d.lock.Close())
	}
	if err == nil && unfinished.Load() {
		d.logger.Warn("the disk is too full for producer snapshots; all records are synced, and the next start recovers the logs")
		err = d.writeCheckpoints(checkpointFiles...)
	} else if err == nil {
		err = d.writeStopped()
	}
	return errors.Join(err, d.lock.Close())
}

// writeStopped writes the checkpoints and the clean shutdown marker.
func (d *Dir) writeStopped() error {
	if err := d.writeCheckpoints(checkpointFiles...); err != nil {
		return err
	}
	if err := removeIfThere(d.fs, filepath.Join(d.path, failedFile)); err != nil {
		return err
	}
	return writeCleanShutdown(d.fs, d.path, unknownBrokerEpoch)
}
