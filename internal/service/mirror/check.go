package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/logread"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// A gap in the source's offsets may have held the tombstone of a record that was copied earlier. After an interruption, the
// source's configs cannot rule that out: an administrator can change and restore them unnoticed, and before Kafka 3.1 (KIP-534),
// two quick compactions remove an old tombstone. But most gaps only held older values. So such a partition is marked as
// unchecked, and its leader checks it once it has caught up. A tombstone was missed if the source has removed a record that is
// the last one of its key here.
//
// The check has two parts, and copying continues during both. First the leader reads the source again, one piece after each
// fetch, up to where the copy ended when the check began. It collects the keys whose last record the source has removed. The source
// has then either replaced that record by a later one, or purged its tombstone. So the leader waits until it has caught up again,
// and drops the keys that have a later record in the copy. Neither part grows with the records that arrive meanwhile at the source,
// so the check of a busy topic ends.

const (
	// keyBytes is the memory of an element of check.removed.
	keyBytes = 48
	// checkBytes is the most that a check reads between two fetches.
	checkBytes = 1 << 20
)

// check is the second read of a partition. A stream runs one at a time, which bounds their memory.
type check struct {
	of          *copier
	next, until int64            // the source has been read up to next
	readAt      time.Time        // when the last piece arrived
	retryAt     time.Time        // after the source has failed to send a piece
	removed     map[uint64]int64 // by the hash of a key: the last offset of the batch with its last record, which the source lacks
	memory      budget.Reservation
}

func (k *check) isReading(now time.Time) bool {
	return k.of != nil && k.next < k.until && !now.Before(k.retryAt)
}

func (c *copier) endCheck() {
	if c.stream.check.of == c {
		c.stream.check.memory.Release()
		c.stream.check = check{}
	}
}

// noteGap has the partition checked, also by a later leader. That is not needed if the copier had caught up a moment ago,
// because a tombstone in the gap was written since then, and is too young to be purged.
func (c *copier) noteGap(ctx context.Context, t *raftmeta.Topic) error {
	source, err := c.stream.sourceConfig(ctx, t)
	if err == nil && c.stream.node.o.Now().Sub(c.current) < min(source.DeleteRetention, tolerableLag) {
		return nil
	}
	c.endCheck() // it does not cover this gap
	if c.stored.unchecked[c.led.Number] {
		return nil
	}
	return c.stream.node.apply(ctx, t, markUnchecked(c.led.Number))
}

// advanceCheck begins or concludes the check of a partition that has caught up.
func (c *copier) advanceCheck(ctx context.Context, t *raftmeta.Topic, sourceStart int64) error {
	k, l := &c.stream.check, c.host.Replica.Log()
	switch {
	case c.stored.stale != "":
		return c.completeCheck(ctx, t, "")
	case c.stored.keep && sourceStart > max(c.offsets.Start, c.floor):
		return c.completeCheck(ctx, t, "it keeps records that the source has deleted, so it cannot be checked for missed tombstones")
	case k.of == nil:
		memory, _ := c.stream.node.o.Memory.Try(t.Tenant, 0)
		*k = check{of: c, until: stableEnd(l), removed: map[uint64]int64{}, memory: memory}
	case k.of == c && k.next >= k.until && !c.current.Before(k.readAt):
		reason, err := k.conclude(l, sourceStart, c.stream.unpacking)
		if err != nil {
			return stop(Paused, err)
		}
		return c.completeCheck(ctx, t, reason)
	}
	return nil
}

// stableEnd is where the first open transaction begins. Compaction at the source stops there too.
func stableEnd(l *log.Log) int64 {
	end := l.EndOffset()
	for _, open := range l.OpenTransactions() {
		end = min(end, open.TxnStartOffset)
	}
	return end
}

