package log

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// maxMarkerBytes bounds the control batches that are read to rebuild producers; they hold one record.
const maxMarkerBytes = 64 << 10

// trustIndexes drops the index entries at or above the recovery point. After a clean stop there are none.
func (s *segment) trustIndexes(w *batchWalker, point int64, clean bool) error {
	entries := s.offsets.entries() + s.times.entries()
	s.syncedIndex = entries
	if clean && s.offsets.sanity(w.end) == nil && s.times.sanity(point) == nil {
		if last, _, ok, err := s.offsets.last(); err == nil && (!ok || last < point) && s.checkLastTime(w) == nil && s.checked != indexBad {
			return nil
		}
	}
	if !s.offsets.exists() && !s.times.exists() {
		return nil
	}
	// The indexes need another sync. The truncation is not durable yet, and a remaining time entry may have been written
	// after the last sync.
	s.syncedIndex = -1
	if entries == 0 && !s.offsets.ragged && !s.times.ragged {
		return nil
	}
	err := s.trustIndexesBelow(point, w.end)
	if err == nil {
		err = s.dropUntrueTimes(w)
	}
	if err != nil || s.checked == indexBad { // a torn entry looked valid, so the scan rebuilds both indexes
		s.checked = indexGood
		return errors.Join(s.offsets.reset(), s.times.reset())
	}
	return nil
}

// dropUntrueTimes drops trailing time index entries that match no batch. A torn entry can look like a valid one with a
// lower timestamp.
func (s *segment) dropUntrueTimes(w *batchWalker) error {
	for s.times.entries() > 0 {
		if err := s.checkLastTime(w); !errors.Is(err, errIndexInvalid) {
			return err
		}
		if err := s.times.keep(s.times.entries() - 1); err != nil {
			return err
		}
		s.times.known = false
	}
	return nil
}

// checkLastTime is checkTimeEntry for the last entry, if there is one.
func (s *segment) checkLastTime(w *batchWalker) error {
	ts, at, err := s.times.last()
	if err == nil && s.times.entries() > 0 {
		_, err = s.checkTimeEntry(w, timeAt{ts, at})
	}
	return err
}

// resealIndexes restores the last time entry of a segment that ends exactly at the recovery point. That entry is written
// after the sync, so a crash can lose it.
func (s *segment) resealIndexes() error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.walk(f, s.size.Load())
	defer w.done()
	if err := s.trustIndexes(w, math.MaxInt64, false); err != nil {
		return err
	}
	s.syncedIndex = -1
	tail, err := s.readTail(w)
	if err != nil {
		return err
	}
	s.useTail(tail)
	if s.checked == indexBad || s.offsets.entries() == 0 && w.end > s.interval {
		return s.rebuildIndexes()
	}
	return s.seal()
}

// walkRecovering returns a walker with a small buffer after a clean stop, when only a few headers are read, and
// otherwise with a large one.
func (s *segment) walkRecovering(f vfs.File, size int64, clean bool) *batchWalker {
	if clean {
		return s.walk(f, size)
	}
	return s.scan(f, size)
}

// startRecovery returns the position at which the scan starts, and resets the segment's state to that position. It drops
// an index that does not point at a batch.
func (s *segment) startRecovery(w *batchWalker) (int64, error) {
	s.largest, s.sinceEntry, s.firstTime = timeAt{record.NoTimestamp, s.base}, 0, record.NoTimestamp
	if first, err := w.at(0); err == nil {
		s.firstTime = first.header.MaxTimestamp()
	}
	offset, pos, ok, err := s.offsets.last()
	if err != nil {
		return 0, err
	}
	ts, at, err := s.times.last()
	if err != nil {
		return 0, err
	}
	if !ok {
		if s.times.entries() > 0 {
			s.syncedIndex = -1
		}
		return 0, s.times.reset()
	}
	if b, err := w.at(pos); err != nil || b.header.LastOffset() != offset {
		s.syncedIndex = -1
		return 0, errors.Join(s.offsets.reset(), s.times.reset())
	}
	s.largest = timeAt{ts, at}
	return pos, s.completeTimes(w, pos)
}

// completeTimes finds the largest timestamp between the last time entry and the batch at last. That is usually a short
// range, but it also rebuilds a lost time index.
func (s *segment) completeTimes(w *batchWalker, last int64) error {
	found := s.largest
	b, more, err := s.seek(w, s.largest.offset)
	for err == nil && more && b.pos <= last {
		if ts := b.header.MaxTimestamp(); ts > s.largest.ts {
			s.largest = timeAt{ts, b.header.LastOffset()}
		}
		if b.pos == last {
			break // what follows may be torn
		}
		b, more, err = w.after(b)
	}
	if s.largest != found && err == nil {
		err = s.times.maybeAppend(s.largest.ts, s.largest.offset)
	}
	return err
}

