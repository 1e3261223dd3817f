package txn

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// orphanCheck is how often a leader looks for transactions that a rollback of the metadata has left open.
const orphanCheck = time.Second

// abortOrphans aborts the open transactions that the metadata forgot in a rollback (replication.md 4.12). Their
// producers are fenced, so they can never be committed, and they would block read_committed consumers permanently.
func (c *Coordinator) abortOrphans(ctx context.Context, img *raftmeta.Image) {
	if !img.IssuedBeforeRollback(0) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, markerWait)
	defer cancel()
	for _, hold := range c.Holds() {
		h := c.o.Host.Get(manager.Key{Topic: hold.Partition.TopicID, Number: hold.Partition.Partition})
		if h == nil || !hold.Hanging || !img.IssuedBeforeRollback(hold.Producer.ID) {
			continue
		}
		// Since the rollback, the epoch of any shard is above those of all earlier coordinators.
		if c.Force(ctx, h, hold.Producer, record.Marker{CoordinatorEpoch: img.Shard(0).Epoch}) == nil {
			c.o.Logger.Warn("aborted a transaction that was open when the metadata was recovered",
				"log", h.Replica.Log().Ident().String(), "producer", hold.Producer.ID, "from", hold.From)
		}
	}
}

// isOvertaken reports whether a rollback has restored a decision whose marker is already in the log. That shows when the
// producer has a later transaction open, which a second marker would wrongly end.
func isOvertaken(img *raftmeta.Image, t *raftmeta.Transaction, l *log.Log) bool {
	return t.State == raftmeta.TxnPrepareCommit && img.IssuedBeforeRollback(t.Marker.ID) &&
		slices.ContainsFunc(l.OpenTransactions(), func(p log.ProducerInfo) bool {
			return p.ID == t.Marker.ID && p.Epoch > t.Marker.Epoch
		})
}
