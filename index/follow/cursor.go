package follow

import (
	"context"
	"errors"
	"sync"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/record"
)

// Cursor reads records from the log by their offsets. It keeps the batch of the last one open, as the next is mostly near. One goroutine
// uses it.
type Cursor struct {
	shard      *Shard
	buffer     *[]byte        // holds the batch
	batch      *record.Reader // nil: there is no record in [from, next)
	from, next int64
	out        schema.Record
}

// batches holds what batches are read into, for the next reader.
var batches = sync.Pool{New: func() any { return new([]byte) }}

// maxKept is the largest buffer that is kept. With the default config a batch has up to 1 MiB.
const maxKept = 2 << 20

// Cursor makes a Cursor, which the caller closes.
func (s *Shard) Cursor() *Cursor { return &Cursor{shard: s} }

// Close ends the use of c, and of the last record.
func (c *Cursor) Close() {
	c.leave()
	if c.buffer != nil && cap(*c.buffer) <= maxKept {
		batches.Put(c.buffer)
	}
	c.buffer = nil
}

// leave closes the batch.
func (c *Cursor) leave() {
	if c.batch != nil {
		c.batch.Close()
	}
	c.batch, c.from, c.next = nil, 0, 0
}

// Record is the record at offset, which is committed; nil if it is gone, by retention or compaction, or was aborted. It is good until the next call.
func (c *Cursor) Record(ctx context.Context, offset int64) (*schema.Record, error) {
	if offset < c.from || offset >= c.next {
		if err := c.open(ctx, offset); err != nil {
			return nil, err
		}
	}
	if c.batch == nil {
		return nil, nil
	}
	r, err := c.batch.Find(offset)
	if r == nil || err != nil {
		return nil, unlessUnreadable(err)
	}
	c.out = schema.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value, Headers: c.out.Headers[:0]}
	for _, h := range r.Headers {
		c.out.Headers = append(c.out.Headers, schema.Header{Name: h.Key, Value: h.Value})
	}
	return &c.out, nil
}

// open opens the batch that has offset, or notes the gap that it is in.
func (c *Cursor) open(ctx context.Context, offset int64) error {
	c.leave()
	if !c.shard.reads.enter() {
		return chunk.ErrClosed
	}
	defer c.shard.reads.leave()
	if err := ctx.Err(); err != nil {
		return err
	}
	l := c.shard.Partition().Replica.Log()
	view, err := l.ReadCommitted(offset, min(l.HighWatermark(), l.FirstUnstableOffset()), 0) // the first batch alone
	if errors.Is(err, log.ErrOffsetOutOfRange) {
		return nil
	}
	if err != nil {
		return err
	}
	if c.buffer == nil {
		c.buffer = batches.Get().(*[]byte)
	}
	*c.buffer, err = view.Bytes((*c.buffer)[:0])
	view.Release()
	if err != nil || len(*c.buffer) == 0 {
		return err
	}
	b := record.Batch(*c.buffer)
	c.from, c.next = min(offset, b.BaseOffset()), b.NextOffset()
	if b.IsControl() || log.SetOf(view.Aborted()).Has(b) {
		return nil
	}
	c.batch, err = b.Open(record.Limits{})
	return unlessUnreadable(err)
}

// unlessUnreadable is err, unless it says that nobody can open a batch: then that has no documents either.
func unlessUnreadable(err error) error {
	if errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrTooLarge) || errors.Is(err, record.ErrUnsupported) {
		return nil
	}
	return err
}
