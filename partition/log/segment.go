package log

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

const (
	logSuffix       = ".log"
	indexSuffix     = ".index"
	timeIndexSuffix = ".timeindex"
	txnIndexSuffix  = ".txnindex"
	deletedSuffix   = ".deleted"
	baseNameLength  = 20 // digits
)

// segment is one file of batches, named by the offset at which it begins, with its indexes. The last
// one of a log is active: only it grows. Offsets of a segment are [base, base of the next).
type segment struct {
	log     *Log
	base    int64
	dir     string
	fs      vfs.FS
	file    *handle
	offsets *offsetIndex
	times   *timeIndex
	aborted abortList
	// size is the number of bytes in complete batches; readers stop there. It is written under Log.mu, and may be read
	// without a lock.
	size atomic.Int64
	// preallocated is set before the segment is published. It is 0 for a segment of an earlier run.
	preallocated int64

	damaged    atomic.Pointer[[]damage] // sorted ranges that readers must not get; see condemn
	readFailed atomic.Bool              // a read has failed and triggered a scrub

	// The bytes [0, inherited) were there when the segment was opened. Reads have checked all headers below headersVerified.
	inherited       int64
	headersVerified atomic.Int64
	baseEntries     int         // in the base index of those bytes; 0 if there is none
	timeVerified    atomic.Bool // largest comes from the batches, or was compared with them

	opened   time.Duration // Dir.elapsed when it was created or opened; the segment before it has not grown since
	interval int64         // index.interval.bytes when the segment was opened
	sealed   atomic.Bool   // closed to appends; its indexes can then be rebuilt during reads
	indexing sync.Mutex    // guards checked; held while the indexes are rebuilt
	checked  indexCheck

	// syncedIndex counts the entries of both indexes that are on disk; -1 if their files have to be synced
	// whatever they hold. Guarded by Log.structure.
	syncedIndex int64

	journalled [2]bool // whether each journal file may hold the only durable copy of some of its data; guarded by journal.mu

	// guarded by Log.mu
	created     time.Time // when it was created or opened
	jitter      time.Duration
	pinned      bool  // the file is kept open for a pending sync
	ragged      bool  // the file has bytes of a failed write after size; see Log.undoWriteLocked
	syncedSize  int64 // bytes that are durable, either in the file or in the journal
	writtenBack int64 // see writeback
	sinceEntry  int64 // bytes since the last index entry
	largest     timeAt
	largestOK   bool  // largest is known
	firstTime   int64 // largest timestamp of the first batch; record.NoTimestamp if none or unknown
}

// timeAt is a timestamp in ms and the last offset of the batch that has it.
type timeAt struct{ ts, offset int64 }

// newSegment describes a segment whose files exist or are about to.
func newSegment(l *Log, base int64) (*segment, error) {
	cfg := l.config()
	s := &segment{log: l, base: base, dir: l.path, fs: l.dir.fs, interval: cfg.IndexIntervalBytes, created: l.dir.now(), firstTime: record.NoTimestamp}
	s.largest = timeAt{record.NoTimestamp, base}
	s.opened = l.dir.elapsed()
	if cfg.SegmentJitter > 0 {
		s.jitter = rand.N(cfg.SegmentJitter)
	}
	s.file = l.dir.files.handle(s.path(logSuffix), s.releaseIndexes, s.spareIndexes)
	var err error
	s.offsets, err = openOffsetIndex(s.fs, s.path(indexSuffix), base, cfg.SegmentIndexBytes)
	if err != nil {
		return nil, err
	}
	s.times, err = openTimeIndex(s.fs, s.path(timeIndexSuffix), base, cfg.SegmentIndexBytes)
	if err != nil {
		return nil, err
	}
	s.offsets.segment, s.times.segment = s.file, s.file
	return s, nil
}

