package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// savedOffsets holds the checkpointed offsets of one log. Zero also means unknown.
type savedOffsets struct {
	recovery      int64 // recovery point
	synced        int64 // the batches below are on disk; at least recovery
	start         int64
	highWatermark int64

	// These come from the external checkpoints.
	listed   bool // the log had a directory
	aborted  bool // it had aborted transactions
	knownEnd int64
	// knownSegment is where the newest segment begins.
	knownSegment int64
}

// recovery holds the state while one log is being opened.
type recovery struct {
	savedOffsets
	sequence
	log         *Log
	epochs      []epochEntry    // where a new leader epoch was met above the recovery point
	producers   *producerStates // after the batches checked so far; nil before the first
	complete    bool            // all batches were checked, from the very first on
	torn        bool            // a tail was cut off
	suspected   bool            // the truncated tail may have been acknowledged
	corruptTail error           // why that tail is corrupt, if a crash cannot explain it
	fresh       bool            // the log has just been created; the caller syncs its names
	gap         *Lack           // a gap between scanned segments, or nil
	emptied     bool            // there was no segment at all
	unscanned   int             // number of segments that are entirely below the recovery point
}

// recover opens the log's files: it verifies the batches from the recovery point on, cuts off a torn tail, and brings
// indexes, leader epochs and producers in line with what is there (replication.md 14.4). Corruption below the synced
// offset quarantines the log, and leaves its files unchanged. A returned error is an I/O error, not corruption.
func (l *Log) recover(saved savedOffsets, fresh bool) error {
	saved.synced = max(saved.synced, saved.recovery)
	l.hasAborted.Store(saved.aborted)
	r := &recovery{savedOffsets: saved, sequence: sequence{lastEpoch: -1}, log: l, fresh: fresh}
	err := r.run()
	if errors.Is(err, errIndexInvalid) { // recovery builds the index from the batches, so this means that their offsets are out of order
		err = &CorruptError{File: l.path, Err: err}
	}
	if _, ok := errors.AsType[*CorruptError](err); !ok {
		return err
	}
	l.quarantineFor(err, saved)
	return nil
}

// quarantineFor ends the opening of a corrupt log. Its checkpoints keep their values.
func (l *Log) quarantineFor(err error, saved savedOffsets) {
	cause := fmt.Errorf("%w: %w", ErrQuarantined, err)
	l.quarantine.Store(&cause)
	l.start.Store(saved.start)
	l.end.Store(max(saved.start, saved.synced))
	l.synced.Store(saved.synced)
	l.recovery.Store(saved.recovery)
	l.hw.Store(saved.highWatermark)
	l.dir.metrics.quarantined.Inc()
	l.dir.logger.Error("log is corrupt in synced data and is not served", "log", l.id.String(), "err", err)
}

func (r *recovery) run() error {
	l := r.log
	list, err := r.openSegments()
	if err != nil {
		return err
	}
	l.setSegmentsLocked(list) // all of them, so that close finds their files
	if err := l.recoverAborted(r.recovery); err != nil {
		return err
	}
	list, gone := r.scan(list)
	if gone.err != nil {
		return gone.err
	}
	l.setSegmentsLocked(list)
	if r.end < r.synced && r.start <= r.end {
		return r.lost(list[len(list)-1])
	}
	if r.torn {
		if err := r.cut(list[len(list)-1], gone.segments); err != nil {
			return err
		}
	}
	l.end.Store(r.end)
	l.start.Store(max(r.start, list[0].base))
	if list[0].base > r.start {
		l.dir.changed(logStartFile)
	}
	l.recovery.Store(min(max(r.recovery, list[0].base), r.end))
	l.synced.Store(min(r.synced, r.end))
	if r.start > r.end {
		if err := r.restart(); err != nil {
			return err
		}
	}
	l.newest.Store(min(r.knownSegment, l.activeLocked().base))
	l.savedStart = r.start
	if l.lack == nil {
		l.lack, err = r.missing()
		if err != nil {
			return err
		}
	}
	return r.finish()
}

