package log

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// DeleteBefore raises the start of the log to offset, durably, before it returns. The records below are
// not served any more; segments that lie wholly below go with the next retention. An offset above the
// high watermark is ErrOffsetOutOfRange, one below the start does nothing.
func (l *Log) DeleteBefore(offset int64) error {
	if err := l.deleteBefore(offset); err != nil {
		return fmt.Errorf("delete before %d: %w", offset, err)
	}
	l.notify()
	return nil
}

func (l *Log) deleteBefore(offset int64) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if hw := l.hw.Load(); offset > hw || offset < 0 {
		return fmt.Errorf("%w: high watermark is %d", ErrOffsetOutOfRange, hw)
	}
	if offset <= l.start.Load() {
		return nil
	}
	l.raiseStart(offset)
	return l.dir.writeCheckpoints(logStartFile)
}

// raiseStart raises the start offset in memory. The caller holds structure, and must write the checkpoint before it
// deletes files.
func (l *Log) raiseStart(offset int64) {
	l.noteDeletedEnd(offset)
	l.mu.Lock()
	defer l.mu.Unlock()
	invariant.Check(offset <= l.hw.Load() && offset <= l.end.Load(), "start %d of %s would pass hw %d or end %d", offset, l.id, l.hw.Load(), l.end.Load())
	if offset > l.start.Load() {
		l.start.Store(offset)
		l.dir.changed(logStartFile)
		l.dir.changed(knownStartFile)
		if l.epochs.truncateBefore(offset) {
			l.epochsDirty = true
		}
	}
}

// TruncateTo durably removes the batches at and above offset, including a batch that contains it. Followers call it when
// their log diverges from the leader's. The caller decides whether going below the high watermark is allowed
// (replication.md 10.5). Appends are rejected meanwhile. An offset at or above the end does nothing. One below the start
// is ErrOffsetOutOfRange; use Reset instead.
func (l *Log) TruncateTo(offset int64) error {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if offset < l.start.Load() {
		return fmt.Errorf("%w: truncate to %d, log starts at %d", ErrOffsetOutOfRange, offset, l.start.Load())
	}
	if offset >= l.end.Load() {
		return nil
	}
	cut, err := l.findCut(offset)
	if err != nil {
		return fmt.Errorf("truncate %s to %d: %w", l.id, offset, err)
	}
	if cut.end < l.start.Load() { // the batch with the start offset is removed, so nothing readable is left
		return l.resetStructure(l.start.Load())
	}
	if err := l.dir.cleaner.lower(l, cut.end); err != nil {
		return fmt.Errorf("truncate %s to %d: %w", l.id, offset, err)
	}
	if err := l.beginTruncation(cut.end); err != nil {
		return fmt.Errorf("truncate %s to %d: %w", l.id, offset, err)
	}
	err = l.applyCut(cut)
	l.endTruncation()
	if err != nil {
		return fmt.Errorf("truncate %s to %d: %w", l.id, offset, l.dir.fail(err))
	}
	if err := l.syncData(); err != nil { // segments before the cut may not have been synced yet
		return fmt.Errorf("truncate %s to %d: %w", l.id, offset, err)
	}
	l.dir.logger.Info("truncated log", "log", l.id.String(), "end", cut.end)
	return nil
}

// logCut describes a truncation. It removes everything after pos in segments[keep-1], and all later segments.
type logCut struct {
	keep int
	pos  int64
	end  int64 // the log's end offset afterward
}

func (l *Log) findCut(offset int64) (logCut, error) {
	list := l.list()
	i := floorIndex(list, offset)
	invariant.Check(i >= 0, "offset %d lies in no segment of %s", offset, l.id)
	s := list[i]
	f, err := s.file.acquire()
	if err != nil {
		return logCut{}, err
	}
	defer s.file.release()
	w := s.walk(f, s.size.Load())
	defer w.done()
	b, ok, err := s.seek(w, offset)
	if err != nil {
		return logCut{}, l.judgeRead(s, err)
	}
	cut := logCut{keep: i + 1, pos: w.end}
	if ok {
		cut.pos = b.pos
	}
	cut.end, err = s.endAt(w, cut.pos)
	return cut, l.judgeRead(s, err)
}

