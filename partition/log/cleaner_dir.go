package log

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/wire/record"
)

// defaultDedupeBytes is the default of log.cleaner.dedupe.buffer.size, enough for 4.4 million keys in a run.
const defaultDedupeBytes = 128 << 20

// cleaner compacts the logs of a directory one at a time, and remembers its progress in each. Each Dir has one in its
// cleaner field, created by newCleaner when the Dir is opened. The Dir's maintenance calls cleanDue. Call lower before
// truncating, resetting or removing a log.
type cleaner struct {
	dir        *Dir
	file       string // the checkpoint
	dedupBytes int64
	budget     *rate.Limiter
	turn       chan struct{} // holds a token while no compaction runs
	writing    sync.Mutex    // held while file is written

	mu        sync.Mutex // guards the fields below
	cleanedTo map[checkpointKey]int64
	refused   map[*Log]error // logs whose compaction fails permanently; retried after a restart
}

// newCleaner loads the cleaner's checkpoint from path. If that is corrupt, all logs count as dirty, which only costs
// time. dedupBytes bounds the memory of a run (log.cleaner.dedupe.buffer.size; 0 is its default) and bytesPerSecond its
// reads and writes (log.cleaner.io.max.bytes.per.second; 0 is no limit).
func newCleaner(d *Dir, path string, dedupBytes int64, bytesPerSecond float64) (*cleaner, error) {
	c := &cleaner{
		dir:        d,
		file:       filepath.Join(path, cleanerCheckpoint),
		dedupBytes: dedupBytes,
		budget:     rate.NewLimiter(bytesPerSecond),
		turn:       make(chan struct{}, 1),
		refused:    map[*Log]error{},
	}
	if dedupBytes <= 0 {
		c.dedupBytes = defaultDedupeBytes
	}
	c.turn <- struct{}{}
	cleanedTo, err := readCheckpoint(d.fs, c.file)
	switch {
	case errors.Is(err, errStateFile):
		d.logger.Warn("the cleaner's checkpoint cannot be read; logs are compacted from their start", "err", err)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	c.cleanedTo = cleanedTo
	if cleanedTo == nil {
		c.cleanedTo = map[checkpointKey]int64{}
	}
	return c, nil
}

// Compact runs the cleaner over the log's closed segments now, however clean they are, unless compaction
// is off. It waits for a compaction that runs in the same directory. Offsets do not change.
func (l *Log) Compact(ctx context.Context) (CleanStats, error) {
	if !l.config().Compact {
		return CleanStats{}, fmt.Errorf("%s is not compacted: cleanup.policy says so", l.id)
	}
	return l.dir.cleaner.compact(ctx, l)
}

// cleanDue compacts the logs that are due, the dirtiest first, until none is or ctx ends.
func (c *cleaner) cleanDue(ctx context.Context) error {
	done, stuck := map[*Log]bool{}, ""
	defer func() { c.dir.space.uncompacted.Store(&stuck) }()
	for ctx.Err() == nil {
		l := c.dirtiest(done)
		if l == nil {
			return nil
		}
		done[l] = true // if its map was too small for all keys, the rest waits for the next round
		if _, err := c.compact(ctx, l); err != nil && ctx.Err() == nil && !errors.Is(err, ErrClosed) && !errors.Is(err, errHeld) {
			c.dir.logger.Warn("compaction failed", "log", l.id.String(), "err", err)
			if errors.Is(err, ErrDiskFull) {
				stuck = fmt.Sprintf("compaction of %s has no room to copy a segment", l.id)
			}
			if err := c.dir.Failed(); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// dirtiest returns the log that gains most from compaction, of those that are due and not in done, or
// nil. One that is overdue comes before all that are not.
func (c *cleaner) dirtiest(done map[*Log]bool) *Log {
	var best *Log
	var bestRatio float64
	for _, l := range c.dir.openLogs() {
		if !l.config().Compact || done[l] || c.refusal(l) != nil || l.isHeld() {
			continue
		}
		_, d, err := c.assess(l)
		if err != nil {
			c.dir.logger.Warn("cannot tell whether to compact", "log", l.id.String(), "err", err)
			continue
		}
		ratio := d.ratio()
		if d.overdue {
			ratio++
		}
		if d.due(compactionConfigOf(l.config())) && (best == nil || ratio > bestRatio) {
			best, bestRatio = l, ratio
		}
	}
	return best
}

func (c *cleaner) refusal(l *Log) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refused[l]
}

// isShortOfSegments reports whether rolls are stopped, or may soon be, by the tenant's limit of segments or by inodes.
func (l *Log) isShortOfSegments() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segmentCount.Crowded() || l.dir.postponesRolls()
}

// offsetOf returns how far a log is compacted.
func (c *cleaner) offsetOf(l *Log) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cleanedTo[l.key]
}

// assess measures one log.
func (c *cleaner) assess(l *Log) ([]sealedSegment, dirtiness, error) {
	segments, err := l.sealedSegments()
	if err != nil {
		return nil, dirtiness{}, err
	}
	stable := min(l.HighWatermark(), l.FirstUnstableOffset())
	cfg := l.mergingWithinRoom()
	now := c.dir.retentionClock()
	d := assess(segments, c.offsetOf(l), stable, cfg, now)
	// Compaction groups segments by their sizes before it runs, so segments that it empties are merged only by the next
	// run. That run normally waits for a new closed segment, which never comes while rolls are blocked by a limit.
	d.merge = d.to >= d.from && l.isShortOfSegments() && canMerge(segments, d.to, cfg)
	d.merge = d.merge || d.to >= d.from && d.cleanBytes > 0 && l.tombstonesExpired(now)
	return segments, d, nil
}

// compact waits for l's turn, runs one compaction of l, and writes the checkpoint.
func (c *cleaner) compact(ctx context.Context, l *Log) (CleanStats, error) {
	select {
	case <-ctx.Done():
		return CleanStats{}, ctx.Err()
	case <-c.turn:
	}
	defer func() { c.turn <- struct{}{} }()
	if err := l.Failed(); err != nil {
		return CleanStats{}, err
	}
	l.mu.Lock()
	closed, newest := l.closed, l.producers.lastOffsets()
	l.mu.Unlock()
	if closed {
		return CleanStats{}, ErrClosed
	}
	segments, d, err := c.assess(l)
	if err != nil || d.to <= d.from && !d.merge {
		return CleanStats{DirtyFrom: d.from, CleanedTo: d.from}, err
	}
	txns, err := l.txnFilterBelow(d.to)
	if err != nil {
		return CleanStats{}, fmt.Errorf("compact %s: %w", l.id, err)
	}
	run := &compaction{
		fs:             cleanerFS{c.dir.fs, l},
		dir:            l.path,
		cfg:            l.mergingWithinRoom(),
		dedupBytes:     c.dedupBytes,
		budget:         c.budget,
		now:            c.dir.retentionClock(),
		newest:         newest,
		txns:           txns,
		keepTombstones: !l.mayPurge(),
		replace:        l.replaceSegments,
		checkEpoch:     l.checkPlaceIn,
		report:         l.reportIn,
	}
	started := c.dir.now()
	stats, err := run.run(ctx, segments, d)
	stats.Duration = c.dir.now().Sub(started)
	if err != nil {
		c.noteFailure(l, err)
		return stats, fmt.Errorf("compact %s: %w", l.id, err)
	}
	l.nextPurge.Store(run.nextPurge)
	c.dir.logger.Info("compacted log", "log", l.id.String(), "from", stats.DirtyFrom, "to", stats.CleanedTo, "keys", stats.Keys,
		"records", stats.RecordsRead, "kept", stats.RecordsKept, "read_bytes", stats.BytesRead, "written_bytes", stats.BytesWritten, "took", stats.Duration)
	return stats, c.checkpoint(l, segments[0].generation, stats.CleanedTo)
}

// noteFailure stops the cleaner from retrying a log that it cannot decode. Disk corruption does not count: it has been
// reported, and the next run skips that segment.
func (c *cleaner) noteFailure(l *Log, err error) {
	if errors.Is(err, ErrCorrupt) {
		return
	}
	if errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrInvalid) || errors.Is(err, record.ErrTooLarge) || errors.Is(err, record.ErrUnsupported) {
		c.mu.Lock()
		c.refused[l] = err
		c.mu.Unlock()
	}
}

