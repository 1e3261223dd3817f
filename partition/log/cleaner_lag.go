package log

import (
	"context"
	"errors"
	"math"
	"time"
)

// max.compaction.lag.ms bounds how long an overwritten value stays in a log. Appends alone cannot keep that bound: an
// idle partition never rolls its active segment, and a producer's timestamps can be in the future.

// MaxCompactionLag returns max.compaction.lag.ms, or 0 if there is no bound.
func (l *Log) MaxCompactionLag() time.Duration {
	if lag := l.config().MaxCompactionLag; lag > 0 && lag < math.MaxInt64 {
		return lag
	}
	return 0
}

// runCompactionLag has its own goroutine, so that it goes on during a long compaction.
func (d *Dir) runCompactionLag(ctx context.Context) {
	for d.restCleaner(ctx) {
		now, longest := d.retentionClock(), time.Duration(0)
		for _, l := range d.openLogs() {
			overdue, err := l.enforceLag(now)
			if err != nil && !errors.Is(err, ErrClosed) && l.Failed() == nil {
				d.logger.Warn("failed to roll a segment for compaction; will retry", "log", l.id.String(), "err", err)
			}
			longest = max(longest, overdue)
		}
		d.compactionOverdue.Store(int64(longest))
	}
}

// enforceLag rolls an active segment that has reached the lag. It returns for how long the oldest segment that is not
// compacted has been due.
func (l *Log) enforceLag(now time.Time) (overdue time.Duration, err error) {
	lag := l.MaxCompactionLag()
	if lag == 0 || !l.config().Compact {
		return 0, nil
	}
	cleanedTo := l.dir.cleaner.offsetOf(l)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writableLocked(AppendOptions{Replicated: true}) != nil {
		return 0, nil
	}
	list := l.list()
	for i := max(floorIndex(list, cleanedTo), 0); i < len(list); i++ {
		s := list[i]
		if s.size.Load() == 0 {
			continue
		}
		late := now.Sub(s.writtenSince()) - lag
		overdue = max(overdue, late)
		if i == len(list)-1 && late >= 0 {
			_, err = l.rollIfInodesAllowLocked(expiryHeadroom, func() error { return l.rollLocked(l.end.Load()) })
		}
	}
	return overdue, err
}

// writtenSince returns a time before which the segment had no record. For a segment of an earlier run, the timestamp of
// its first batch is all that is known. The caller holds Log.mu.
func (s *segment) writtenSince() time.Time {
	if s.inherited > 0 {
		if first, err := s.firstBatchTime(); err == nil && first > 0 && first < s.created.UnixMilli() {
			return time.UnixMilli(first)
		}
	}
	return s.created
}

// tombstonesExpired reports whether a run would purge tombstones. Their keys can be personal data, so with a lag they do
// not wait for the next write. The first run after a start finds out when they expire.
func (l *Log) tombstonesExpired(now time.Time) bool {
	return l.MaxCompactionLag() > 0 && l.nextPurge.Load() <= now.UnixMilli() && l.mayPurge()
}
