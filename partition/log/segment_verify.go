package log

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// A fetch sends its range with sendfile, so the broker sees only the bytes that it reads on purpose. It reads:
//
//   - always, the headers at both ends of the range, where it looks for batch boundaries anyway;
//   - once, every header that an earlier run or the cleaner has written;
//   - every byte, with its CRC, within Dir.allowance. That covers all reads of a quiet node, and costs a busy one less
//     than a thousandth of a core.
//
// Readers that copy batches into memory always verify them in full: see View.Bytes. All report to Log.judgeRead.
const (
	verifiedBytesPerSecond = 1 << 20
	verifiedBurst          = 15 * time.Second // debt that the allowance may run up; readers never wait for it
)

// walkToServe is walk for a client's read of up to maxBytes. The caller holds Log.layout, and not Log.mu.
func (s *segment) walkToServe(f vfs.File, maxBytes int64) *batchWalker {
	d := s.log.dir
	thorough, pool := d.allowance.Pause(verifiedBytesPerSecond, d.now()) < verifiedBurst, &walkers
	if thorough && maxBytes >= scanBufferBytes {
		pool = &scanners
	}
	w := pool.Get().(*batchWalker).over(s, f, s.size.Load())
	w.serving, w.thorough = true, thorough
	return w
}

// step is the version of at for sequential reads. If the walker has just returned the previous batch, it also checks that
// this one continues it.
func (w *batchWalker) step(pos int64) (batchAt, error) {
	b, err := w.at(pos)
	if err != nil {
		return batchAt{}, err
	}
	before, follows := w.sequence, pos == w.border
	if !follows {
		before = batches.From(w.seg.base)
	}
	if err := before.Check(b.header); err != nil { // at has checked the header by itself, so there is a previous one
		return batchAt{}, w.seg.outOfOrder(pos-int64(record.Batch(w.header[:]).Size()), err)
	}
	if err := w.bases.check(b.header, pos); err != nil {
		return batchAt{}, err
	}
	b.header = w.header[:copy(w.header[:], b.header)] // confirm moves the buffer
	if w.serving {
		if err := w.confirm(b, before, follows); err != nil {
			return batchAt{}, err
		}
	}
	w.sequence, w.border = batches.After(b.header), b.next()
	return b, nil
}

// outOfOrder returns the error for two batches that contradict each other. The CRC covers neither base offset nor leader
// epoch, so either may be corrupt. The error names the first, because an operator cuts the file there.
func (s *segment) outOfOrder(first int64, cause error) error {
	return s.corrupt(first, fmt.Errorf("this batch or the next: %w", cause))
}

// confirm makes the checks that need more than the preceding batch.
func (w *batchWalker) confirm(b batchAt, before batches.Sequence, follows bool) error {
	if w.thorough {
		if err := w.verify(b); err != nil {
			return err
		}
	}
	afterGap := b.header.BaseOffset() > before.End && (follows || b.pos != w.indexed)
	hasNext := b.next() < w.seg.soundUntil(b.next(), w.end)
	if afterGap && hasNext { // compaction has left the gap, or the base offset is too high
		next, err := w.at(b.next())
		if err != nil {
			return err
		}
		if err := batches.After(b.header).Check(next.header); err != nil {
			return w.seg.corrupt(b.pos, err)
		}
	}
	newEpoch := b.header.LeaderEpoch() != before.Epoch && (w.thorough || before.Epoch >= 0)
	if newEpoch || afterGap && !hasNext {
		return w.seg.checkPlace(b.header, b.pos)
	}
	return nil
}

// checkPlace checks a header against the log's leader epochs and the segment's end offset. It takes Log.mu.
func (s *segment) checkPlace(h record.Batch, pos int64) error {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	list, end := l.list(), l.end.Load()
	i := floorIndex(list, s.base)
	if l.truncating || i < 0 || list[i] != s {
		return nil // the log no longer describes these bytes
	}
	if i+1 < len(list) {
		end = list[i+1].base
	}
	if h.NextOffset() > end {
		return s.corrupt(pos, fmt.Errorf("%w: ends at offset %d, the segment at %d", record.ErrCorrupt, h.NextOffset(), end))
	}
	return s.checkEpoch(h, pos, &l.epochs, l.start.Load())
}