// readForCheck compares the next piece of the source with the copy.
func (c *copier) readForCheck(ctx context.Context, size int64) error {
	s, k, l := c.stream, &c.stream.check, c.host.Replica.Log()
	k.next = max(k.next, l.StartOffset(), c.unchanged.LogStartOffset)
	if k.next >= k.until {
		return nil
	}
	got, err := s.reread(ctx, c, k.next, size)
	k.readAt = s.node.o.Now()
	c.update(func(r *report) { r.checkError = err })
	if err != nil {
		k.retryAt = k.readAt.Add(lastRetry)
		return nil
	}
	err = eachCommitted(l, k.next, min(got.next, k.until), func(ours record.Batch) error { return k.compare(ours, got.batches, s.unpacking) })
	k.next = got.next
	k.memory.Set(max(k.memory.Size(), keyBytes*int64(len(k.removed))))
	switch {
	case stateOf(err) == Paused:
		return err
	case err != nil:
		return c.completeCheck(ctx, c.here, "it cannot be checked for missed tombstones: "+err.Error())
	case k.memory.Size() > s.node.o.Memory.Most()/4:
		return c.completeCheck(ctx, c.here, "the node has too little memory to check it for missed tombstones")
	}
	return nil
}

// conclude returns why the copy is stale, or "".
func (k *check) conclude(l *log.Log, sourceStart int64, memory *budget.Meter) (reason string, _ error) {
	if len(k.removed) == 0 {
		return "", nil
	}
	err := eachCommitted(l, max(k.until, l.StartOffset()), stableEnd(l), func(ours record.Batch) error {
		return k.compare(ours, []record.Batch{ours}, memory)
	})
	for key, last := range k.removed { // retention or compaction may have removed the record here too by now
		ours, readError := batchAt(l, last)
		left := check{removed: map[uint64]int64{}}
		if len(ours) > 0 && last >= sourceStart {
			readError = left.compare(ours, nil, memory)
		}
		if _, isLeft := left.removed[key]; isLeft || err != nil || readError != nil {
			return fmt.Sprintf("the source no longer has %d of the keys in partition %d", len(k.removed), l.Ident().Partition), errors.Join(err, readError)
		}
	}
	return "", err
}

// completeCheck stores the outcome. The topic is stale if there is a reason, and the next response then ends the check.
func (c *copier) completeCheck(ctx context.Context, t *raftmeta.Topic, reason string) error {
	c.endCheck()
	if reason != "" {
		return c.markStale(ctx, t, reason)
	}
	return c.stream.node.apply(ctx, t, c.stored.markChecked(c.led.Number))
}

func (c *copier) markStale(ctx context.Context, t *raftmeta.Topic, reason string) error {
	if c.stored.stale != "" {
		return nil
	}
	c.stream.node.o.Logger.Warn("a mirror topic is stale, and may keep records that its source has deleted",
		"log", c.host.Replica.Log().Ident().String(), "reason", reason)
	return c.stream.node.apply(ctx, t, markStale(reason))
}

// eachCommitted visits the batches in [from, until) that have committed records. No transaction is open before until.
// visit must not keep a batch.
func eachCommitted(l *log.Log, from, until int64, visit func(record.Batch) error) error {
	read := func(from int64) (log.View, error) { return l.ReadCommitted(from, until, minFetchBytes) }
	for b, err := range logread.Batches(read, from, until) {
		if err != nil {
			return stop(Paused, err)
		}
		if b.Count() == 0 || b.Hidden {
			continue
		}
		if err := visit(b.Batch); err != nil {
			return err
		}
	}
	return nil
}

// compare updates removed for the next batch of the copy.
func (k *check) compare(ours record.Batch, source []record.Batch, memory *budget.Meter) error {
	i, found := slices.BinarySearchFunc(source, ours.BaseOffset(), func(b record.Batch, base int64) int { return cmp.Compare(b.BaseOffset(), base) })
	whole := found && source[i].CRC() == ours.CRC()
	if whole && len(k.removed) == 0 {
		return nil
	}
	kept := map[int64]bool{}
	if found && !whole {
		err := each(source[i], memory, func(r *record.Record) error {
			kept[r.Offset] = true
			return nil
		})
		if err != nil {
			return err
		}
	}
	hash := fnv.New64a()
	return each(ours, memory, func(r *record.Record) error {
		hash.Reset()
		hash.Write(r.Key)
		if whole || kept[r.Offset] || r.Value == nil {
			delete(k.removed, hash.Sum64())
		} else if r.Key != nil { // compaction removes a record without a key
			k.removed[hash.Sum64()] = ours.LastOffset()
		}
		return nil
	})
}