// endAt is the offset after the last batch before pos, or the segment's base.
func (s *segment) endAt(w *batchWalker, pos int64) (int64, error) {
	at := int64(0)
	if pos > 0 && s.indexesUsable() {
		last, indexed, err := s.offsets.floor(pos - 1)
		if err == nil && indexed > 0 && w.checkEntry(last, indexed) == nil {
			at = indexed
		}
	}
	end := s.base
	for at < pos {
		b, err := w.step(at)
		if err != nil {
			return 0, err
		}
		end, at = b.header.NextOffset(), b.next()
	}
	return end, nil
}

// beginTruncation blocks appends, and durably lowers the checkpoints to end. A recovery point beyond the end of the log
// would look like lost data.
func (l *Log) beginTruncation(end int64) error {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return ErrClosed
	}
	l.truncating = true
	l.generation++
	l.compactedTo.Store(min(l.compactedTo.Load(), end))
	l.synced.Store(min(l.synced.Load(), end))
	l.recovery.Store(min(l.recovery.Load(), end))
	l.newest.Store(0)
	l.mu.Unlock()
	err := l.dir.journal.forget(l, l.list())
	if err == nil {
		err = l.dir.writeCheckpoints(recoveryPointFile, syncedFile, knownEndFile, knownSegmentFile)
	}
	if err != nil {
		l.endTruncation()
	}
	return err
}

func (l *Log) endTruncation() {
	l.mu.Lock()
	l.truncating = false
	l.noteNewestLocked()
	l.mu.Unlock()
}

// applyCut truncates the in-memory state and the files. It removes the newest files first, so a crash leaves a prefix of
// the old log.
func (l *Log) applyCut(cut logCut) error {
	list := l.list()
	gone, s := list[cut.keep:], list[cut.keep-1]
	l.mu.Lock()
	for _, old := range list[cut.keep-1:] {
		old.unpin()
	}
	l.setSegmentsLocked(list[:cut.keep:cut.keep])
	s.size.Store(cut.pos)
	s.forgiveFrom(cut.pos)
	l.end.Store(cut.end)
	l.SetHighWatermark(min(l.hw.Load(), cut.end))
	if l.epochs.truncateFrom(cut.end) {
		l.epochsDirty = true
	}
	l.mu.Unlock()

	l.layout.Lock()
	if !mutant.On(mutant.TruncationKeepsAborted) {
		s.aborted.cut(cut.end)
	}
	err := l.cutFiles(s, cut, gone)
	l.layout.Unlock()
	if err != nil {
		return err
	}
	if err := l.dropSnapshotsAbove(cut.end); err != nil {
		return err
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		return err
	}
	if err := l.saveCut(); err != nil {
		return err
	}
	if err := l.reopenTail(s, cut.pos); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.namesSynced = l.namesDirty
	return nil
}

func (l *Log) cutFiles(s *segment, cut logCut, gone []*segment) error {
	for i := len(gone) - 1; i >= 0; i-- {
		if err := gone[i].remove(); err != nil {
			return err
		}
	}
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	if err := l.dir.truncate(f, cut.pos); err != nil {
		return err
	}
	// Sync the truncated indexes, or a crash could bring back entries that point at overwritten batches.
	if s.offsets.entries()+s.times.entries() > 0 {
		if err := errors.Join(s.offsets.truncateTo(cut.end), s.times.truncateTo(cut.end), s.offsets.sync(), s.times.sync()); err != nil {
			return err
		}
	}
	return f.Sync()
}

