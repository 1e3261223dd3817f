package log

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// damage is a run of bytes that are not what was written to a segment. No reader gets them, and all others are
// served: where no other replica can take over, most of a partition is better than none of it.
type damage struct {
	pos, next int64 // from the start of the file, half-open, at borders of batches
	err       error // a CorruptError
}

// Damaged returns the first damage that a scrub has found in what the log still has, or nil. The log goes on without
// the damaged batches. Its owner has other replicas take over, and then sets it aside (replication.md 14.5).
func (l *Log) Damaged() error {
	if !l.damaged.Load() {
		return nil
	}
	for _, s := range l.list() {
		if found := s.damages(); len(found) > 0 {
			return found[0].err
		}
	}
	return nil // retention has taken it since
}

// condemn keeps what was found in s from all further readers. It reports false, and does nothing, if the log was cut or
// the segment replaced after the log had the given generation: the bytes that were looked at are not the log's any more.
func (l *Log) condemn(s *segment, found []damage, generation int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.generation != generation || !slices.Contains(l.list(), s) {
		return false
	}
	s.readFailed.Store(true)
	s.damaged.Store(&found)
	l.damaged.Store(true)
	return true
}

func (s *segment) damages() []damage {
	if found := s.damaged.Load(); found != nil {
		return *found
	}
	return nil
}

// forgiveFrom forgets the damage at and behind pos, where the file is cut.
func (s *segment) forgiveFrom(pos int64) {
	if found := s.damages(); len(found) > 0 {
		kept := slices.DeleteFunc(slices.Clone(found), func(d damage) bool { return d.next > pos })
		s.damaged.Store(&kept)
	}
}

// pastDamage returns pos, or the first border behind it that is not in damaged bytes.
func (s *segment) pastDamage(pos int64) int64 {
	for _, d := range s.damages() {
		if d.pos <= pos && pos < d.next {
			pos = d.next
		}
	}
	return pos
}

// soundUntil returns how far readers may go on from pos: to the next damage, or to end.
func (s *segment) soundUntil(pos, end int64) int64 {
	for _, d := range s.damages() {
		if d.pos >= pos {
			return min(d.pos, end)
		}
	}
	return end
}

// withheld returns why a reader of offset gets nothing from s: seek has passed over damage right before b, or before the
// end if it found no batch, and the record may be in there. To go on behind it would hide the loss from a consumer.
func (s *segment) withheld(w *batchWalker, offset int64, b batchAt, ok bool) error {
	at := w.end
	if ok {
		if b.header.BaseOffset() <= offset {
			return nil
		}
		at = b.pos
	}
	for _, d := range s.damages() {
		if d.next == at {
			return d.err
		}
	}
	return nil
}

// judgeRead is where every reader of s reports its error. If the disk returned nothing, or not what was written, the
// segment is scrubbed, and what that finds starts the repair (replication.md 14.5). It does not block.
func (l *Log) judgeRead(s *segment, err error) error {
	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if errors.Is(err, ErrCorrupt) && s.readFailed.CompareAndSwap(false, true) && !l.dir.scrubSoon(l, s.base) {
		s.readFailed.Store(false) // too many wait: the next read asks again
	}
	return goneIsClosed(err)
}
