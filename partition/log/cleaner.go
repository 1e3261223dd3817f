package log

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// CleanStats describes one compaction of a log.
type CleanStats struct {
	DirtyFrom         int64 // first offset that no earlier compaction had processed
	CleanedTo         int64 // first offset that is still not compacted; the next DirtyFrom
	Keys              int   // distinct keys in [DirtyFrom, CleanedTo)
	SegmentsRead      int
	SegmentsWritten   int // can be fewer than were read, because small segments merge and unchanged ones are kept
	BytesRead         int64
	BytesWritten      int64
	RecordsRead       int64
	RecordsKept       int64
	TombstonesRemoved int64
	BatchesRebuilt    int64
	Duration          time.Duration
}

// compactionConfig holds the topic configs that affect compaction.
type compactionConfig struct {
	segmentBytes    int64 // segment.bytes: how far cleaned segments merge
	indexBytes      int64 // segment.index.bytes
	indexInterval   int64 // index.interval.bytes
	deleteRetention int64 // delete.retention.ms
	minLag          int64 // min.compaction.lag.ms
	maxLag          int64 // max.compaction.lag.ms; math.MaxInt64 is none
	minDirtyRatio   float64
}

// sealedSegment is a segment that gets no more appends, as the cleaner sees it. Its file does not
// change while it is cleaned.
type sealedSegment struct {
	base        int64
	next        int64     // its offsets are [base, next); next is the base of the segment after it
	size        int64     // bytes of its file
	from        int64     // the position at which a scan begins
	largestTime int64     // largest timestamp of its records in ms, record.NoTimestamp if unknown
	firstTime   int64     // largest timestamp of its first batch
	created     time.Time // when it was created or opened; zero if that is not known
	generation  int64     // Log.generation when it was listed; a later truncation invalidates the listing
	corrupt     bool      // it has known corruption, so compaction leaves it as it is

	segment *segment // for its base index; may be nil
}

// dirtiness describes how much a log would gain from compaction (Kafka's LogToClean).
type dirtiness struct {
	from       int64 // first offset that is not compacted yet
	to         int64 // where compaction must end: a segment boundary
	cleanBytes int64
	dirtyBytes int64
	overdue    bool // a record has been dirty for more than max.compaction.lag.ms
	merge      bool // a run is needed even if no segment is dirty: see cleaner.assess
}

// ratio is the dirty share of all bytes that may be compacted.
func (d dirtiness) ratio() float64 {
	if d.dirtyBytes == 0 {
		return 0
	}
	return float64(d.dirtyBytes) / float64(d.dirtyBytes+d.cleanBytes)
}

// due reports whether the log should be compacted now.
func (d dirtiness) due(cfg compactionConfig) bool {
	return d.merge || d.dirtyBytes > 0 && (d.overdue || d.ratio() >= cfg.minDirtyRatio)
}

// assess measures the dirtiness of a log from its sealed segments, which are in order. cleanedTo is the cleaner's
// checkpoint, and is ignored if it is outside the log. stable is the first offset that is not yet committed. Compaction
// stops before the first segment that reaches past stable, or has records younger than min.compaction.lag.ms.
func assess(segments []sealedSegment, cleanedTo, stable int64, cfg compactionConfig, now time.Time) dirtiness {
	if len(segments) == 0 {
		return dirtiness{}
	}
	first, end := segments[0].base, segments[len(segments)-1].next
	d := dirtiness{from: cleanedTo, to: first}
	if cleanedTo < first || cleanedTo > end {
		d.from = first
	}
	nowMs := now.UnixMilli()
	for _, s := range segments {
		if s.next > stable || (cfg.minLag > 0 && s.largestTime > nowMs-cfg.minLag) {
			break
		}
		d.to = s.next
		if s.next <= d.from {
			d.cleanBytes += s.size
			continue
		}
		d.dirtyBytes += s.size
		due := nowMs - cfg.maxLag
		if cfg.maxLag < math.MaxInt64 && (s.firstTime > 0 && s.firstTime < due || !s.created.IsZero() && s.created.UnixMilli() <= due) {
			d.overdue = true
		}
	}
	return d
}

