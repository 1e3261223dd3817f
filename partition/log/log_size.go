package log

import (
	"math"
	"time"
)

// KeepsEverything reports whether neither retention, compaction nor tiered storage bounds the log's size.
func (l *Log) KeepsEverything() bool {
	cfg := l.config()
	return !cfg.Compact && !cfg.Tiered && cfg.Retention < 0 && cfg.RetentionBytes < 0
}

// BytesBefore estimates from the indexes how many bytes precede the first record with a timestamp of t or later. If a segment
// cannot be read, which the log reports itself, the result is too low.
func (l *Log) BytesBefore(t time.Time) (bytes int64) {
	_ = l.eachSegment(math.MaxInt64, func(s *segment, _, _ int64) (bool, error) {
		largest, err := l.largestTimeOf(s)
		if err != nil {
			return true, err
		}
		if largest.ts < t.UnixMilli() {
			bytes += s.size.Load()
			return false, nil
		}
		offset, err := s.searchFrom(t.UnixMilli())
		if err != nil || offset == s.base {
			return true, err
		}
		f, err := s.file.acquire()
		if err != nil {
			return true, err
		}
		defer s.file.release()
		w := s.walk(f, s.size.Load())
		defer w.done()
		pos, err := s.startFor(w, offset)
		bytes += pos
		return true, err
	})
	return bytes
}

// ExpiredBytes estimates what the last run of retention has left on the disk, only because it deletes whole segments. A disk
// that is nearly full gets that space back: see reclaim. It is 0 while half of the disk is free.
func (d *Dir) ExpiredBytes() int64 { return d.space.expired.Load() }

func (d *Dir) measureExpired() {
	var sum int64
	if usage, err := d.Usage(); err == nil && usage.Free < usage.Total/2 {
		now := d.retentionClock()
		for _, l := range d.openLogs() {
			sum += l.expiredBytes(now)
		}
	}
	d.space.expired.Store(sum)
}

func (l *Log) expiredBytes(now time.Time) (bytes int64) {
	cfg := l.config()
	if !cfg.Delete || cfg.Tiered {
		return 0
	}
	if cfg.Retention >= 0 {
		bytes = l.BytesBefore(now.Add(-cfg.Retention))
	}
	if cfg.RetentionBytes >= 0 {
		bytes = max(bytes, l.Size()-cfg.RetentionBytes)
	}
	return bytes
}
