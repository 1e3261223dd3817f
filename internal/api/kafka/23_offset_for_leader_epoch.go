package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// OffsetForLeaderEpoch (23), v0-v4. KIP-101, 279, 320. Replicas ask over the peer port.
func (a *API) offsetForLeaderEpoch(r *wire.Request) {
	req := r.Body.(*kmsg.OffsetForLeaderEpochRequest)
	if req.Version >= 3 && req.ReplicaID >= 0 {
		r.Reply(wire.ErrorResponse(req, kerr.ClusterAuthorizationFailed.Code))
		return
	}
	a.answerEpochEnds(r, req, true)
}

// peerOffsetForLeaderEpoch is the same for the replicas of other brokers.
func (a *API) peerOffsetForLeaderEpoch(r *wire.Request) {
	a.answerEpochEnds(r, r.Body.(*kmsg.OffsetForLeaderEpochRequest), false)
}

// answerEpochEnds serves clients only if no other leader can have newer data, because they interpret a shorter log as
// data loss (I18).
func (a *API) answerEpochEnds(r *wire.Request, req *kmsg.OffsetForLeaderEpochRequest, client bool) {
	resp := kmsg.NewOffsetForLeaderEpochResponse()
	img, who := a.meta.Image(), caller{tenant: r.Session.Tenant}
	if client {
		who = a.caller(r)
		if who.Has(acl.ClusterAction, acl.Cluster, acl.TheCluster) { // Kafka's brokers have this permission for replication
			who.Rights = authz.Rights{}
		}
	}
	for _, rt := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = rt.Topic
		topic, topicErr := a.resolve(img, who, acl.Describe, topicRef{name: rt.Topic})
		for _, rp := range rt.Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.LeaderEpoch, p.EndOffset = rp.Partition, -1, -1
			err := topicErr
			if err == nil {
				p.LeaderEpoch, p.EndOffset, err = a.epochEnd(topic, &rp, req.Version, client)
			}
			p.ErrorCode = a.codeOf(err)
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	r.Reply(&resp)
}

func (a *API) epochEnd(topic *raftmeta.Topic, rp *kmsg.OffsetForLeaderEpochRequestTopicPartition, version int16, client bool) (epoch int32, end int64, _ error) {
	h, err := a.lookup(topic, rp.Partition)
	if err != nil {
		return -1, -1, err
	}
	current := partition.AnyEpoch
	if version >= 2 {
		current = rp.CurrentLeaderEpoch
	}
	in := h.Replica.Offsets().LeaderEpoch
	epoch, end, err = h.Replica.EpochEnd(partition.EpochQuery{Current: current, Asked: rp.LeaderEpoch})
	switch ofAnotherTopic := errors.Is(err, partition.ErrLaterHistory); {
	case client && (err == nil || ofAnotherTopic) && a.mayBeReplaced(h, in):
		return -1, -1, partition.ErrNotLeader
	case client && ofAnotherTopic: // see fetchOp.isOfAnotherTopic
		return -1, -1, nil
	}
	return epoch, end, err
}
