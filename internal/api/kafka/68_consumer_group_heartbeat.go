package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// ConsumerGroupHeartbeat (68), v0-v1. KIP-848, 1082.
func (a *API) consumerGroupHeartbeat(r *wire.Request) {
	req, who := r.Body.(*kmsg.ConsumerGroupHeartbeatRequest), a.caller(r)
	if slices.ContainsFunc(req.SubscribedTopicNames, func(name string) bool { return !who.May(acl.Describe, acl.Topic, name) }) {
		r.Reply(a.consumerHeartbeatResponse(req.Version, groups.ConsumerHeartbeatReply{Err: errTopicForbidden}))
		return
	}
	keepsGroup(r, a.settings.Broker().ConsumerGroup.With(a.meta.Image().ConfigOf(groupConfigs(who.tenant, req.Group))).SessionTimeout)
	a.owners.AwaitOwner(who.tenant, req.Group)
	claim := a.park(r)
	a.groups.ConsumerHeartbeat(groups.ConsumerHeartbeatRequest{
		Tenant: who.tenant, Group: req.Group, Version: req.Version, MemberID: req.MemberID, Epoch: req.MemberEpoch,
		ClientID: r.ClientID, ClientHost: clientHost(r.Session.RemoteAddr),
		InstanceID: req.InstanceID, Rack: req.RackID, RebalanceTimeout: req.RebalanceTimeoutMillis,
		Topics: req.SubscribedTopicNames, Regex: req.SubscribedTopicRegex, Assignor: req.ServerAssignor, Owned: ownedPartitions(req.Topics),
		Sees: func(topic string) bool { return who.Sees(acl.Topic, topic) },
	}, func(reply groups.ConsumerHeartbeatReply) {
		if claim() {
			r.Reply(a.consumerHeartbeatResponse(req.Version, reply))
		}
	})
}

// ownedPartitions preserves the difference between null, which means not reported, and the empty list.
func ownedPartitions(topics []kmsg.ConsumerGroupHeartbeatRequestTopic) []raftmeta.TopicPartition {
	if topics == nil {
		return nil
	}
	owned := []raftmeta.TopicPartition{}
	for _, t := range topics {
		for _, number := range t.Partitions {
			owned = append(owned, raftmeta.TopicPartition{TopicID: t.TopicID, Partition: number})
		}
	}
	return owned
}

// echoedMemberID returns the member id for the response to a member that has chosen the id itself. librdkafka reads the
// id up to the next zero byte, which is normally the first byte of the epoch. From epoch 2^24 on, as after a restore or a
// recovery, it would take the epoch for a part of its id, and rejoin forever. A member keeps its id if it gets null.
func echoedMemberID(reply groups.ConsumerHeartbeatReply) *string {
	if reply.Epoch >= 1<<24 {
		return nil
	}
	return nullable(reply.MemberID)
}

func (a *API) consumerHeartbeatResponse(version int16, reply groups.ConsumerHeartbeatReply) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := &kmsg.ConsumerGroupHeartbeatResponse{
		ErrorCode: a.codeOf(reply.Err), ErrorMessage: messageOf(reply.Err),
		MemberID: echoedMemberID(reply), MemberEpoch: reply.Epoch, HeartbeatIntervalMillis: int32(reply.Interval.Milliseconds()),
	}
	if version == 0 { // the coordinator chooses the id, and Java clients take it from every response
		resp.MemberID = nullable(reply.MemberID)
	}
	if reply.Assignment != nil {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, t := range groups.ByTopic(reply.Assignment) {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return resp
}
