package log

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// damage is a corrupt range of a segment. It is never served, but the rest of the segment is: if no other replica can
// take over, most of a partition is better than none.
type damage struct {
	pos, next int64 // half-open range of file positions, on batch boundaries
	err       error // a CorruptError
	endOffset int64 // the range has no record at or above it
}

// Damaged returns the first corruption that a scrub has found in the log, or nil. The log keeps serving its other
// batches. Its owner should Repair it, or else let another replica take over and call SetAside (replication.md 14.5).
// That also applies to deleted records, because a corrupt segment is not compacted.
func (l *Log) Damaged() error { return l.damageFrom(0) }

// HasCorruptRecords is like Damaged, but ignores deleted records, which no consumer can miss.
func (l *Log) HasCorruptRecords() bool { return l.damageFrom(l.start.Load()+1) != nil }

// damageFrom returns the first corruption whose end offset is at least end.
func (l *Log) damageFrom(end int64) error {
	if !l.damaged.Load() {
		return nil
	}
	for _, s := range l.list() {
		for _, d := range s.damages() {
			if d.endOffset >= end {
				return d.err
			}
		}
	}
	return nil // retention has taken it since
}

// condemn hides the corrupt ranges of s from readers. It does nothing and returns false if the log was truncated, or s
// replaced, since the given generation, because the findings are then outdated.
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

// forgiveFrom drops the corrupt ranges at and after pos, where the file is being truncated.
func (s *segment) forgiveFrom(pos int64) {
	if found := s.damages(); len(found) > 0 {
		kept := slices.DeleteFunc(slices.Clone(found), func(d damage) bool { return d.next > pos })
		s.damaged.Store(&kept)
	}
}

// pastDamage returns pos if it is outside all corrupt ranges, and otherwise the end of the corruption.
func (s *segment) pastDamage(pos int64) int64 {
	for _, d := range s.damages() {
		if d.pos <= pos && pos < d.next {
			pos = d.next
		}
	}
	return pos
}

// soundUntil returns the start of the next corrupt range after pos, or end if that comes first.
func (s *segment) soundUntil(pos, end int64) int64 {
	for _, d := range s.damages() {
		if d.pos >= pos {
			return min(d.pos, end)
		}
	}
	return end
}

// withheld returns an error if the record at offset may be in a corrupt range that seek has skipped. b and ok are the
// results of seek. Serving the next batch instead would hide the loss from the consumer.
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

// judgeRead is where every reader of s reports its error. An I/O error or corruption queues the segment for a scrub,
// whose findings start the repair (replication.md 14.5). It does not block.
func (l *Log) judgeRead(s *segment, err error) error {
	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if errors.Is(err, ErrCorrupt) && s.readFailed.CompareAndSwap(false, true) && !l.dir.scrubSoon(l, s.base) {
		s.readFailed.Store(false) // too many wait: the next read asks again
	}
	return goneIsClosed(err)
}
