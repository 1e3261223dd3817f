package tier

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// expiry computes how far a partition has expired. The caller passes it the records, oldest first.
type expiry struct {
	maxAge time.Duration // negative: no limit
	excess int64         // bytes above retention.bytes
	start  int64
}

// takes reports whether the records up to next expire, and moves start there if so.
func (e *expiry) takes(next, bytes int64, age time.Duration) bool {
	if next > e.start && bytes > e.excess && (e.maxAge < 0 || age <= e.maxAge) {
		return false
	}
	e.start, e.excess = max(e.start, next), e.excess-bytes
	return true
}

// takesAll applies takes to the extents of a manifest. It reads only the page in which the expired objects end.
func (e *expiry) takesAll(read manifests, extents []extent, now time.Time) (bool, error) {
	for _, x := range extents {
		if e.takes(x.Next, x.Bytes, now.Sub(time.UnixMilli(x.Newest))) {
			continue
		}
		if !x.isPage() {
			return false, nil
		}
		page, err := read(x.Name)
		if err != nil {
			return false, err
		}
		if all, err := e.takesAll(read, page.Extents, now); !all {
			return false, err
		}
	}
	return true, nil
}

// expire applies retention.ms and retention.bytes. Records count once, even if both the log and the store have them.
// Those that are not uploaded expire too.
func (l *leader) expire(ctx context.Context, now time.Time) error {
	c := l.config
	if !c.CleanupDelete || c.Retention < 0 && c.RetentionBytes < 0 || !l.head.Verified && l.head.HasRecords() {
		return nil
	}
	read, stored := l.waiting(ctx).manifest, new(manifest)
	segments, err := l.log.SegmentsFrom(l.head.End)
	if err == nil && l.head.Log.Name != "" {
		stored, err = read(l.head.Log.Name)
	}
	if err != nil {
		return err
	}
	e := expiry{maxAge: c.Retention, excess: -1, start: l.head.Start}
	if c.RetentionBytes >= 0 {
		e.excess = bytesOf(stored.Extents) - c.RetentionBytes
		for _, s := range segments {
			e.excess += s.Bytes
		}
	}
	all, err := e.takesAll(read, stored.Extents, now)
	for _, s := range segments {
		all = all && s.Next <= l.offsets.HighWatermark && e.takes(s.Next, s.Bytes, s.Age)
	}
	if err != nil || e.start == l.head.Start {
		return err
	}
	return l.propose(ctx, &raftmeta.AlterTier{Step: raftmeta.TierRaiseStart, Start: e.start})
}