// lost is the error for a log that ends below what was synced.
func (r *recovery) lost(last *segment) error {
	return last.corrupt(last.size.Load(), fmt.Errorf("%w: log ends at offset %d, but everything below %d was synced", record.ErrCorrupt, r.end, r.synced))
}

// openSegments opens the segments, and removes obsolete files: unfinished swaps and state files, indexes without a
// segment, and segments below the start.
func (r *recovery) openSegments() ([]*segment, error) {
	l := r.log
	names, err := l.listFiles()
	if err != nil {
		return nil, err
	}
	var list []*segment
	for _, name := range names {
		if name == abortedCheckpoint || strings.HasSuffix(name, txnIndexSuffix) {
			l.hasAborted.Store(true)
		}
		base, ok := parseBase(name, logSuffix)
		if !ok {
			continue
		}
		s, err := openSegment(l, base)
		if err != nil {
			return nil, err
		}
		_, s.aborted.stale = slices.BinarySearch(names, strings.TrimSuffix(name, logSuffix)+txnIndexSuffix) // stale until it has been loaded
		if _, compacted := slices.BinarySearch(names, strings.TrimSuffix(name, logSuffix)+baseIndexSuffix); compacted {
			if err := s.openBaseIndex(); err != nil {
				return nil, err
			}
		}
		list = append(list, s)
	}
	for len(list) > 1 && list[1].base <= r.start { // a retention that was not finished
		if err := list[0].remove(); err != nil {
			return nil, err
		}
		list = list[1:]
	}
	if len(list) > 0 {
		return list, nil
	}
	// A new log has no segments, and its first one is created here. If data had been synced, all segments were lost.
	if r.synced > r.start {
		return nil, &CorruptError{File: l.path, Err: fmt.Errorf("%w: no segments, but everything below offset %d was synced", record.ErrCorrupt, r.synced)}
	}
	s, err := createSegment(l, r.start)
	if err != nil {
		return nil, err
	}
	r.emptied = !r.fresh
	if r.emptied {
		l.namesDirty++
	}
	return []*segment{s}, nil
}

// listFiles finishes or undoes compactions, lists the directory, and removes or registers each file that is not a
// segment.
func (l *Log) listFiles() ([]string, error) {
	entries, err := l.dir.fs.ReadDir(l.path)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasSuffix(e.Name(), swapSuffix) || strings.HasSuffix(e.Name(), splitSuffix) || strings.HasSuffix(e.Name(), cleanedSuffix)
	}) {
		err := recoverSwaps(l.dir.freeing, l.path)
		if errors.Is(err, errStateFile) {
			return nil, &CorruptError{File: l.path, Err: err}
		}
		if err != nil {
			return nil, err
		}
		entries, err = l.dir.fs.ReadDir(l.path)
		if err != nil {
			return nil, err
		}
	}
	names := make([]string, 0, len(entries))
	segments := map[string]bool{}
	for _, e := range entries {
		names = append(names, e.Name())
		if digits, ok := strings.CutSuffix(e.Name(), logSuffix); ok {
			segments[digits] = true
		}
	}
	for _, name := range names {
		if err := l.sortOut(name, segments); err != nil {
			return nil, err
		}
	}
	slices.Sort(l.snapshots)
	return names, nil
}

// sortOut removes or registers one file that is not a segment.
func (l *Log) sortOut(name string, segments map[string]bool) error {
	path := filepath.Join(l.path, name)
	if strings.HasSuffix(name, vfs.TempSuffix) {
		return removeIfThere(l.dir.fs, path)
	}
	if strings.HasSuffix(name, deletedSuffix) {
		l.dir.unlinkLater(0, path)
		return nil
	}
	if offset, ok := parseBase(name, snapshotSuffix); ok {
		l.snapshots = append(l.snapshots, offset)
		return nil
	}
	for _, suffix := range []string{indexSuffix, timeIndexSuffix, txnIndexSuffix, baseIndexSuffix} {
		if digits, ok := strings.CutSuffix(name, suffix); ok && !segments[digits] {
			return removeIfThere(l.dir.fs, path)
		}
	}
	return nil
}

