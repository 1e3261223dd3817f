package log

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/wire/record"
)

// retentionClock returns the time by which records expire. That is the earlier of the wall clock and the start time plus
// the monotonic time since, so a clock that jumps ahead deletes nothing (I34). If such a jump was a correction, deletion
// is late until the next restart.
func (d *Dir) retentionClock() time.Time {
	ticked := d.started.Add(d.elapsed())
	if ahead := d.options.ClockAhead; ahead != nil {
		ticked = ticked.Add(-ahead())
	}
	if now := d.now(); now.Before(ticked) {
		return now
	}
	return ticked
}

// retain applies retention to all logs. It raises their start offsets, checkpoints them together, and only then deletes
// files. So a crash can only leave extra files. It deletes whole segments; see reclaim for a disk that is nearly full.
func (d *Dir) retain() error {
	if err := d.Failed(); err != nil || d.untold() {
		return err
	}
	now := d.retentionClock()
	var errs []error
	var due []*Log
	for _, l := range d.openLogs() {
		l.expireProducers()
		remove, err := l.expireStart(now, true)
		if err != nil {
			errs = append(errs, fmt.Errorf("retention of %s: %w", l.id, err))
		}
		if remove {
			due = append(due, l)
		}
	}
	if len(due) == 0 {
		return errors.Join(errs...)
	}
	if err := d.writeCheckpoints(logStartFile); err != nil {
		return errors.Join(append(errs, err)...)
	}
	for _, l := range due {
		if err := l.removeBelowStart(); err != nil {
			errs = append(errs, fmt.Errorf("retention of %s: %w", l.id, err))
		}
		l.notify()
	}
	return errors.Join(errs...)
}

func (l *Log) expireProducers() {
	l.structure.Lock()
	defer l.structure.Unlock()
	if l.Failed() == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.expireProducersLocked(l.config().ProducerExpiration)
	}
}

// expireStart raises the start offset past the expired segments, but never past the high watermark. remove reports
// whether any segment is now entirely below the start.
func (l *Log) expireStart(now time.Time, roll bool) (remove bool, err error) {
	l.structure.Lock()
	defer l.structure.Unlock()
	if l.Failed() != nil {
		return false, nil
	}
	cfg := l.config()
	l.mu.Lock()
	closed := l.closed
	l.mu.Unlock()
	if closed {
		return false, nil
	}
	if cfg.Delete {
		start, err := l.expiredBelow(cfg, now, roll)
		if err != nil {
			return false, err
		}
		if start > l.start.Load() {
			l.raiseStart(start)
		}
	}
	list := l.list()
	return len(list) > 1 && list[1].base <= l.start.Load(), nil
}

// expiredBelow returns the segment boundary below which everything has expired. If the whole log has expired and roll is
// set, it rolls the active segment so that it can be deleted too.
func (l *Log) expiredBelow(cfg *Config, now time.Time, roll bool) (int64, error) {
	list, hw := l.list(), l.hw.Load()
	excess := int64(-1)
	if cfg.RetentionBytes >= 0 {
		excess = l.Size() - cfg.RetentionBytes
	}
	border := list[0].base
	for i, s := range list {
		size := s.size.Load()
		if size == 0 || i == len(list)-1 && !roll {
			break
		}
		// A segment that has been closed for the whole retention is old whatever the clock says. Otherwise a short retention
		// would fill the disk while a jump is held.
		by := now
		if i < len(list)-1 && l.dir.elapsed()-list[i+1].opened > cfg.Retention {
			by = l.dir.now()
		}
		old, err := l.expired(s, cfg, by)
		if err != nil {
			return border, err
		}
		excess -= size
		next := l.end.Load()
		if i < len(list)-1 {
			next = list[i+1].base
		}
		deleted := next <= l.start.Load() // by DeleteBefore
		if !old && !deleted && (cfg.RetentionBytes < 0 || excess < 0) {
			break
		}
		if next > hw {
			break
		}
		if i == len(list)-1 {
			next, err = l.rollExpired(s, next)
			if err != nil {
				return border, err
			}
		}
		if cfg.Tiered && !deleted && next > l.tieredEnd.Load() && !mutant.On(mutant.TierDeletesEarly) {
			break // it is closed by now, so it will be uploaded
		}
		border = next
	}
	return border, nil
}

