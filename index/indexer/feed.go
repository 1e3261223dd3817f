package indexer

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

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

// feed moves records from a log to its index, reusing its buffers for every time slice.
type feed struct {
	maxDocs, maxBytes int   // of one batch of the index
	end               int64 // the end of the records that wait to be indexed

	piece   logread.Piece // batches as stored in the log
	arena   []byte        // the memory that records point into
	headers []mapping.Header
	records []mapping.Record

	// The current time slice.
	shard    *Shard
	set      *chunk.Set
	memory   *budget.Meter // of the partition's tenant
	omitted  chunk.Range   // see chunk.Batch
	decoder  decoder
	visible  int64
	from, at int64 // the index has everything below from, and the pending records extend that to at
	epoch    int32 // the leader epoch of the pending records
	borders  []int64
	docs     int
	bytes    int   // of the documents
	early    bool  // nothing was indexed, because the last batch must reach the disk first, or a download or a purge must end
	newest   int64 // timestamp of the last batch of the log, in ms
}

// size chooses how much a time slice may index.
func (f *feed) size(r chunk.Range, large bool) {
	f.maxDocs, f.maxBytes, f.end = batchDocs, batchBytes, r.End
	if large {
		f.maxDocs, f.maxBytes = catchUpDocs, catchUpBytes
	}
}

// run indexes the log from r.From on. It takes whole log batches, as many as fit into one index batch and at least one.
// It indexes nothing at or above r.End, and reads nothing at or above visible.
func (f *feed) run(s *Shard, set *chunk.Set, p Partition, r chunk.Range, visible int64) error {
	f.shard, f.set, f.visible = s, set, visible
	f.from, f.at, f.epoch, f.docs, f.newest = r.From, r.From, set.Checkpoint().Epoch, 0, 0
	f.memory = s.keeper.limits.Memory.Meter(p.Tenant)
	defer f.memory.Release()
	defer f.reset()
	f.decoder.indexing = true
	defer f.decoder.close()
	if !s.reads.enter() {
		return nil
	}
	next, err := f.read(p.Replica.Log())
	s.reads.leave()
	_, downloading := errors.AsType[*tier.Pending](err)
	f.early = downloading || f.from > set.Start() && s.mayMissTombstone(p.Replica.Log(), f.from) // after the read, which may follow a removal
	if f.early {
		return nil
	} else if err != nil {
		return err
	}
	if len(f.piece.Data) == 0 && next > f.from {
		f.at = min(next, r.End)
		f.epoch = p.Replica.History().EpochAt(f.at - 1)
	}
	if err := f.offerBorder(); err != nil {
		return err
	}
	for b := range f.piece.All() {
		if f.at >= r.End {
			break
		}
		if n := f.docs + len(f.records); n > 0 && n+int(b.Count()) > f.maxDocs {
			break
		}
		if err := f.take(b, r.End); err != nil {
			return err
		}
	}
	return f.commit(f.at)
}

// read fills piece with the batches from the one that contains f.from on. If there are none, because compaction removed
// them, next is where to continue. It does not wait for tiered storage.
func (f *feed) read(l *log.Log) (next int64, err error) {
	f.piece.Data = f.piece.Data[:0]
	f.borders = l.SegmentOffsets()
	view, next, err := tier.Log{Local: l, Node: f.shard.keeper.opt.Tier, End: f.visible}.Read(tier.Query{
		From: f.from, Limit: f.visible, MaxBytes: f.maxBytes, AtLeastOne: true, Reader: log.Reader{Markers: true, Committed: true},
	})
	if err != nil || view.Size() == 0 && next > f.from {
		return next, err
	}
	defer view.Release()
	if view.Size() > 0 {
		// The batch was in memory when it was produced, so it is read even if it is larger than the budget.
		if err := f.memory.Add(min(int64(view.Size()), f.memory.Most()/4)); err != nil {
			return f.from, err
		}
		return f.from, f.piece.Load(view)
	}
	if gone, err := f.missing(l); !gone {
		return f.from, err
	}
	return f.visible, nil
}

// missing finds out why nothing can be read: the records may be gone, or the log may just have been truncated.
func (f *feed) missing(l *log.Log) (gone bool, err error) {
	if end := l.EndOffset(); end < f.visible {
		return false, fmt.Errorf("the log ends at %d, and not at %d any more", end, f.visible)
	}
	view, err := l.Read(f.from, l.EndOffset(), record.HeaderSize, true)
	if err != nil {
		return false, err
	}
	defer view.Release()
	raw, err := view.Bytes(nil)
	if err != nil || len(raw) == 0 {
		return err == nil, err
	}
	if base := record.Batch(raw).BaseOffset(); base < f.visible {
		return false, fmt.Errorf("the batch at %d is not whole below %d", base, f.visible)
	}
	return true, nil
}

// offerBorder lets the chunk end at the start of this batch if a new log segment starts there. When the previous batch
// was indexed, it was not yet known to be the last of its segment.
func (f *feed) offerBorder() error {
	if f.shard.offered == f.from || !f.isBorder(f.from) {
		return nil
	}
	f.shard.offered = f.from
	return f.commit(f.from)
}

func (f *feed) isBorder(offset int64) bool {
	_, found := slices.BinarySearch(f.borders, offset)
	return found
}