// openSegment opens a segment that is on disk. Its file is not touched.
func openSegment(l *Log, base int64) (*segment, error) {
	s, err := newSegment(l, base)
	if err != nil {
		return nil, err
	}
	info, err := s.fs.Stat(s.path(logSuffix))
	if err != nil {
		return nil, err
	}
	if info.Size() > maxSegmentBytes {
		return nil, s.corrupt(maxSegmentBytes, fmt.Errorf("%w: file of %d bytes", record.ErrTooLarge, info.Size()))
	}
	s.size.Store(info.Size())
	s.inherited = info.Size()
	return s, nil
}

// leftover holds the segments that scan could not add to the log.
type leftover struct {
	segments []*segment
	err      error
}

// scan verifies the segments from the recovery point on. It returns those that make up the log, and those that follow a
// torn write.
func (r *recovery) scan(list []*segment) ([]*segment, leftover) {
	first := max(0, floorIndex(list, r.recovery))
	r.unscanned = first
	for _, s := range list[:first] {
		s.syncedSize = s.size.Load()
		s.syncedIndex = s.offsets.entries() + s.times.entries()
		s.sealed.Store(true)
		if s.syncedSize == 0 {
			return list, leftover{err: s.corrupt(0, fmt.Errorf("%w: segment below the recovery point %d is empty", record.ErrCorrupt, r.recovery))}
		}
	}
	if first > 0 && list[first].base == r.recovery && !r.log.dir.previous.Clean {
		if err := list[first-1].resealIndexes(); err != nil {
			return list, leftover{err: err}
		}
	}
	r.end = list[first].base
	for i, s := range list[first:] {
		i += first
		if s.base != r.end && !r.passGap(s) { // the records before this segment were lost in a crash, so it is discarded too
			if r.end < r.synced {
				return list[:i], leftover{list[i:], r.lost(list[i-1])}
			}
			r.torn, r.suspected = true, true
			return list[:i], leftover{segments: list[i:]}
		}
		if i > first { // only now is it certain that the previous segment is closed
			if err := list[i-1].seal(); err != nil {
				return list[:i], leftover{list[i:], err}
			}
		}
		if err := r.scanSegment(s); err != nil {
			return list[:i], leftover{list[i:], err}
		}
		if r.torn {
			more := i+1 < len(list) && list[i+1].size.Load() > 0
			if more && r.log.dir.sameBoot { // without a reboot, a closed segment cannot be torn; see passGap
				r.torn, r.suspected, r.corruptTail = false, false, nil
				continue
			}
			r.suspected = r.suspected || more
			return list[:i+1], leftover{segments: list[i+1:]}
		}
	}
	return list, leftover{}
}

