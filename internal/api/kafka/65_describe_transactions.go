package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeTransactions (65), v0. KIP-664. Topics that the caller may not see are left out.
func (a *API) describeTransactions(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeTransactionsRequest)
	resp, who := kmsg.NewDescribeTransactionsResponse(), a.caller(r)
	a.owners.AwaitOwner(who.tenant, req.TransactionalIDs...)
	ids, _ := distinct(req.TransactionalIDs, itself)
	img := a.meta.Image()
	for _, id := range ids {
		out := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id}
		out.ErrorCode = a.codeOf(a.describeTransaction(img, who, &out))
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	r.Reply(&resp)
}

func (a *API) describeTransaction(img *raftmeta.Image, who caller, out *kmsg.DescribeTransactionsResponseTransactionState) error {
	key := txn.Key{Tenant: who.tenant, ID: out.TransactionalID}
	t := img.Transaction(key.Tenant, key.ID)
	switch err := who.onTxn(acl.Describe, key.ID); {
	case err != nil:
		return err
	case key.ID == "":
		return errNamelessTxn
	case key.Shard(img).Owner != a.nodeID:
		return raftmeta.ErrStaleCoordinator
	case t == nil:
		return kerr.TransactionalIDNotFound
	}
	t = a.txns.Current(t)
	out.State, out.TimeoutMillis, out.StartTimestamp = t.State.String(), t.Timeout, startOf(t)
	out.ProducerID, out.ProducerEpoch = t.Producer.ID, t.Producer.Epoch
	for _, p := range t.Partitions {
		topic, ok := img.TopicByID(p.TopicID)
		if !ok || !who.Sees(acl.Topic, topic.Name) {
			continue
		}
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != topic.Name {
			out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic.Name})
		}
		last := &out.Topics[len(out.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return nil
}

// startOf is when the producer's last transaction began, -1 if it has had none.
func startOf(t *raftmeta.Transaction) int64 {
	if t.State == raftmeta.TxnEmpty || t.Begun == 0 {
		return -1
	}
	return t.BegunAt
}