// checkpoint records how far l is compacted. It does nothing if l was truncated or removed meanwhile, because that would
// undo the effect of lower.
func (c *cleaner) checkpoint(l *Log, generation, cleanedTo int64) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	l.mu.Lock()
	void := l.closed || l.generation != generation
	l.mu.Unlock()
	if void {
		return nil
	}
	c.mu.Lock()
	c.cleanedTo[l.key] = cleanedTo
	c.mu.Unlock()
	return c.writeCheckpoint()
}

// lower moves the log's checkpoint back to end. Call it before truncating a log, and with 0 before removing or resetting
// one. Otherwise new records would count as already compacted, and a tombstone could be removed while older values of
// its key remain.
func (c *cleaner) lower(l *Log, end int64) error {
	c.mu.Lock()
	known := c.cleanedTo[l.key]
	if end > 0 {
		c.cleanedTo[l.key] = min(known, end)
	} else {
		delete(c.cleanedTo, l.key)
	}
	delete(c.refused, l)
	c.mu.Unlock()
	if known <= end {
		return nil
	}
	return c.writeCheckpoint()
}

// forget removes logs that are about to be deleted from the checkpoint, with one write. If the write fails, the entries
// stay, and lower retries and reports the error.
func (c *cleaner) forget(logs []*Log) {
	dropped := map[checkpointKey]int64{}
	c.mu.Lock()
	for _, l := range logs {
		if offset, ok := c.cleanedTo[l.key]; ok {
			dropped[l.key] = offset
			delete(c.cleanedTo, l.key)
		}
	}
	c.mu.Unlock()
	if len(dropped) > 0 && c.writeCheckpoint() != nil {
		c.mu.Lock()
		maps.Copy(c.cleanedTo, dropped)
		c.mu.Unlock()
	}
}