// scanSegment verifies the batches of s from the last index entry below the recovery point on, and adds
// what is missing to the indexes.
func (r *recovery) scanSegment(s *segment) error {
	size, clean := s.size.Load(), r.log.dir.previous.Clean
	s.checked, s.largestOK = indexGood, true
	s.timeVerified.Store(true)
	s.syncedSize = size
	if size == 0 {
		if s.offsets.exists() || s.times.exists() {
			s.syncedIndex = -1
		}
		return errors.Join(s.offsets.keep(0), s.times.keep(0))
	}
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.walkRecovering(f, size, clean)
	defer w.done()
	if err := s.trustIndexes(w, r.recovery, clean); err != nil {
		return err
	}
	pos, err := s.startRecovery(w)
	if err != nil {
		return err
	}
	r.complete = r.complete || s == r.log.list()[0] && pos == 0
	if pos > 0 {
		r.end = s.base // rises with the first batch; everything before that is below the recovery point
	}
	jumped := false // the previous batch followed a gap below the synced offset
	for start, before := pos, pos; pos < size; {
		b, err := r.check(w, pos)
		if corrupt, ok := errors.AsType[*CorruptError](err); ok {
			// An intact batch after a gap shows that the gap is corruption, and that this is synced data, not a torn tail.
			if next, headerErr := w.at(pos); headerErr == nil && next.header.BaseOffset() < r.synced && w.verify(next) == nil {
				err = s.outOfOrder(before, corrupt.Err)
				if jumped {
					return err
				}
			}
		}
		if errors.Is(err, ErrCorrupt) {
			return r.tear(s, w, pos, err)
		}
		if err != nil {
			return err
		}
		afterGap := b.header.BaseOffset() > r.end && (pos > start || start == 0)
		if afterGap && !r.mayFollowGap(w, b) {
			cause := s.corrupt(pos, fmt.Errorf("%w: base offset %d after %d", record.ErrCorrupt, b.header.BaseOffset(), r.end))
			r.dropEpochsFrom(b.header.BaseOffset())
			return r.tear(s, w, pos, cause)
		}
		if afterGap && s == r.log.activeLocked() && r.end >= r.synced && r.gap == nil && !r.log.config().Compact {
			r.gap = gap(r.end, b.header.BaseOffset()) // nothing confirms its base offset, so the replica is rebuilt
		}
		jumped = afterGap && r.end < r.synced
		if err := s.noteAppended(b.header, pos); err != nil {
			return err
		}
		if err := r.followProducers(w, b); err != nil {
			return err
		}
		r.end = b.header.NextOffset()
		before, pos = pos, b.next()
	}
	return nil
}

// mayFollowGap reports whether compaction can explain the gap before b. If not, its base offset is corrupt, and would
// move the end of the log. A batch ends before the next segment and the next batch. In the active segment, which
// compaction never rewrites, it also cannot reach across the synced offset.
func (r *recovery) mayFollowGap(w *batchWalker, b batchAt) bool {
	list := r.log.list()
	if next := floorIndex(list, w.seg.base) + 1; next < len(list) {
		return b.header.NextOffset() <= list[next].base
	}
	if r.end < r.synced {
		return b.header.NextOffset() <= r.synced
	}
	next, err := w.at(b.next())
	return err != nil || next.header.BaseOffset() >= b.header.NextOffset() || w.verify(next) != nil
}

func (r *recovery) dropEpochsFrom(offset int64) {
	r.epochs = slices.DeleteFunc(r.epochs, func(e epochEntry) bool { return e.start >= offset })
}

// check verifies the batch at pos and that it continues the log, and notes a new leader epoch.
func (r *recovery) check(w *batchWalker, pos int64) (batchAt, error) {
	b, err := r.sequence.check(w, pos)
	if err != nil {
		return b, err
	}
	if epoch := b.header.LeaderEpoch(); epoch > r.lastEpoch {
		r.lastEpoch = epoch
		r.epochs = append(r.epochs, epochEntry{epoch, b.header.BaseOffset()})
	}
	return b, nil
}

// tear decides whether a bad batch at pos is a torn tail or corruption.
func (r *recovery) tear(s *segment, w *batchWalker, pos int64, cause error) error {
	if r.end < r.synced {
		return cause
	}
	r.torn = true
	// A partial last write has nothing valid after it, and was never acknowledged. Any other bad tail may have been.
	r.suspected, r.corruptTail = !r.log.dir.sameBoot, nil
	if r.log.dir.sameBoot && !errors.Is(cause, record.ErrIncomplete) { // without a reboot, a write can only be cut short
		r.suspected, r.corruptTail = true, cause
	}
	if b, err := w.at(pos); err == nil && b.next() < w.end {
		if next, err := w.at(b.next()); err == nil && w.verify(next) == nil {
			r.suspected = true
		}
	}
	r.log.dir.logger.Warn("cut off a torn tail", "log", r.log.id.String(), "offset", r.end, "bytes", s.size.Load()-pos, "err", cause)
	r.log.dir.metrics.torn.Add(float64(s.size.Load() - pos))
	s.size.Store(pos)
	s.syncedSize = pos
	return nil
}
