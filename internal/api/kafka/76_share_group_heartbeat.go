package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// ShareGroupHeartbeat (76), v1. KIP-932.
func (a *API) shareGroupHeartbeat(r *wire.Request) {
	req, who := r.Body.(*kmsg.ShareGroupHeartbeatRequest), a.caller(r)
	if slices.ContainsFunc(req.SubscribedTopicNames, func(name string) bool { return !who.May(acl.Describe, acl.Topic, name) }) {
		r.Reply(a.shareHeartbeatResponse(groups.ConsumerHeartbeatReply{Err: errTopicForbidden}))
		return
	}
	overrides := a.meta.Image().ConfigOf(groupConfigs(who.tenant, req.GroupID))
	keepsGroup(r, a.settings.Broker().ShareGroup.With(overrides).Membership.SessionTimeout)
	a.owners.AwaitOwner(who.tenant, req.GroupID)
	claim := a.park(r)
	a.groups.ShareHeartbeat(groups.ConsumerHeartbeatRequest{
		Tenant: who.tenant, Group: req.GroupID, Version: req.Version, MemberID: req.MemberID, Epoch: req.MemberEpoch,
		ClientID: r.ClientID, ClientHost: clientHost(r.Session.RemoteAddr), Rack: req.RackID, Topics: req.SubscribedTopicNames,
	}, func(reply groups.ConsumerHeartbeatReply) {
		if claim() {
			r.Reply(a.shareHeartbeatResponse(reply))
		}
	})
}

func (a *API) shareHeartbeatResponse(reply groups.ConsumerHeartbeatReply) *kmsg.ShareGroupHeartbeatResponse {
	resp := &kmsg.ShareGroupHeartbeatResponse{
		ErrorCode: a.codeOf(reply.Err), ErrorMessage: messageOf(reply.Err),
		MemberID: echoedMemberID(reply), MemberEpoch: reply.Epoch, HeartbeatIntervalMillis: int32(reply.Interval.Milliseconds()),
	}
	if reply.Assignment != nil {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, t := range groups.ByTopic(reply.Assignment) {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return resp
}
