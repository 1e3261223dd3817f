package kafka

import (
	"errors"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// produceEnrols is the first version of Produce in which the leader adds partitions to the transaction (KIP-890).
const produceEnrols = 12

// producedTxn is the transactional state of a Produce request.
type producedTxn struct {
	id     []byte                           // aliases the request's buffer; invalid after the handler returns
	joined map[raftmeta.TopicPartition]bool // the coordinator was asked about these
	failed error                            // the error that it returned
}

// guardOf returns the guard that validates a transactional batch when it is appended. For the first batch in a
// partition it waits for the coordinator and blocks the connection, because the producer's next batches must not
// overtake this one.
func (op *produceOp) guardOf(h *manager.Partition, batch record.Batch) (partition.Guard, error) {
	a, who := op.api, op.api.caller(op.r)
	w := txn.Writer{
		Key:      txn.Key{Tenant: who.tenant, ID: string(op.txn.id)},
		Producer: raftmeta.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}, Implicit: op.r.Version >= produceEnrols,
	}
	if w.ID == "" || who.onTxn(acl.Write, w.ID) != nil {
		return nil, errTxnForbidden
	}
	p := raftmeta.TopicPartition{TopicID: h.Key.Topic, Partition: h.Key.Number}
	if w.Admitted(a.meta.Image(), p) != nil {
		if err := op.join(w, p, who); err != nil {
			if errors.Is(err, txn.ErrUnavailable) || errors.Is(err, raftmeta.ErrTxnEnding) {
				h.Replica.Log().AwaitAgain(batch)
			}
			return nil, err
		}
	}
	return w.Guard(a.meta.Image, p), nil
}

// join asks the coordinator about p, together with the other partitions of the request.
func (op *produceOp) join(w txn.Writer, p raftmeta.TopicPartition, who caller) error {
	if op.txn.failed != nil || op.txn.joined[p] {
		return op.txn.failed
	}
	all := []raftmeta.TopicPartition{p}
	op.txn.joined = map[raftmeta.TopicPartition]bool{p: true}
	img, next := op.api.meta.Image(), 0
	for _, t := range op.topics {
		topic, err := op.api.resolve(img, who, acl.Write, t.topicRef)
		for range t.parts {
			number := op.parts[next].number
			next++
			if err != nil || !topic.Has(number) || checkWritable(topic) != nil {
				continue
			}
			if other := (raftmeta.TopicPartition{TopicID: topic.ID, Partition: number}); !op.txn.joined[other] {
				all, op.txn.joined[other] = append(all, other), true
			}
		}
	}
	op.txn.failed = op.api.txns.Join(op.r.Context(), w, all)
	return op.txn.failed
}