// compaction is one run of the cleaner over one log. It reads sealed segments, writes new ones beside them, and calls
// replace to swap them in.
type compaction struct {
	fs             vfs.FS
	dir            string
	cfg            compactionConfig
	dedupBytes     int64 // maximum memory for the offset map
	budget         *rate.Limiter
	now            time.Time
	newest         map[int64]int64 // see batchFilter
	txns           txnFilter
	keepTombstones bool // see batchFilter

	// replace swaps the segments of group for the .cleaned files, starting with the manifest. If it fails before the
	// manifest is written, the caller removes those files. No aborted record is left below cleanedTo. See batchFilter
	// for purgedBelow.
	replace func(group []sealedSegment, cleanedTo, purgedBelow int64) error

	// checkEpoch is segment.checkPlace and report is Log.judgeRead, for the segment that begins at base. Both may be nil.
	checkEpoch func(base int64, header record.Batch, pos int64) error
	report     func(base int64, err error)

	scanner   batchScanner
	out       []byte
	stats     CleanStats
	nextPurge int64 // batchFilter's, after a run
}

// cleanerLimits are higher than the limits for clients. A batch that is already in the log must not stop the cleaner
// just because it compresses well.
var cleanerLimits = record.Limits{MaxBytes: 256 << 20, MaxRatio: math.MaxInt32}

// errStop ends a scan early without being an error.
var errStop = errors.New("stop")

// run compacts the segments, which are all of the log below d.to, in two passes: the keys of the dirty part are mapped
// to their last offset, then every segment is copied without the records that the map shows to be outdated. Segments are
// replaced in offset order, so a tombstone never disappears before the older values of its key.
func (c *compaction) run(ctx context.Context, segments []sealedSegment, d dirtiness) (CleanStats, error) {
	c.stats = CleanStats{DirtyFrom: d.from, CleanedTo: d.from}
	keys := newOffsetMap(c.dedupBytes)
	mappedTo, err := c.mapKeys(ctx, keys, segments, d)
	if err != nil {
		return c.stats, fmt.Errorf("map keys: %w", err)
	}
	c.stats.Keys = keys.len()
	if mappedTo == d.from && !d.merge {
		return c.stats, nil
	}
	filter := &batchFilter{
		keys:            keys,
		mappedTo:        mappedTo,
		now:             c.now,
		deleteRetention: c.cfg.deleteRetention,
		keepTombstones:  c.keepTombstones,
		nextPurge:       math.MaxInt64,
		newest:          c.newest,
		txns:            c.txns,
		builder:         record.NewBuilder(record.Spec{}),
		stats:           &c.stats,
	}
	for _, group := range groupSegments(segments, mappedTo, c.cfg) {
		if group[0].corrupt { // later tombstones and markers may refer to its records, so they must stay
			filter.keepTombstones, filter.txns.allInSync = true, false
			continue
		}
		if err := c.cleanGroup(ctx, group, filter); err != nil {
			return c.stats, fmt.Errorf("clean segment %d and %d more: %w", group[0].base, len(group)-1, err)
		}
	}
	c.stats.CleanedTo, c.nextPurge = mappedTo, filter.nextPurge
	return c.stats, nil
}

// mapKeys adds the keys in [d.from, d.to) to the map until it is full, and returns the offset that it reached. It skips
// aborted records, which must not replace older values.
func (c *compaction) mapKeys(ctx context.Context, keys *offsetMap, segments []sealedSegment, d dirtiness) (mappedTo int64, err error) {
	mappedTo = d.from
	for _, s := range segments {
		if s.next <= d.from {
			continue
		}
		if s.base >= d.to {
			break
		}
		if s.corrupt {
			mappedTo = s.next
			continue
		}
		err := c.scan(ctx, s, func(b record.Batch) error {
			if b.LastOffset() < d.from || b.IsControl() || c.txns.aborted.Has(b) || !opens(b) {
				return nil
			}
			return b.Each(cleanerLimits, func(r *record.Record) error {
				if r.Key == nil || r.Offset < d.from || keys.put(hashKey(r.Key), r.Offset) {
					return nil
				}
				// The tombstones of a batch share one delete horizon, so compaction stops at the start of this batch.
				// Its keys that are already in the map do no harm. Only a batch that overflows the map by itself is
				// compacted in parts.
				mappedTo = b.BaseOffset()
				if mappedTo <= d.from {
					mappedTo = r.Offset
				}
				return errStop
			})
		})
		if errors.Is(err, errStop) {
			return mappedTo, nil
		}
		if err != nil {
			return mappedTo, err
		}
		mappedTo = s.next
	}
	return mappedTo, nil
}

// opens reports whether all records of b can be decoded. Uncompressed batches were already validated when they were
// produced.
func opens(b record.Batch) bool {
	return b.Codec() == record.None || b.Each(cleanerLimits, func(*record.Record) error { return nil }) == nil
}