// segmentTail is the state that an active segment needs for its next append.
type segmentTail struct {
	largest    timeAt
	sinceEntry int64
	firstTime  int64
}

// readTail walks from the last index entry to the end of a segment that becomes active again.
func (s *segment) readTail(w *batchWalker) (segmentTail, error) {
	var t segmentTail
	pos, err := s.startRecovery(w)
	if err != nil {
		return t, err
	}
	t = segmentTail{s.largest, 0, s.firstTime}
	for pos < w.end {
		b, err := w.at(pos)
		if err != nil {
			return t, err
		}
		if ts := b.header.MaxTimestamp(); ts > t.largest.ts {
			t.largest = timeAt{ts, b.header.LastOffset()}
		}
		t.sinceEntry += b.size
		pos = b.next()
	}
	return t, nil
}

func (s *segment) useTail(t segmentTail) {
	s.largest, s.largestOK = t.largest, true
	s.sinceEntry, s.firstTime = t.sinceEntry, t.firstTime
}

// cut durably removes everything after a torn write, before new appends can reuse those positions.
func (r *recovery) cut(last *segment, gone []*segment) error {
	l := r.log
	for i := len(gone) - 1; i >= 0; i-- {
		if err := gone[i].remove(); err != nil {
			return err
		}
	}
	f, err := last.file.acquire()
	if err != nil {
		return err
	}
	defer last.file.release()
	if r.corruptTail != nil {
		l.saveAside("corrupt records at the end of a log", r.end, func(path string) error { return l.copyFrom(path, f, last.size.Load()) })
	}
	if err := l.dir.truncate(f, last.size.Load()); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return l.dir.fail(err)
	}
	l.suspect.Store(r.suspected)
	return l.dir.syncNames(l.path)
}

// restart begins an empty log at the start offset. It handles a crash after which the start checkpoint is beyond all
// surviving batches.
func (r *recovery) restart() error {
	l := r.log
	if err := l.restartAt(r.start); err != nil {
		return err
	}
	r.end, r.producers = r.start, nil
	return nil
}

// finish updates the leader epochs and producers to match the segments, and makes the recovered data durable.
func (r *recovery) finish() error {
	l := r.log
	if err := r.recoverEpochs(); err != nil {
		return err
	}
	if err := r.recoverProducers(); err != nil {
		return err
	}
	l.hw.Store(min(max(r.highWatermark, l.start.Load()), r.end))
	if r.highWatermark > r.end {
		l.suspect.Store(true) // replication.md 14.4, 6
	}
	if !r.fresh {
		if err := l.loadPurged(); err != nil {
			return err
		}
	}
	if !l.dir.previous.Clean && !r.fresh {
		// After a process crash, a new segment's name or a truncation may exist only in the page cache. So the next sync
		// must include the directory.
		l.namesDirty++
		list := l.list()
		list[len(list)-1].syncedSize = -1
	}
	if r.end > l.synced.Load() {
		l.markUnsynced(l.synced.Load())
		if !l.dir.previous.Intact || l.config().FlushMode != OS {
			return l.syncData()
		}
		// The active segment is left to the kernel, as this flush mode allows. Syncing it here could take many seconds.
		if l.activeLocked().base > l.recovery.Load() {
			l.dir.wakeMaintenance(l)
		}
	}
	return nil
}

// markUnsynced schedules a sync of the segments with batches at or above offset, which may exist only in the page cache.
func (l *Log) markUnsynced(offset int64) {
	list := l.list()
	for _, s := range list[max(0, floorIndex(list, offset)):] {
		s.syncedSize = 0
	}
}

// recoverEpochs reads the leader epochs, drops what lies outside the log or what batches contradict, and
// adds what the scan met. An unusable file is rebuilt from the whole log. Epochs without records survive
// only in the file, one at the very end of the log included.
func (r *recovery) recoverEpochs() error {
	l := r.log
	epochs, summed, err := loadEpochs(l.dir.fs, l.path)
	found := r.epochs
	if errors.Is(err, errStateFile) {
		l.dir.logger.Warn("rebuilding the leader epochs from the log", "log", l.id.String(), "err", err)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errStateFile) {
		err = nil
		if !r.complete {
			found, err = l.epochsOfBatches()
		}
	}
	if err != nil {
		return err
	}
	for _, e := range found {
		known := epochs.epochAt(e.start)
		if summed && known >= 0 && e.epoch != known && l.start.Load() <= e.start && e.start < r.synced { // epochs are synced before their batches, so the batch is wrong
			return &CorruptError{File: l.path, Err: fmt.Errorf("%w: leader epoch %d at offset %d, which is of epoch %d", record.ErrCorrupt, e.epoch, e.start, known)}
		}
	}
	changed := epochs.truncateFrom(r.end+1) || !summed && len(epochs.entries) > 0
	for i, e := range found {
		until := r.end
		if i+1 < len(found) {
			until = found[i+1].start
		}
		changed = epochs.contradict(e.epoch, until) || changed
		if epochs.epochAt(e.start) != e.epoch { // the scan may have begun in the middle of an epoch
			changed = epochs.assign(e.epoch, e.start) || changed
		}
	}
	epochs.truncateBefore(l.start.Load()) // saved with the next change
	l.epochs, l.epochsDirty = epochs, changed
	return nil
}

