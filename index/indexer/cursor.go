package indexer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Cursor reads records from the log by offset. It keeps the last batch open, because the next record is usually nearby.
// It is for one goroutine.
type Cursor struct {
	// Aside, if set, is called to run each wait for tiered storage.
	Aside func(wait func())

	downloads  int
	shard      *Shard
	memory     *budget.Meter  // counts the batch
	buffer     *[]byte        // holds the batch
	readable   bool           // false: there is no record in [from, next)
	batch      *record.Reader // nil until a record is asked for
	from, next int64
	out        mapping.Record
	decoder    decoder
}

// batchBuffers pools the buffers that batches are read into.
var batchBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxKept is the largest buffer that is kept. With the default config a batch has up to 1 MiB.
const maxKept = 2 << 20

// Cursor makes a Cursor, which the caller closes.
func (s *Shard) Cursor() *Cursor {
	return &Cursor{shard: s, memory: s.keeper.limits.Memory.Meter(s.Partition().Tenant)}
}

// Close releases c. The last record becomes invalid.
func (c *Cursor) Close() {
	c.leave()
	if c.buffer != nil && cap(*c.buffer) <= maxKept {
		batchBuffers.Put(c.buffer)
	}
	c.buffer = nil
	c.decoder.close()
	c.memory.Release()
}

// leave closes the batch.
func (c *Cursor) leave() {
	if c.batch != nil {
		c.batch.Close()
	}
	c.batch, c.readable, c.from, c.next = nil, false, 0, 0
	c.memory.Rewind(0)
}

// Record returns the committed record at offset, which is valid until the next call. It returns nil if retention or
// compaction has removed the record, or if it was aborted.
func (c *Cursor) Record(ctx context.Context, offset int64) (*mapping.Record, error) {
	if offset < c.from || offset >= c.next {
		if err := c.open(ctx, offset); err != nil {
			return nil, err
		}
	}
	if !c.readable {
		return nil, nil
	}
	r, err := c.find(offset)
	if r == nil || err != nil {
		return nil, unlessUnreadable(err)
	}
	c.out = mapping.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value, Headers: c.out.Headers[:0]}
	var named schemaid.Headers
	for _, h := range r.Headers {
		c.out.Headers = append(c.out.Headers, mapping.Header{Name: h.Key, Value: h.Value})
		named.Add(h.Key, h.Value)
	}
	if err := c.decoder.decode(ctx, c.shard, &c.out, named); err != nil {
		return nil, err
	}
	return &c.out, nil
}

// open opens the batch that contains offset, or records the gap that offset is in.
func (c *Cursor) open(ctx context.Context, offset int64) error {
	c.leave()
	if err := ctx.Err(); err != nil {
		return err
	}
	view, err := c.read(ctx, offset)
	if errors.Is(err, log.ErrOffsetOutOfRange) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := c.memory.Add(int64(view.Size())); err != nil {
		view.Release()
		return err
	}
	if c.buffer == nil {
		c.buffer = batchBuffers.Get().(*[]byte)
	}
	piece := logread.Piece{Data: *c.buffer}
	err = piece.Load(view)
	view.Release()
	*c.buffer = piece.Data
	for b := range piece.All() { // there is at most one
		c.from, c.next = min(offset, b.BaseOffset()), b.NextOffset()
		c.readable = !b.Hidden
	}
	return err
}

// singleReads is how many blocks a cursor downloads one at a time. A cursor that reads more is likely to need many more.
const singleReads = 4

// read returns only the batch that contains offset, from the log or from tiered storage.
func (c *Cursor) read(ctx context.Context, offset int64) (view log.View, err error) {
	if !c.shard.reads.enter() {
		return view, chunk.ErrClosed
	}
	l := c.shard.Partition().Replica.Log()
	hw := l.HighWatermark()
	source := tier.Log{Local: l, Node: c.shard.keeper.opt.Tier, End: min(hw, l.FirstUnstableOffset())}
	q := batchAt(offset, c.downloads < singleReads)
	if hw <= offset && offset < l.EndOffset() && !c.shard.Commit().Confirmed { // it may have been indexed before a crash
		err = fmt.Errorf("this replica does not know yet whether offset %d is committed", offset)
	} else {
		view, _, err = source.Read(q)
	}
	c.shard.reads.leave() // a download must not delay the closing of the shard
	if _, pending := errors.AsType[*tier.Pending](err); !pending {
		return view, err
	}
	wait := func() { view, _, err = source.ReadWait(ctx, q) }
	if c.Aside != nil {
		c.Aside(wait)
	} else {
		wait()
	}
	c.downloads++
	return view, err
}

// find finds a record in the batch. Some codecs are unpacked only as far as needed, so any call can hit the limit.
func (c *Cursor) find(offset int64) (r *record.Record, err error) {
	if c.batch != nil {
		r, err = c.batch.Find(offset)
		if !errors.Is(err, record.ErrTooLarge) {
			return r, err
		}
	}
	b := record.Batch(*c.buffer)
	c.memory.Rewind(int64(len(b)))
	err = batches.Unpack(b, c.memory, func(limits record.Limits) (err error) {
		if c.batch != nil {
			c.batch.Close()
		}
		c.batch, err = b.Open(limits)
		if err == nil {
			r, err = c.batch.Find(offset)
		}
		return err
	})
	if errors.Is(err, record.ErrTooLarge) {
		err = fmt.Errorf("the batch at offset %d is too large for this node to open: %w", b.BaseOffset(), err)
	}
	return r, err
}

// unlessUnreadable returns err, unless err means that a batch cannot be decoded. Such a batch has no documents.
func unlessUnreadable(err error) error {
	if errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrUnsupported) {
		return nil
	}
	return err
}
