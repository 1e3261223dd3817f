package share

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/tier"
	"github.com/chronik-stream/chronik/raftmeta"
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
	download, err := q.read(ctx, &sel, isolationOf(c), offsets.Visible(isolationOf(c)), left, &f)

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
		if sel.alone {
			s.holder.suspects.Store(q)
		}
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

// startWithoutFetch applies share.auto.offset.reset as soon as the group has opened the topic. If that waited for a
// consumer of this partition, latest would skip the records that come in between.
func (q *queue) startWithoutFetch() {
	for started, pause := false, retryPause; !started; pause = min(2*pause, maxPause) {
		c := q.node.Config(q.group)
		q.reading.Lock()
		offsets, err := q.host.Replica.LeaderOffsets(q.leaderEpoch)
		started = err == nil && offsets.KnowsHW && q.start(q.closed, &c, offsets) == nil
		q.reading.Unlock()
		if !started && deadline.Sleep(q.closed, pause) != nil {
			return
		}
	}
}

// start applies share.auto.offset.reset, if that is still to do. The caller holds reading.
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
		if !q.enter(q.node.searchers) {
			return partition.ErrNotLeader
		}
		defer func() { <-q.node.searchers }()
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
	if !q.settled || q.diskFull || q.closed.Err() != nil {
		return selection{}
	}
	rules, now := q.policy(c), q.node.o.Now()
	q.expireLocked(rules, offsets.Start, now)
	room := min(c.RecordLocks-q.unfinished, max(offsets.HighWatermark-q.next, 0))
	if free := freeRecords - q.unfinished; room > max(free, 0) && q.memory.Grow(recordBytes*room) != nil {
		room = free
	}
	sel := q.progress.offer(left.records, room, rules, now)
	if sel.alone && !left.empty {
		return selection{}
	}
	return sel
}

// read completes a selection, and adds its batches to f. If it must wait for tiered storage, download is not nil.
func (q *queue) read(ctx context.Context, sel *selection, isolation partition.Isolation, visible int64, left *allowance, f *Fetched) (download context.Context, _ error) {
	wanted := sel.left
	defer func() {
		left.records -= wanted - sel.left
		if sel.alone && sel.left < wanted {
			left.records = 0
		}
	}()
	for verify := false; left.reads > 0; left.reads-- {
		from, ok := sel.wants()
		if !ok || from >= visible {
			break
		}
		maxBytes := left.bytes
		if verify {
			maxBytes = min(maxBytes, verifiedBytes)
		}
		view, next, err := q.readLog(from, maxBytes, verify || left.empty && len(f.views) == 0, isolation)
		if pending, ok := errors.AsType[*tier.Pending](err); ok {
			return pending.Done, nil
		}
		if err != nil || view.Size() == 0 && next <= from {
			return nil, err
		}
		sel.skip(next) // the log verifies the markers and empty batches that it skips
		var taken log.Range
		switch _, more := sel.wants(); {
		case view.Size() == 0 || !more:
		case verify:
			taken, err = q.takeVerified(ctx, sel, view)
		default:
			taken, err = takeDense(sel, view)
		}
		if taken.Len > 0 {
			f.views, f.Batches, left.bytes = append(f.views, view), append(f.Batches, taken), left.bytes-int(taken.Len)
		} else {
			view.Release()
		}
		after, _ := sel.wants()
		stuck := after == from
		if errors.Is(err, errBusy) || err == nil && stuck && verify {
			break
		}
		if err != nil {
			return nil, err
		}
		verify = stuck // the first batch is known to fit into the response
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