// checkEpoch compares a batch's leader epoch with the history of a log that begins at start. After a crash, the history
// may begin later than the log.
func (s *segment) checkEpoch(h record.Batch, pos int64, history *epochCache, start int64) error {
	base, epoch := h.BaseOffset(), h.LeaderEpoch()
	if known := history.epochAt(base); base >= start && known >= 0 && epoch != known {
		return s.corrupt(pos, fmt.Errorf("%w: leader epoch %d at offset %d, which is of epoch %d", record.ErrCorrupt, epoch, base, known))
	}
	return nil
}

// verifyCopy validates batches that were read from pos on.
func (s *segment) verifyCopy(data []byte, pos int64) error {
	sequence, bases := batches.From(s.base), baseChecker{seg: s}
	for len(data) > 0 {
		epoch := sequence.Epoch
		b, rest, err := sequence.Next(data)
		if err != nil {
			return s.corrupt(pos, err)
		}
		if b.LeaderEpoch() != epoch {
			if err := s.checkPlace(b, pos); err != nil {
				return err
			}
		}
		if err := bases.check(b, pos); err != nil {
			return err
		}
		data, pos = rest, pos+int64(len(b))
	}
	return nil
}

// checkTimeEntry returns errIndexInvalid unless a batch ends at the entry's offset and has its timestamp. It returns
// that batch, or the one in its place.
func (s *segment) checkTimeEntry(w *batchWalker, entry timeAt) (batchAt, error) {
	b, ok, err := s.seek(w, entry.offset)
	if err != nil || ok && b.header.LastOffset() == entry.offset && b.header.MaxTimestamp() == entry.ts {
		return b, err
	}
	if ok {
		if err := w.verify(b); err != nil { // the index is right, and must not be rebuilt from this header
			return b, err
		}
	}
	return b, fmt.Errorf("%w: %s has timestamp %d at offset %d", errIndexInvalid, s.path(timeIndexSuffix), entry.ts, entry.offset)
}

// largestTimeOf returns the largest timestamp of a segment. Retention deletes by it and the time index has no checksum,
// so a value from there is compared with the batches once. The caller holds structure or layout.
func (l *Log) largestTimeOf(s *segment) (timeAt, error) {
	largest, err := l.cachedLargestTime(s, false)
	if err != nil || s.timeVerified.Load() || len(s.damages()) > 0 || mutant.On(mutant.TimeIndexUnchecked) {
		return largest, err
	}
	err = s.verifyLargest(largest)
	if errors.Is(err, errIndexInvalid) {
		l.dir.logger.Warn("rebuilding a corrupt time index", "log", l.id.String(), "err", err)
		s.distrustIndexes()
		largest, err = l.cachedLargestTime(s, true)
	}
	if err != nil {
		return largest, l.judgeRead(s, err)
	}
	s.timeVerified.Store(true)
	return largest, nil
}

func (l *Log) cachedLargestTime(s *segment, forget bool) (timeAt, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if forget && s.sealed.Load() {
		s.largestOK = false
	}
	return s.largestTime()
}

// verifyLargest reads the headers from the last time entry on, which is usually that of the last batch. They show
// entries that were lost from the end of the index.
func (s *segment) verifyLargest(largest timeAt) error {
	f, err := s.file.acquire()
	if err != nil {
		return err
	}
	defer s.file.release()
	w := s.walk(f, s.size.Load())
	defer w.done()
	pos := int64(0)
	if largest.ts != record.NoTimestamp {
		b, err := s.checkTimeEntry(w, largest)
		if err != nil {
			return err
		}
		pos = b.next()
	}
	for pos < w.end {
		b, err := w.step(pos)
		if err != nil {
			return err
		}
		if ts := b.header.MaxTimestamp(); ts > largest.ts {
			return cmp.Or(w.verify(b), fmt.Errorf("%w: %s ends before timestamp %d", errIndexInvalid, s.path(timeIndexSuffix), ts))
		}
		pos = b.next()
	}
	return nil
}

// searchFrom returns the offset up to which the time index shows all records to be older than ts.
func (s *segment) searchFrom(ts int64) (int64, error) {
	if !s.indexesUsable() {
		return s.base, nil
	}
	entryTS, offset, err := s.times.lookup(ts - 1)
	if err == nil && entryTS == record.NoTimestamp {
		return s.base, nil
	}
	f, openErr := s.file.acquire()
	if openErr != nil {
		return 0, openErr
	}
	defer s.file.release()
	w := s.walk(f, s.size.Load())
	defer w.done()
	if err == nil {
		_, err = s.checkTimeEntry(w, timeAt{entryTS, offset})
	}
	if errors.Is(err, errIndexInvalid) {
		s.distrustIndexes()
		return s.base, nil
	}
	return offset + 1, err
}