func (c *cleaner) writeCheckpoint() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.mu.Lock()
	offsets := maps.Clone(c.cleanedTo)
	c.mu.Unlock()
	if err := writeCheckpoint(c.dir.fs, c.file, offsets); err != nil {
		return fmt.Errorf("write the cleaner's checkpoint: %w", c.dir.stateError(err))
	}
	return nil
}

// mergingWithinRoom returns the log's compactionConfig, with merged segments no larger than half of the free space. The old
// segments are deleted only when their replacement is complete, so a large merge could never free a full disk.
func (l *Log) mergingWithinRoom() compactionConfig {
	cfg := compactionConfigOf(l.config())
	if l.dir.space.reserve.Load() > 0 {
		cfg.segmentBytes = min(cfg.segmentBytes, max(l.dir.space.free.Load()/2, minEarlyRollBytes))
	}
	return cfg
}

func compactionConfigOf(cfg *Config) compactionConfig {
	c := compactionConfig{
		segmentBytes:    cfg.SegmentBytes,
		indexBytes:      cfg.SegmentIndexBytes,
		indexInterval:   cfg.IndexIntervalBytes,
		deleteRetention: cfg.DeleteRetention.Milliseconds(),
		minLag:          cfg.MinCompactionLag.Milliseconds(),
		maxLag:          math.MaxInt64,
		minDirtyRatio:   cfg.MinCleanableRatio,
	}
	if cfg.MaxCompactionLag > 0 {
		c.maxLag = max(1, int64(cfg.MaxCompactionLag/time.Millisecond))
	}
	return c
}