// take adds the records of one log batch, except markers and aborted records. A batch that cannot be opened is omitted
// and makes searches incomplete, because a producer can send anything.
func (f *feed) take(b logread.Batch, end int64) error {
	if b.LeaderEpoch() != f.epoch { // records that are indexed together have the same epoch
		if err := f.commit(f.at); err != nil {
			return err
		}
		f.epoch = b.LeaderEpoch()
	}
	if !b.Hidden {
		if err := f.takeRecords(b.Batch, end); err != nil {
			return err
		}
	}
	f.at, f.newest = min(b.NextOffset(), end), b.MaxTimestamp()
	return nil
}

// takeRecords adds the records of b that lie below end.
func (f *feed) takeRecords(b record.Batch, end int64) error {
	defer f.memory.Rewind(f.memory.Used())
	var failed error
	next, read := max(f.at, b.BaseOffset()), 0
	err := batches.Unpack(b, f.memory, func(limits record.Limits) error {
		read = 0
		return b.Each(limits, func(r *record.Record) error {
			read++
			if r.Offset >= next && r.Offset < end {
				next, failed = r.Offset+1, f.add(r)
			}
			return failed
		})
	})
	switch {
	case failed != nil:
		return failed
	case errors.Is(err, record.ErrTooLarge), budget.IsPermanent(err):
		f.omitted = f.omitted.Cover(chunk.Range{From: next, End: min(b.NextOffset(), end)})
		f.shard.leaveOut("too_large", next, int(b.Count())-read, err)
	case atLimit(err):
		return err
	case err != nil:
		f.omitted = f.omitted.Cover(chunk.Range{From: next, End: min(b.NextOffset(), end)})
		f.shard.leaveOut("unreadable", next, int(b.Count())-read, err)
	}
	return nil
}

// headerBytes is the size of a mapping.Header.
const headerBytes = 48

// add copies a record. One log batch may be larger than one index batch.
func (f *feed) add(r *record.Record) error {
	var named schemaid.Headers
	size := 0
	for _, h := range r.Headers {
		size += headerBytes + len(h.Key) + len(h.Value)
		named.Add(h.Key, h.Value)
	}
	text := mapping.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: r.Key, Value: r.Value}
	err := f.decoder.decode(f.shard.life, f.shard, &text, named)
	if err != nil && !budget.IsPermanent(err) {
		return err
	}
	most := f.memory.Most() / 8 // a document is at least eight times as large as its record
	if err != nil || int64(size) > most {
		f.omitted = f.omitted.Cover(chunk.Range{From: r.Offset, End: r.Offset + 1})
		f.shard.leaveOut("too_large", r.Offset, 1, errTooLarge)
		return nil
	}
	if int64(size+len(text.Key)+len(text.Value)) > most {
		text = mapping.NewMapping(f.shard.Partition().Config).Abridged(text)
	}
	if len(f.records) >= 2*f.maxDocs || f.keptBytes() >= 2*f.maxBytes {
		if err := f.commit(r.Offset); err != nil {
			return err
		}
	}
	first := len(f.headers)
	for _, h := range r.Headers {
		f.headers = append(f.headers, mapping.Header{Name: f.keep(h.Key), Value: f.keep(h.Value)})
	}
	text.Key = f.keep(text.Key)
	text.Value = f.keep(text.Value)
	text.Headers = f.headers[first:len(f.headers):len(f.headers)]
	f.records = append(f.records, text)
	return nil
}

func (f *feed) keptBytes() int { return len(f.arena) + headerBytes*len(f.headers) }

// keep copies p into the arena; null stays null.
func (f *feed) keep(p []byte) []byte {
	if len(p) == 0 { // the arena may be nil
		return bytes.Clone(p)
	}
	at := len(f.arena)
	f.arena = append(f.arena, p...)
	return f.arena[at:len(f.arena):len(f.arena)]
}

// commit indexes the pending records, and records that there are no others below to.
func (f *feed) commit(to int64) error {
	if to == f.from && !f.isBorder(to) {
		return nil
	}
	defer f.memory.Rewind(f.memory.Used())
	if err := f.memory.Add(min(int64(f.keptBytes()), f.memory.Most()/8)); err != nil {
		return err
	}
	// The disk gets less than the input, but also what other batches have not persisted yet.
	k := f.shard.keeper
	if err := f.shard.checkDisk(int64(f.keptBytes()), k.memory.Load()); err != nil {
		return err
	}
	f.bytes += f.keptBytes()
	done, err := f.set.Index(f.shard.life, chunk.Batch{
		From: f.from, To: to, Records: f.records, Epoch: f.epoch, LastStable: f.visible, Border: f.isBorder(to),
		Backlog: f.maxDocs == catchUpDocs && to < f.end, Omitted: f.omitted, Memory: f.memory,
		Schemas: f.decoder.uses,
	})
	k.metrics.indexed(done)
	if done.TooLarge > 0 {
		f.shard.leaveOut("too_large", f.from, done.TooLarge, errTooLarge)
	}
	if err != nil {
		return err
	}
	f.docs += len(f.records)
	f.from, f.at = to, max(f.at, to)
	f.reset()
	return nil
}

// maxIdle is how much memory is kept between time slices. A malicious batch may have needed more.
const maxIdle = 4 * catchUpBytes

func (f *feed) reset() {
	clear(f.records)
	clear(f.headers)
	f.omitted = chunk.Range{}
	f.records, f.headers, f.arena = f.records[:0], f.headers[:0], f.arena[:0]
	if cap(f.arena)+headerBytes*cap(f.headers) > maxIdle {
		f.arena, f.headers = nil, nil
	}
	if cap(f.piece.Data) > maxIdle {
		f.piece.Data = nil // run iterates over its own copy of the piece
	}
}
