package kafka

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// JoinGroup (11), v0-v9. KIP-62, 345, 394, 559, 800, 814.
func (a *API) joinGroup(r *wire.Request) {
	req := r.Body.(*kmsg.JoinGroupRequest)
	keepsGroup(r, time.Duration(req.SessionTimeoutMillis)*time.Millisecond)
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	protocols := make([]raftmeta.GroupProtocol, len(req.Protocols))
	for i, p := range req.Protocols {
		protocols[i] = raftmeta.GroupProtocol{Name: p.Name, Metadata: p.Metadata}
	}
	rebalance := req.RebalanceTimeoutMillis
	if req.Version == 0 {
		rebalance = req.SessionTimeoutMillis
	}
	claim := a.park(r)
	a.groups.Join(groups.JoinRequest{
		Tenant: r.Session.Tenant, Group: req.Group, Version: req.Version,
		MemberID: req.MemberID, InstanceID: deref(req.InstanceID),
		ClientID: r.ClientID, ClientHost: clientHost(r.Session.RemoteAddr),
		SessionTimeout: req.SessionTimeoutMillis, RebalanceTimeout: rebalance,
		ProtocolType: req.ProtocolType, Protocols: protocols, Reason: deref(req.Reason),
	}, func(reply groups.JoinReply) {
		if !claim() {
			return
		}
		if r.Reserve(bytesOfMembers(reply.Members)) != nil { // closing the connection makes the leader rejoin
			reply = groups.JoinReply{Err: kerr.CoordinatorLoadInProgress, Generation: -1, MemberID: reply.MemberID}
		}
		r.Reply(a.joinResponse(req.Version, reply))
	})
}

// bytesOfMembers returns the size of the members in the response to a group's leader.
func bytesOfMembers(members []groups.JoinMember) (n int64) {
	for _, m := range members {
		n += entryBytes + textCopies*int64(len(m.MemberID)+len(m.InstanceID)+len(m.Metadata))
	}
	return n
}

func (a *API) joinResponse(version int16, reply groups.JoinReply) *kmsg.JoinGroupResponse {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.ErrorCode, resp.Generation = a.codeOf(reply.Err), reply.Generation
	resp.LeaderID, resp.MemberID, resp.SkipAssignment = reply.Leader, reply.MemberID, reply.SkipAssignment
	resp.ProtocolType = nullable(reply.ProtocolType)
	resp.Protocol = &reply.Protocol
	if version >= 7 { // nullable from here on
		resp.Protocol = nullable(reply.Protocol)
	}
	resp.Members = []kmsg.JoinGroupResponseMember{}
	for _, m := range reply.Members {
		resp.Members = append(resp.Members, kmsg.JoinGroupResponseMember{
			MemberID: m.MemberID, InstanceID: nullable(m.InstanceID), ProtocolMetadata: m.Metadata,
		})
	}
	return resp
}

// clientHost formats a member's address as Kafka does, with a leading slash.
func clientHost(addr net.Addr) string {
	host, _, err := net.SplitHostPort(addr.String())
	if err != nil {
		return "/" + addr.String()
	}
	return "/" + host
}