// scan reads one segment.
func (c *compaction) scan(ctx context.Context, s sealedSegment, fn func(b record.Batch) error) (err error) {
	f, err := c.fs.OpenFile(segmentPath(c.dir, s.base, ".log"), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	c.scanner.budget = c.budget
	epoch, bases := int32(-1), baseChecker{seg: s.segment}
	err = c.scanner.scan(ctx, f, s.from, s.size, func(b record.Batch, pos int64) error {
		if b.BaseOffset() < s.base || b.NextOffset() > s.next {
			return fmt.Errorf("%w at byte %d: offsets from %d on are not in [%d, %d)", ErrCorrupt, pos, b.BaseOffset(), s.base, s.next)
		}
		if b.LeaderEpoch() != epoch && c.checkEpoch != nil {
			if err := c.checkEpoch(s.base, b, pos); err != nil {
				return err
			}
		}
		epoch = b.LeaderEpoch()
		if err := bases.check(b, pos); err != nil {
			return err
		}
		return fn(b)
	})
	if err != nil && !errors.Is(err, errStop) {
		if c.report != nil {
			c.report(s.base, err)
		}
		return fmt.Errorf("segment %d: %w", s.base, err)
	}
	return err
}

// maxGroupSegments keeps a swap's manifest below maxManifestBytes, and bounds the time for which the swap blocks readers.
const maxGroupSegments = 1000

// canMerge reports whether a run up to end would leave fewer segments, even if it removed no record.
func canMerge(segments []sealedSegment, end int64, cfg compactionConfig) bool {
	return slices.ContainsFunc(groupSegments(segments, end, cfg), func(group []sealedSegment) bool { return len(group) > 1 })
}

// groupSegments divides the segments that begin below end into groups that each fit one segment. A group is limited by
// its size, and by the 31 bits that an index entry has for a relative offset.
func groupSegments(segments []sealedSegment, end int64, cfg compactionConfig) [][]sealedSegment {
	var groups [][]sealedSegment
	start, size := 0, int64(0)
	for i, s := range segments {
		if s.base >= end {
			segments = segments[:i]
			break
		}
		full := size+s.size > cfg.segmentBytes || i-start == maxGroupSegments || s.corrupt || segments[start].corrupt
		if i > start && (full || s.next-segments[start].base > math.MaxInt32) {
			groups = append(groups, segments[start:i])
			start, size = i, 0
		}
		size += s.size
	}
	if start < len(segments) {
		groups = append(groups, segments[start:])
	}
	return groups
}

// cleanGroup replaces one group, unless nothing would change.
func (c *compaction) cleanGroup(ctx context.Context, group []sealedSegment, filter *batchFilter) (err error) {
	out, err := newCleanedSegment(c.fs, c.dir, group[0].base, c.cfg, c.out)
	if err != nil {
		return err
	}
	swapped := false
	defer func() {
		c.out = out.buf
		if !swapped {
			err = errors.Join(err, out.abandon())
		}
	}()
	filter.purgedBelow = 0
	changed, err := c.copyGroup(ctx, group, filter, out)
	if err != nil || !changed {
		return err
	}
	if err := out.finish(ctx, c.budget); err != nil {
		return err
	}
	if err := c.replace(group, filter.mappedTo, filter.purgedBelow); err != nil {
		return err
	}
	swapped = true
	c.stats.SegmentsWritten++
	c.stats.BytesWritten += out.size
	return nil
}

// copyGroup filters the group's batches into out. It keeps the last batch even if it is empty, so that the segment still
// ends where the next one begins. changed is false if the result equals its single source segment and that segment does
// not lack a base index.
func (c *compaction) copyGroup(ctx context.Context, group []sealedSegment, filter *batchFilter, out *cleanedSegment) (changed bool, err error) {
	changed = len(group) > 1
	for i, s := range group {
		c.stats.SegmentsRead++
		c.stats.BytesRead += s.size
		seen, end := int64(0), s.base
		unindexed := s.segment != nil && s.segment.baseEntries == 0 // copied from a leader, or compacted by an earlier release
		err := c.scan(ctx, s, func(b record.Batch) error {
			changed = changed || unindexed && b.BaseOffset() > end
			seen, end = seen+int64(len(b)), b.NextOffset()
			at := len(out.buf)
			var err error
			out.buf, err = filter.apply(out.buf, b, i == len(group)-1 && seen == s.size)
			if err != nil {
				return err
			}
			if kept := len(out.buf) - at; kept == 0 {
				changed = true
				return nil
			}
			changed = changed || record.Batch(out.buf[at:]).CRC() != b.CRC()
			return out.add(ctx, at, c.budget)
		})
		if err != nil {
			return false, err
		}
	}
	return changed, nil
}
