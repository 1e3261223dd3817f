package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AddPartitionsToTxn (24), v0-v5. KIP-98, 588, 890.
//
// Either all partitions of a transaction are added, or none. From v4 on, a request covers many transactions and may be
// verify-only. Kafka's brokers send those versions, so they require the inter-broker permission and no other.
func (a *API) addPartitionsToTxn(r *wire.Request) {
	req := r.Body.(*kmsg.AddPartitionsToTxnRequest)
	resp, who := kmsg.NewAddPartitionsToTxnResponse(), a.caller(r)
	ctx, cancel := a.coordinating(r)
	defer cancel()
	if req.Version >= firstBatchedEnrolment {
		resp.ErrorCode = a.codeOf(who.onCluster(acl.ClusterAction))
		if resp.ErrorCode == 0 {
			for i := range req.Transactions {
				resp.Transactions = append(resp.Transactions, a.addToTxn(ctx, r, who, &req.Transactions[i]))
			}
		}
		r.Reply(&resp)
		return
	}
	asked := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	for _, t := range req.Topics {
		asked.Topics = append(asked.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	for _, t := range a.addToTxn(ctx, r, who, &asked).Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	r.Reply(&resp)
}

const firstBatchedEnrolment = 4

func (a *API) addToTxn(ctx context.Context, r *wire.Request, who caller, asked *kmsg.AddPartitionsToTxnRequestTransaction) kmsg.AddPartitionsToTxnResponseTransaction {
	w := txn.Writer{Key: txn.Key{Tenant: who.tenant, ID: asked.TransactionalID}, Producer: raftmeta.Producer{ID: asked.ProducerID, Epoch: asked.ProducerEpoch}}
	partitions, errs := a.partitionsToEnrol(r, who, asked)
	var all error
	if r.Version < firstBatchedEnrolment {
		all = who.onTxn(acl.Write, w.ID)
	}
	if all == nil && dependsOnMetadata(cmp.Or(errs...)) && a.meta.CatchUp(ctx) == nil { // the topic may be new
		partitions, errs = a.partitionsToEnrol(r, who, asked)
	}
	switch {
	case all != nil:
		clear(errs)
	case cmp.Or(errs...) != nil:
		all = kerr.OperationNotAttempted
	case ctx.Err() != nil:
		all = txn.ErrUnavailable
	default:
		all = a.awaitCoordinator(w.Key)
	}
	if all == nil && asked.VerifyOnly {
		for i, p := range partitions {
			errs[i] = w.Admitted(a.meta.Image(), p)
		}
	} else if all == nil {
		all = a.txns.Enrol(ctx, w.Key, w.Producer, partitions, nil)
	}
	out := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: w.ID}
	for _, t := range asked.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			code := a.codeOf(errorForVersion(r, cmp.Or(errs[0], all)))
			topic.Partitions, errs = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: number, ErrorCode: code}), errs[1:]
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}

// partitionsToEnrol validates the requested partitions. It returns an error or nil for each, and the valid ones.
func (a *API) partitionsToEnrol(r *wire.Request, who caller, asked *kmsg.AddPartitionsToTxnRequestTransaction) (partitions []raftmeta.TopicPartition, errs []error) {
	img := a.meta.Image()
	for _, t := range asked.Topics {
		topic, err := a.find(img, who.tenant, topicRef{name: t.Topic})
		if r.Version < firstBatchedEnrolment && !who.May(acl.Write, acl.Topic, t.Topic) {
			err = errTopicForbidden
		}
		if err == nil {
			err = checkWritable(topic)
		}
		for _, number := range t.Partitions {
			if err != nil || !topic.Has(number) {
				errs = append(errs, cmp.Or(err, errUnknownPartition))
				continue
			}
			partitions, errs = append(partitions, raftmeta.TopicPartition{TopicID: topic.ID, Partition: number}), append(errs, nil)
		}
	}
	return partitions, errs
}
