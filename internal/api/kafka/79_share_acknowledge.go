package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// ShareAcknowledge (79), v1-v2. KIP-932, 1222.
//
// It responds once a quorum of the metadata log has the acknowledgments, whatever the topic's flush.mode says.
func (a *API) shareAcknowledge(r *wire.Request) {
	req, resp := r.Body.(*kmsg.ShareAcknowledgeRequest), kmsg.NewPtrShareAcknowledgeResponse()
	op, err := a.newShareOp(r, req.GroupID, req.MemberID)
	if err == nil {
		op.session, err = a.shares.Continue(op.group, op.member, req.ShareSessionEpoch)
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = a.codeOf(err), messageOf(err)
		r.Reply(resp)
		return
	}
	acks := map[raftmeta.TopicPartition][]share.Ack{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			id := raftmeta.TopicPartition{TopicID: t.TopicID, Partition: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				acks[id] = append(acks[id], share.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
		}
	}
	op.acknowledge(acks, req.IsRenewAck)
	if req.ShareSessionEpoch == share.CloseEpoch {
		op.session.Close()
	}
	a.tasks.Go(func() {
		op.awaitAcks()
		op.answerAcks(resp)
	})
}

func (op *shareOp) answerAcks(resp *kmsg.ShareAcknowledgeResponse) {
	resp.AcquisitionLockTimeoutMillis = op.lockMillis()
	for _, partitions := range op.resultsByTopic() {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: partitions[0].TopicID}
		for _, p := range partitions {
			out := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: p.Partition, ErrorCode: op.api.codeOf(p.ackErr), ErrorMessage: messageOf(p.ackErr)}
			out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = noLeaderHint, noLeaderHint
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	op.r.Reply(resp)
}
