package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// TxnOffsetCommit (28), v0-v6. KIP-98, 320, 447, 890, 1319.
//
// It is sent to the group's coordinator, which validates the member. From v5 on, it also adds the group to the
// transaction.
func (a *API) txnOffsetCommit(r *wire.Request) {
	req := r.Body.(*kmsg.TxnOffsetCommitRequest)
	resp, who := kmsg.NewTxnOffsetCommitResponse(), a.caller(r)
	if err := cmp.Or(who.onTxn(acl.Write, req.TransactionalID), who.onGroup(acl.Read, req.Group)); err != nil {
		r.Reply(wire.ErrorResponse(req, a.codeOf(err)))
		return
	}
	a.owners.AwaitOwner(who.tenant, req.Group)
	w := txn.Writer{
		Key: txn.Key{Tenant: who.tenant, ID: req.TransactionalID}, Producer: raftmeta.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Implicit: req.Version >= 5,
	}
	commit := groups.CommitRequest{
		Tenant: who.tenant, Group: req.Group, MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation, Retention: -1,
		Version: 9, // the version of OffsetCommit with the same errors as v6; errorForVersion translates them for older clients
		Stage: func(ctx context.Context, judged raftmeta.CommitOffsets) ([]error, error) {
			return a.txns.Stage(ctx, w, judged)
		},
	}
	var codes []*int16 // aligned with commit.Offsets
	img := a.meta.Image()
	for _, rt := range req.Topics {
		t := kmsg.TxnOffsetCommitResponseTopic{Topic: rt.Topic, TopicID: rt.TopicID, Partitions: make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(rt.Partitions))}
		topic, err := a.resolve(img, who, acl.Read, refOf(rt.Topic, rt.TopicID, req.Version >= 6))
		for i, rp := range rt.Partitions {
			p := &t.Partitions[i]
			p.Partition = rp.Partition
			if err != nil || !topic.Has(rp.Partition) {
				p.ErrorCode = a.codeOf(cmp.Or(err, errUnknownPartition))
				continue
			}
			codes, commit.Offsets = append(codes, &p.ErrorCode), append(commit.Offsets, raftmeta.CommittedOffset{
				TopicID: topic.ID, Partition: rp.Partition, Offset: rp.Offset, LeaderEpoch: rp.LeaderEpoch, Metadata: deref(rp.Metadata),
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	ctx, cancel := a.coordinating(r)
	defer cancel()
	for i, err := range a.groups.Commit(ctx, commit).Errs {
		*codes[i] = a.codeOf(errorForVersion(r, err))
	}
	r.Reply(&resp)
}