// createSegment creates the files of a new, empty segment. The caller must sync the log's directory before any record in
// it is acknowledged.
func createSegment(l *Log, base int64) (*segment, error) {
	s, err := newSegment(l, base)
	if err != nil {
		return nil, err
	}
	// Existing indexes of that name are left over from a truncation.
	if s.offsets.exists() || s.times.exists() {
		s.syncedIndex = -1
		if err := errors.Join(s.offsets.reset(), s.times.reset()); err != nil {
			return nil, err
		}
	}
	f, err := s.fs.OpenFile(s.path(logSuffix), os.O_CREATE|os.O_RDWR|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	if cfg := l.config(); cfg.Preallocate {
		if err := l.dir.preallocate(s, f, cfg.SegmentBytes); err != nil {
			return nil, errors.Join(err, f.Close(), s.fs.Remove(s.path(logSuffix)))
		}
	}
	s.checked, s.largestOK = indexGood, true
	s.timeVerified.Store(true)
	s.file.adopt(f)
	s.file.release()
	return s, nil
}

// unsynced reports whether the segment has data that is not durable yet. The caller holds Log.mu.
func (s *segment) unsynced() bool { return s.size.Load() > s.syncedSize }

func (s *segment) path(suffix string) string { return segmentPath(s.dir, s.base, suffix) }

// unpin releases the file if it was kept open for a pending sync. The caller holds Log.mu.
func (s *segment) unpin() {
	if s.pinned {
		s.pinned = false
		s.file.release()
	}
}

// releaseIndexes gives back the handles of the indexes. What it fails to write is rebuilt by recovery.
func (s *segment) releaseIndexes() { _ = errors.Join(s.offsets.release(), s.times.release()) }

// spareIndexes closes the open files of the indexes that are not in use.
func (s *segment) spareIndexes() {
	s.offsets.spare()
	s.times.spare()
}

// noteAppended brings indexes and times up to date with the batch that was written at pos. An index
// that cannot take an entry only makes lookups scan further.
//
// An entry is due when more than the interval was appended since the last one, as in Kafka. Entries
// depend on the batches alone, so that a rebuild gives the same ones.
func (s *segment) noteAppended(b record.Batch, pos int64) error {
	if ts := b.MaxTimestamp(); ts > s.largest.ts {
		s.largest = timeAt{ts, b.LastOffset()}
	}
	if pos == 0 {
		s.firstTime = b.MaxTimestamp()
	}
	var err error
	if s.sinceEntry > s.interval {
		err = errors.Join(s.offsets.append(b.LastOffset(), pos), s.times.maybeAppend(s.largest.ts, s.largest.offset))
		s.sinceEntry = 0
	}
	s.sinceEntry += int64(b.Size())
	return err
}

// seal ends the growth of the segment. The time index gets its last entry, which retention and searches
// by time rely on.
func (s *segment) seal() error {
	s.sealed.Store(true)
	return s.times.seal(s.largest.ts, s.largest.offset)
}

// rollDue reports whether the segment must be closed before an append of the given size, last offset and largest
// timestamp. An empty segment is never closed.
func (s *segment) rollDue(cfg *Config, bytes int, last, ts int64, now time.Time) bool {
	size := s.size.Load()
	if size == 0 {
		return false
	}
	if size+int64(bytes) > cfg.SegmentBytes || last-s.base > math.MaxInt32 || s.offsets.full() || s.times.full() {
		return true
	}
	age := now.Sub(s.created)
	if s.firstTime != record.NoTimestamp && ts != record.NoTimestamp {
		age = time.UnixMilli(ts).Sub(time.UnixMilli(s.firstTime)) // saturates
	}
	return age > cfg.SegmentMs-s.jitter
}

// largestTime returns the largest timestamp of the segment. The caller holds Log.mu.
func (s *segment) largestTime() (timeAt, error) {
	if s.largestOK {
		return s.largest, nil
	}
	if !s.indexesUsable() {
		return timeAt{}, fmt.Errorf("%w: %s", errIndexInvalid, s.path(timeIndexSuffix))
	}
	ts, offset, err := s.times.last()
	if err != nil {
		return timeAt{}, err
	}
	s.largest, s.largestOK = timeAt{ts, offset}, true
	return s.largest, nil
}

// indexesUnsynced reports whether an index has entries that may not be on disk.
func (s *segment) indexesUnsynced() bool {
	return s.offsets.entries()+s.times.entries() != s.syncedIndex
}

// syncIndexes makes both indexes durable. The caller holds Log.structure.
func (s *segment) syncIndexes() error {
	entries := s.offsets.entries() + s.times.entries()
	if err := errors.Join(s.offsets.sync(), s.times.sync()); err != nil {
		return err
	}
	s.syncedIndex = entries
	return nil
}

// close gives back all handles; the segment is not used any more.
func (s *segment) close() error {
	s.file.retire()
	return errors.Join(s.offsets.close(), s.times.close())
}

// markDeleted renames the files so that recovery ignores them, and returns the new names. They are unlinked later,
// because readers may still use them. The caller holds Log.layout for writing.
func (s *segment) markDeleted() (names []string, err error) {
	s.file.retire()
	errs := []error{s.offsets.discard(), s.times.discard()}
	for _, suffix := range []string{logSuffix, indexSuffix, timeIndexSuffix, txnIndexSuffix, baseIndexSuffix} {
		name := s.path(suffix)
		switch err := s.fs.Rename(name, name+deletedSuffix); {
		case err == nil:
			names = append(names, name+deletedSuffix)
		case vfs.NoSpace(err): // unlinking needs none, and a full disk would not wait for readers anyway
			errs = append(errs, removeIfThere(s.fs, name))
		case !errors.Is(err, fs.ErrNotExist):
			errs = append(errs, err)
		}
	}
	return names, errors.Join(errs...)
}

// remove unlinks the files at once: they were never readable, or nothing can be reading them.
func (s *segment) remove() error {
	s.file.retire()
	errs := []error{s.offsets.discard(), s.times.discard()}
	for _, suffix := range []string{logSuffix, indexSuffix, timeIndexSuffix, txnIndexSuffix, baseIndexSuffix} {
		errs = append(errs, removeIfThere(s.fs, s.path(suffix)))
	}
	return errors.Join(errs...)
}

// parseBase reads the base offset off a file name of the form 00000000000000000042<suffix>.
func parseBase(name, suffix string) (int64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != baseNameLength {
		return 0, false
	}
	base, err := strconv.ParseInt(digits, 10, 64)
	return base, err == nil && base >= 0
}

// corrupt describes damage in the segment's file.
func (s *segment) corrupt(pos int64, err error) error {
	return &CorruptError{File: filepath.Join(filepath.Base(s.dir), fmt.Sprintf("%020d%s", s.base, logSuffix)), Pos: pos, Err: err}
}
