package indexer

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/wire/record"
)

// Records reads records by offset and passes them to fn in ascending order. It skips those that retention or compaction
// has removed. A record is valid until fn returns. Each batch is read and opened once.
func (s *Shard) Records(ctx context.Context, offsets []int64, fn func(*mapping.Record) error) error {
	c := s.Cursor()
	defer c.Close()
	for _, offset := range slices.Sorted(slices.Values(offsets)) {
		r, err := c.Record(ctx, offset)
		if err == nil && r != nil {
			err = fn(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// timeAt returns the time of the first record at or after offset, or zero if there is none.
func (s *Shard) timeAt(offset int64) time.Time {
	if !s.reads.enter() {
		return time.Time{}
	}
	defer s.reads.leave()
	l := s.Partition().Replica.Log()
	view, err := l.Read(offset, l.HighWatermark(), 0, true)
	if err != nil {
		return time.Time{}
	}
	raw, err := view.Bytes(nil)
	view.Release()
	if err != nil || len(raw) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(record.Batch(raw).BaseTimestamp())
}
