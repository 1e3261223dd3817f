package mirror

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/limits/budget"
	"github.com/chronik-stream/chronik/internal/storage/logread"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// A gap in the source's offsets may have held the tombstone of a record that was copied earlier. The source's configs cannot
// rule that out: an administrator can change and restore them unnoticed, and before Kafka 3.1 (KIP-534), two quick compactions
// remove an old tombstone. But most gaps only held older values. So such a partition is listed in mirror.unchecked, and its
// leader reads the source again when it has caught up. A tombstone was missed if the source has removed a record that is the
// last one of its key here.

// keyBytes is the memory of an element of check.removed.
const keyBytes = 32

// check is the second read of a partition. A stream runs one at a time, which bounds their memory.
type check struct {
	of      *copier
	next    int64               // the source has been read up to this offset
	judged  int64               // and the copy up to this one, which waits for open transactions
	removed map[uint64]struct{} // hashes of the keys whose last record before judged is not at the source
	memory  budget.Reservation
}

// isListed reports whether a config that is a list of partitions has this one.
func isListed(t *raftmeta.Topic, key string, number int32) bool {
	list := t.Config[key]
	return list != "" && strings.Contains(","+list+",", fmt.Sprint(",", number, ","))
}

func (c *copier) isChecking() bool { return c.stream.check.of == c }

func (c *copier) endCheck() {
	if c.isChecking() {
		c.stream.check.memory.Release()
		c.stream.check = check{}
	}
}

// requestCheck has the partition checked from its start, also by a later leader.
func (c *copier) requestCheck(ctx context.Context, t *raftmeta.Topic) error {
	c.endCheck()
	if isListed(t, config.MirrorUnchecked, c.led.Number) {
		return nil
	}
	return c.stream.node.changeConfig(ctx, t, raftmeta.ConfigOp{Kind: raftmeta.ConfigAppend, Key: config.MirrorUnchecked, Value: fmt.Sprint(c.led.Number)})
}

func (c *copier) beginCheck(ctx context.Context, t *raftmeta.Topic) error {
	if t.Config[config.MirrorStale] != "" {
		return c.completeCheck(ctx, t, "")
	}
	if c.stream.check.of == nil {
		memory, _ := c.stream.node.o.Memory.Try(t.Tenant, 0)
		c.stream.check = check{of: c, removed: map[uint64]struct{}{}, memory: memory}
	}
	return nil
}

// continueCheck takes a response of the second read, whose new records are appended already. The check goes on to the
// source's end, because any record may replace an earlier one.
func (c *copier) continueCheck(ctx context.Context, t *raftmeta.Topic, got fetched) error {
	c.update(func(r *report) {
		r.state, r.detail = Starting, "checking the copy for missed tombstones"
	})
	if keeps(t) && got.start > max(c.offsets.Start, c.floor) {
		return c.completeCheck(ctx, t, "it keeps records that the source has deleted, so it cannot be checked for missed tombstones")
	}
	k := &c.stream.check
	if c.from > k.next { // the earlier records are deleted
		clear(k.removed)
		k.judged = c.from
	}
	k.next = max(c.from, got.next)
	l, from := c.host.Replica.Log(), k.judged
	k.judged = k.next
	for _, open := range l.OpenTransactions() { // compaction at the source ignores their records too
		k.judged = max(min(k.judged, open.TxnStartOffset), from)
	}
	err := eachCommitted(l, from, k.judged, func(ours record.Batch) error {
		if ours.NextOffset() <= c.from { // its transaction was open when the source was read
			return k.compare(ours, []record.Batch{ours}, c.stream.unpacking)
		}
		return k.compare(ours, got.batches, c.stream.unpacking)
	})
	k.memory.Set(max(k.memory.Size(), keyBytes*int64(len(k.removed))))
	switch {
	case stateOf(err) == Paused:
		return err
	case err != nil:
		return c.completeCheck(ctx, t, "it cannot be checked for missed tombstones: "+err.Error())
	case k.memory.Size() > c.stream.node.o.Memory.Most()/4:
		return c.completeCheck(ctx, t, "the node has too little memory to check it for missed tombstones")
	case k.next < max(got.end, c.offsets.End):
		return nil
	case len(k.removed) > 0:
		return c.completeCheck(ctx, t, fmt.Sprintf("the source no longer has %d of the keys in partition %d", len(k.removed), c.led.Number))
	}
	return c.completeCheck(ctx, t, "")
}

// completeCheck stores the outcome. The topic is stale if there is a reason.
func (c *copier) completeCheck(ctx context.Context, t *raftmeta.Topic, reason string) (err error) {
	c.endCheck()
	if reason != "" {
		err = c.markStale(ctx, t, reason)
	}
	if err == nil {
		err = c.stream.node.changeConfig(ctx, t, raftmeta.ConfigOp{Kind: raftmeta.ConfigSubtract, Key: config.MirrorUnchecked, Value: fmt.Sprint(c.led.Number)})
	}
	if err != nil {
		return stop(Paused, err)
	}
	return nil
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
			k.removed[hash.Sum64()] = struct{}{}
		}
		return nil
	})
}
