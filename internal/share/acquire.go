package share

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/storage/batches"
	"github.com/chronik-stream/chronik/internal/storage/tier"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Fetched is one partition's part of a response.
type Fetched struct {
	raftmeta.TopicPartition
	Err      error
	Batches  []log.Range // valid until Release; they may also have records that were not acquired
	Acquired []Acquired  // ascending
	views    []log.View
}

// Acquired is the records from First to Last, which the member now holds.
type Acquired struct {
	First, Last int64
	Delivery    int16 // 1 for the first
}

// Release gives back the files of the batches.
func (f *Fetched) Release() {
	for _, v := range f.views {
		v.Release()
	}
	f.views, f.Batches = nil, nil
}

// allowance is what a response still has room for.
type allowance struct {
	records int64
	bytes   int
	reads   int  // of the log; each run of adjacent batches takes one
	exact   bool // see selection
	empty   bool // it has no records yet, so it takes the next batch whatever its size
}

// maxReads bounds the work of one fetch on a log in which markers or compaction separate all batches.
const maxReads = 256

func isolationOf(c *config.ShareGroup) partition.Isolation {
	if c.ReadCommitted {
		return partition.ReadCommitted
	}
	return partition.ReadUncommitted
}

// acquire selects records for a session, and locks them. If it finds none, it arranges for a waiter to be woken when
// that may have changed.
func (q *queue) acquire(ctx context.Context, s *Session, c *config.ShareGroup, left *allowance) (f Fetched) {
	q.reading.Lock()
	defer q.reading.Unlock()
	f.TopicPartition = q.id
	offsets, err := q.host.Replica.LeaderOffsets(q.leaderEpoch)
	if err == nil {
		err = q.start(ctx, c, offsets)
	}
	if err != nil {
		f.Err = err
		return f
	}
	sel := q.offer(c, offsets, left)
	download, err := q.read(&sel, isolationOf(c), offsets, left, &f)

	q.mu.Lock()
	defer q.mu.Unlock()
	if s.ended.Err() != nil { // under the lock, so that the end of the session finds all that it holds
		f.Release()
		sel.picked = nil
	}
	q.progress.acquire(sel.picked, s.holder, q.node.o.Now().Add(c.LockDuration))
	skipped := false
	for _, r := range sel.picked {
		skipped = skipped || r.skip
		if !r.skip {
			f.Acquired = append(f.Acquired, Acquired{r.first, r.end - 1, int16(r.failures + 1)})
		}
	}
	if skipped {
		q.saveLocked() // or a marker at the end of the log would count as lag
	}
	q.updateLocked()
	switch {
	case len(f.Acquired) > 0: // an error comes again in the next fetch
		left.empty = false
	case errors.Is(err, log.ErrOffsetOutOfRange), err == nil && download == nil && (skipped || left.reads == 0):
		q.signalLocked() // retention was faster, or there is more to look at
	case download != nil && download != q.download:
		q.download = download
		context.AfterFunc(download, q.Wake)
	default:
		f.Err = err
		q.watchLocked(offsets)
	}
	return f
}

