package txn

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// Hold is an open transaction in one partition. It blocks read_committed consumers.
type Hold struct {
	Partition raftmeta.TopicPartition
	Producer  raftmeta.Producer
	From      int64         // offset of its first record
	Records   int64         // number of records between From and the high watermark
	Age       time.Duration // time since it began, or for a hanging one, since its last batch
	// Hanging means that no coordinator will end the transaction. The partition lost its marker after the marker was
	// committed, through an unclean election or a power loss without syncs (replication.md 17.8).
	Hanging bool
	// Mirrored means that the transaction belongs to the source of a mirror topic, which will end it.
	Mirrored bool
}

// Holds lists the open transactions in the partitions that this node leads.
func (c *Coordinator) Holds() (holds []Hold) {
	before := map[*manager.Partition][]log.ProducerInfo{}
	for _, h := range c.o.Host.All() {
		if open := h.Replica.Log().OpenTransactions(); len(open) > 0 {
			before[h] = open
		}
	}
	img := c.o.Meta.Image() // a transaction that is open both before and after this line is in img, unless it hangs
	known := byProducer(img)
	since := func(ms int64) time.Duration { return max(c.o.Now().Sub(time.UnixMilli(ms)), 0) }
	for h, open := range before {
		p := raftmeta.TopicPartition{TopicID: h.Key.Topic, Partition: h.Key.Number}
		offsets, err := h.Replica.LeaderOffsets(partition.AnyEpoch)
		if err != nil || leads(img, p, offsets.LeaderEpoch) != nil {
			continue
		}
		for _, one := range h.Replica.Log().OpenTransactions() {
			if !slices.ContainsFunc(open, func(was log.ProducerInfo) bool { return was.TxnStartOffset == one.TxnStartOffset }) {
				continue
			}
			hold := Hold{
				Partition: p, Producer: raftmeta.Producer{ID: one.ID, Epoch: one.Epoch}, From: one.TxnStartOffset,
				Records: max(offsets.HighWatermark-one.TxnStartOffset, 0), Age: since(one.LastTimestamp), Hanging: true,
			}
			if t := known[one.ID]; t != nil && t.Enrolled(p) {
				hold.Age, hold.Hanging = since(t.BegunAt), false
			}
			if t, ok := img.TopicByID(p.TopicID); ok && config.IsMirror(t.Config) {
				hold.Hanging, hold.Mirrored = false, true
			}
			holds = append(holds, hold)
		}
	}
	return holds
}

// byProducer indexes the unfinished transactions by the producer ID in their records.
func byProducer(img *raftmeta.Image) map[int64]*raftmeta.Transaction {
	found := map[int64]*raftmeta.Transaction{}
	for t := range img.UnfinishedTransactions() {
		found[t.Marker.ID] = t
	}
	return found
}

// Force ends a transaction for an operator, who names one of its partitions that this node leads. A hanging transaction
// gets the marker. One that a coordinator knows is aborted as a whole, because its producer could otherwise commit the
// rest; any other request for it is rejected.
func (c *Coordinator) Force(ctx context.Context, h *manager.Partition, producer raftmeta.Producer, m record.Marker) error {
	batch, err := record.AppendMarker(nil, record.Producer{ID: producer.ID, Epoch: producer.Epoch}, m, c.o.Now().UnixMilli())
	if err != nil {
		return err
	}
	p, outcome := raftmeta.TopicPartition{TopicID: h.Key.Topic, Partition: h.Key.Number}, make(chan error, 1)
	var known *raftmeta.Transaction
	_, err = h.Replica.AppendIf(batch, partition.AcksAll, acked(func(err error) { outcome <- err }), func(leaderEpoch int32) (log.AppendOptions, error) {
		img := c.o.Meta.Image()
		if t := byProducer(img)[producer.ID]; t != nil && t.Enrolled(p) {
			known = t
			return log.AppendOptions{}, raftmeta.ErrTxnState
		}
		return log.AppendOptions{}, leads(img, p, leaderEpoch)
	})
	switch {
	case err == nil:
		return await(ctx, outcome)
	case known == nil, m.Commit, known.State == raftmeta.TxnPrepareCommit:
		return err
	case known.State == raftmeta.TxnPrepareAbort:
		return nil
	case known.Producer != producer:
		return log.ErrInvalidProducerEpoch
	}
	aborted, err := c.proposeChores(ctx, known.Chore(raftmeta.AbortTxn))
	if err == nil && aborted == 0 { // its producer has ended it first
		return raftmeta.ErrTxnState
	}
	return err
}