// expired reports whether the newest record of the segment is older than retention.ms.
func (l *Log) expired(s *segment, cfg *Config, now time.Time) (bool, error) {
	if cfg.Retention < 0 {
		return false, nil
	}
	largest, err := l.largestTimeOf(s)
	if err != nil {
		return false, err
	}
	age, err := l.ageOf(s, largest.ts, now, cfg.Tiered)
	return age > cfg.Retention, err
}

// ageOf returns a segment's age by its largest timestamp, or by its last write if it has none. The local age also uses
// the last write if the timestamp is in the future. As in Kafka, that keeps such records from pinning a tiered topic's
// segments on the disk.
func (l *Log) ageOf(s *segment, largest int64, now time.Time, local bool) (time.Duration, error) {
	if largest != record.NoTimestamp && (!local || largest <= now.UnixMilli()) {
		return now.Sub(time.UnixMilli(largest)), nil
	}
	info, err := l.dir.fs.Stat(s.path(logSuffix))
	if err != nil {
		return 0, err
	}
	return now.Sub(info.ModTime()), nil
}

// rollExpired closes the active segment s and returns its end. If s has grown past end, or inodes are scarce, it stays
// active and the result is its base.
func (l *Log) rollExpired(s *segment, end int64) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.activeLocked() != s || l.end.Load() != end {
		return s.base, nil
	}
	l.dir.options.Ballast.ReleaseForDeletion(0)
	roll := func() error { return l.dir.options.Ballast.Insist(func() error { return l.rollLocked(end) }) }
	if rolled, err := l.rollIfInodesAllowLocked(expiryHeadroom, roll); !rolled {
		return s.base, err
	}
	return end, nil
}

// removeBelowStart removes the segments that lie wholly below the start, which is on disk by now.
func (l *Log) removeBelowStart() error {
	l.structure.Lock()
	defer l.structure.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return nil
	}
	list, start := l.list(), l.start.Load()
	n := 0
	for n+1 < len(list) && list[n+1].base <= start {
		n++
	}
	gone := list[:n]
	l.setSegmentsLocked(list[n:])
	for _, s := range gone {
		s.unpin()
	}
	l.mu.Unlock()
	return l.deleteSegments(gone, list[n].base)
}

// deleteSegments renames the files of segments that are no longer in the list, and schedules them to be unlinked. It
// also removes the snapshots below boundary, except the newest.
func (l *Log) deleteSegments(gone []*segment, border int64) error {
	var names []string
	l.layout.Lock()
	for _, s := range gone {
		renamed, err := s.markDeleted()
		names = append(names, renamed...)
		if err != nil {
			l.layout.Unlock()
			return l.dir.stateError(err)
		}
	}
	l.layout.Unlock()
	if len(gone) > 0 {
		l.dir.journal.release(gone)
	}
	l.dir.unlinkLater(l.config().FileDeleteDelay, names...)
	l.dir.metrics.deleted.Add(float64(len(gone)))
	l.mu.Lock()
	var old []int64
	for len(l.snapshots) > 1 && l.snapshots[0] < border {
		old = append(old, l.snapshots[0])
		l.snapshots = l.snapshots[1:]
	}
	l.mu.Unlock()
	for _, offset := range old {
		if err := removeIfThere(l.dir.fs, snapshotPath(l.path, offset)); err != nil {
			return l.dir.stateError(err)
		}
	}
	if len(gone) > 0 {
		l.dir.logger.Info("deleted segments", "log", l.id.String(), "segments", len(gone), "start", l.start.Load())
	}
	return nil
}