// start applies share.auto.offset.reset, if that is still to do.
func (q *queue) start(ctx context.Context, c *config.ShareGroup, offsets partition.Offsets) error {
	q.mu.Lock()
	unset := q.next < 0
	q.mu.Unlock()
	if !unset || !offsets.KnowsHW && c.StartAge != config.StartEarliest {
		return nil
	}
	next := offsets.HighWatermark
	if c.StartAge == config.StartEarliest {
		next = offsets.Start
	} else if c.StartAge != config.StartLatest {
		ctx, cancel := context.WithTimeout(ctx, commitWait)
		defer cancel()
		since := max(q.node.o.Now().Add(-c.StartAge).UnixMilli(), 0)
		at, found, err := q.node.o.Tier.OffsetForTime(ctx, q.host.Replica.Log(), since, next)
		if err != nil {
			return fmt.Errorf("%w: find the start of the share group: %v", partition.ErrStorage, err)
		}
		if found {
			next = at.Offset
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.next, q.savedNext = next, next
	q.saveLocked()
	return nil
}

// offer begins a selection, and reserves the memory for it.
func (q *queue) offer(c *config.ShareGroup, offsets partition.Offsets, left *allowance) selection {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.settled || q.closed.Err() != nil {
		return selection{}
	}
	rules, now := q.policy(c), q.node.o.Now()
	expired := q.expireLocks(rules, now)
	if q.trim(offsets.Start) {
		q.warn("retention or a deletion has removed records before a share group has finished them", "records", q.counts.expired)
		expired = true
	}
	if expired {
		q.saveLocked()
	}
	room := min(c.RecordLocks-q.unfinished, max(offsets.HighWatermark-q.next, 0))
	if free := freeRecords - q.unfinished; room > max(free, 0) && q.memory.Grow(recordBytes*room) != nil {
		room = free
	}
	sel := q.progress.offer(left.records, room, left.exact, rules, now)
	if sel.alone && !left.empty {
		return selection{}
	}
	return sel
}

// read completes a selection, and adds its batches to f. If it must wait for tiered storage, download is not nil.
//
// Only the log skips offsets, because it verifies the batches that it skips. So a run of batches ends at a marker, an
// aborted batch or a gap, and the next read starts there.
func (q *queue) read(sel *selection, isolation partition.Isolation, offsets partition.Offsets, left *allowance, f *Fetched) (download context.Context, _ error) {
	wanted := sel.left
	defer func() {
		left.records -= wanted - sel.left
		if sel.alone && sel.left < wanted {
			left.records = 0
		}
	}()
	for left.reads > 0 {
		from, ok := sel.wants()
		if !ok || from >= offsets.Visible(isolation) {
			break
		}
		view, next, err := q.readLog(from, left.bytes, left.empty && len(f.views) == 0, isolation)
		if pending, ok := errors.AsType[*tier.Pending](err); ok {
			return pending.Done, nil
		}
		if err != nil {
			return nil, err
		}
		sel.skip(next)
		if view.Size() == 0 && next <= from {
			break
		}
		left.reads--
		taken, err := takeBatches(sel, view)
		if taken.Len > 0 {
			f.views, f.Batches, left.bytes = append(f.views, view), append(f.Batches, taken), left.bytes-int(taken.Len)
		} else {
			view.Release()
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// readLog reads from the log or from tiered storage. There is no record in [from, next).
func (q *queue) readLog(from int64, maxBytes int, atLeastOne bool, isolation partition.Isolation) (_ log.View, next int64, _ error) {
	maxBytes = max(maxBytes, 0)
	result, err := q.host.Replica.Read(partition.ReadRequest{
		From: from, MaxBytes: maxBytes, AtLeastOne: atLeastOne, Isolation: isolation,
		CurrentEpoch: q.leaderEpoch, LastFetchedEpoch: partition.AnyEpoch,
	})
	if !errors.Is(err, partition.ErrTiered) {
		return result.View, result.Next, err
	}
	l := q.host.Replica.Log()
	limit := l.StartOffset() // read before the head, so that the head covers everything below it
	return q.node.o.Tier.Partition(l.Ident()).Read(tier.Query{
		From: max(from, result.Next), Limit: limit, MaxBytes: maxBytes, AtLeastOne: atLeastOne,
		Reader: log.Reader{Committed: isolation == partition.ReadCommitted},
	})
}

// headerReadBytes is read at once, so that small batches do not cost a system call each.
const headerReadBytes = 4 << 10

// takeBatches shows the selection the adjacent batches with records at the start of a view. It returns those from which
// the selection has picked.
func takeBatches(sel *selection, view log.View) (taken log.Range, err error) {
	if view.Size() == 0 {
		return taken, nil
	}
	all, aborted := view.Ranges()[0], log.SetOf(view.Aborted())
	taken = log.Range{File: all.File, Off: all.Off}
	buffer := make([]byte, min(headerReadBytes, all.Len))
	var unread []byte
	for sequence := batches.From(0); taken.Len < all.Len; {
		if len(unread) < record.HeaderSize {
			n, err := all.File.ReadAt(buffer, all.Off+taken.Len)
			if n < record.HeaderSize {
				return taken, fmt.Errorf("%w: read a batch header: %v", partition.ErrStorage, err)
			}
			unread = buffer[:n]
		}
		h := record.Batch(unread[:record.HeaderSize])
		if taken.Len == 0 {
			sel.skip(h.BaseOffset())
		} else if h.BaseOffset() != sequence.End || h.IsControl() || h.Count() == 0 || aborted.Has(h) {
			break
		}
		if err := sequence.Check(h); err != nil || taken.Len+int64(h.Size()) > all.Len {
			return taken, fmt.Errorf("%w: invalid header of the batch at offset %d", log.ErrCorrupt, h.BaseOffset())
		}
		if from, ok := sel.wants(); !ok || from >= h.NextOffset() {
			break
		}
		sel.take(h.NextOffset())
		sequence, unread = batches.After(h), unread[min(h.Size(), len(unread)):]
		taken.Len += int64(h.Size())
	}
	return taken, nil
}