// reopenTail makes s, which ends at size, the active segment, and reads the producers again.
func (l *Log) reopenTail(s *segment, size int64) error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.walk(f, size)
	defer w.done()
	s.syncedIndex = s.offsets.entries() + s.times.entries() // cutFiles has synced them; readTail may cut more
	tail, err := s.readTail(w)
	if err != nil {
		return err
	}
	producers, err := l.producersAt(l.end.Load())
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.sealed.Store(false)
	s.syncedSize = size
	s.useTail(tail)
	l.producers = producers
	l.countProducersLocked()
	l.unstable.Store(producers.txns.any())
	return nil
}

// Reset durably empties the log and restarts it at offset. It is for a follower that the leader's retention has
// overtaken (replication.md 10.6).
func (l *Log) Reset(offset int64) error {
	if offset < 0 {
		return fmt.Errorf("%w: %d", ErrOffsetOutOfRange, offset)
	}
	l.structure.Lock()
	err := l.Failed()
	if err == nil {
		err = l.resetStructure(offset)
	}
	l.structure.Unlock()
	if err == nil {
		l.notify()
	}
	return err
}

// resetStructure is Reset for callers that hold structure.
func (l *Log) resetStructure(offset int64) error {
	if err := l.dir.cleaner.lower(l, 0); err != nil {
		return fmt.Errorf("reset %s to %d: %w", l.id, offset, err)
	}
	if err := l.beginTruncation(0); err != nil {
		return fmt.Errorf("reset %s to %d: %w", l.id, offset, err)
	}
	defer l.endTruncation()
	l.start.Store(offset)
	if err := l.dir.writeCheckpoints(logStartFile, knownStartFile); err != nil {
		return fmt.Errorf("reset %s to %d: %w", l.id, offset, err)
	}
	if err := l.restartAt(offset); err != nil {
		return fmt.Errorf("reset %s to %d: %w", l.id, offset, l.dir.fail(err))
	}
	return nil
}

// restartAt replaces all segments by an empty one. The start checkpoint is already above them, so recovery would do the
// same after a crash.
func (l *Log) restartAt(offset int64) error {
	l.mu.Lock()
	old := l.list()
	for _, s := range old {
		s.unpin()
	}
	l.mu.Unlock()
	l.layout.Lock()
	for i := len(old) - 1; i >= 0; i-- {
		if err := old[i].remove(); err != nil {
			l.layout.Unlock()
			return err
		}
	}
	s, err := createSegment(l, offset)
	if err != nil {
		l.layout.Unlock()
		return err
	}
	l.mu.Lock()
	l.setSegmentsLocked([]*segment{s})
	l.end.Store(offset)
	l.SetHighWatermark(offset)
	l.producers = producerStates{}
	l.countProducersLocked()
	l.epochs.truncateFrom(0)
	l.epochsDirty = true
	l.unstable.Store(false)
	l.mu.Unlock()
	l.layout.Unlock()
	if err := l.dropSnapshotsAbove(-1); err != nil {
		return err
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		return err
	}
	if err := l.saveCut(); err != nil {
		return err
	}
	l.synced.Store(offset)
	l.recovery.Store(offset)
	l.dir.changed(recoveryPointFile)
	l.dir.changed(syncedFile)
	l.dir.changed(knownEndFile)
	return nil
}

// dropSnapshotsAbove removes the producer snapshots beyond end after a truncation. The caller must sync the directory
// before the log grows that far again.
func (l *Log) dropSnapshotsAbove(end int64) error {
	l.mu.Lock()
	var kept, gone []int64
	for _, offset := range l.snapshots {
		if offset > end {
			gone = append(gone, offset)
		} else {
			kept = append(kept, offset)
		}
	}
	l.snapshots = kept
	for offset := range l.pending {
		if offset > end {
			delete(l.pending, offset)
		}
	}
	l.mu.Unlock()
	for _, offset := range gone {
		if err := removeIfThere(l.dir.fs, snapshotPath(l.path, offset)); err != nil {
			return err
		}
	}
	return nil
}