// epochsOfBatches collects the leader epochs from the headers of all batches.
func (l *Log) epochsOfBatches() ([]epochEntry, error) {
	var found []epochEntry
	last := int32(-1)
	err := l.eachHeader(l.list()[0].base, math.MaxInt64, func(_ *batchWalker, b batchAt) error {
		if epoch := b.header.LeaderEpoch(); epoch > last {
			last = epoch
			found = append(found, epochEntry{epoch, b.header.BaseOffset()})
		}
		return nil
	})
	return found, err
}

// eachHeader goes through the batches from the one that holds or follows offset up to the first that begins at
// end or later. The segments must not change meanwhile.
func (l *Log) eachHeader(offset, end int64, fn func(w *batchWalker, b batchAt) error) error {
	list := l.list()
	for _, s := range list[max(0, floorIndex(list, offset)):] {
		if s.size.Load() == 0 || s.base >= end {
			continue
		}
		if err := s.eachHeader(offset, end, fn); err != nil {
			return err
		}
	}
	return nil
}

func (s *segment) eachHeader(offset, end int64, fn func(w *batchWalker, b batchAt) error) error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.scan(f, s.size.Load())
	defer w.done()
	for b, more, err := s.seek(w, offset); ; b, more, err = w.after(b) {
		if err != nil || !more || b.header.BaseOffset() >= end {
			return err
		}
		if err := fn(w, b); err != nil {
			return err
		}
	}
}

// followProducers applies a batch that was just verified to the producer state, which saves a second scan. It skips
// batches below the recovery point, which the snapshot covers.
func (r *recovery) followProducers(w *batchWalker, b batchAt) error {
	if b.header.BaseOffset() < r.recovery {
		return nil
	}
	if err := r.loadProducers(b.header.BaseOffset()); err != nil {
		return err
	}
	batch, err := w.withMarker(b)
	if err != nil {
		return err
	}
	return r.log.follow(r.producers, w.seg, batch, r.log.dir.now())
}

// loadProducers loads the producer state at offset, unless r already has a state.
func (r *recovery) loadProducers(offset int64) error {
	if r.producers != nil {
		return nil
	}
	p, err := r.log.producersAt(offset)
	r.producers = &p
	return err
}

// recoverProducers removes the snapshots beyond the end of the log, and sets the log's producer state.
func (r *recovery) recoverProducers() error {
	l := r.log
	before := len(l.snapshots)
	if err := l.dropSnapshotsAbove(r.end); err != nil {
		return err
	}
	if len(l.snapshots) < before {
		if err := l.dir.syncNames(l.path); err != nil {
			return err
		}
	}
	if err := r.loadProducers(r.end); err != nil {
		return err
	}
	l.producers = *r.producers
	l.countProducersLocked()
	l.unstable.Store(l.producers.txns.any())
	return nil
}

// producersAt returns the producer state at offset, which must be a batch boundary. It replays the batches after the
// newest valid snapshot.
func (l *Log) producersAt(offset int64) (producerStates, error) {
	var p producerStates
	now := l.dir.now()
	from := l.list()[0].base
	for _, at := range slices.Backward(l.snapshots) {
		if at > offset || at < from {
			continue
		}
		loaded, err := loadSnapshot(l.dir.fs, l.path, at, now)
		if errors.Is(err, errStateFile) || errors.Is(err, fs.ErrNotExist) {
			l.dir.logger.Warn("a producer snapshot cannot be used", "log", l.id.String(), "offset", at, "err", err)
			continue
		}
		if err != nil {
			return p, err
		}
		p, from = loaded, at
		break
	}
	if from >= offset {
		return p, nil
	}
	err := l.eachHeader(from, offset, func(w *batchWalker, b batchAt) error {
		if b.header.BaseOffset() < from {
			return nil
		}
		batch, err := w.withMarker(b)
		if err != nil {
			return err
		}
		return l.updateProducers(&p, batch, now)
	})
	return p, err
}

// withMarker returns the part of b that affects the producer state: its header, or the whole of a control batch.
func (w *batchWalker) withMarker(b batchAt) (record.Batch, error) {
	if !b.header.IsControl() {
		return b.header, nil
	}
	batch, err := w.whole(b, nil, maxMarkerBytes)
	if err != nil {
		return nil, err
	}
	// Below the recovery point nothing has verified it, and one flipped bit turns an abort into a commit.
	err = batch.Check()
	if err == nil {
		_, _, err = parseMarker(batch)
	}
	if err != nil {
		return nil, w.seg.corrupt(b.pos, err)
	}
	return batch, nil
}
