package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/wire"
)

// SyncGroup (14), v0-v5. KIP-345, 559.
func (a *API) syncGroup(r *wire.Request) {
	req := r.Body.(*kmsg.SyncGroupRequest)
	a.mayKeepGroup(r)
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	sync := groups.SyncRequest{
		Tenant: r.Session.Tenant, Group: req.Group, Version: req.Version,
		MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation,
		ProtocolType: deref(req.ProtocolType), Protocol: deref(req.Protocol),
	}
	for _, a := range req.GroupAssignment {
		sync.Assignments = append(sync.Assignments, groups.MemberAssignment{MemberID: a.MemberID, Assignment: a.MemberAssignment})
	}
	claim := a.park(r)
	a.groups.Sync(sync, func(reply groups.SyncReply) {
		if !claim() {
			return
		}
		resp := kmsg.NewSyncGroupResponse()
		resp.ErrorCode = a.codeOf(reply.Err)
		resp.ProtocolType, resp.Protocol = nullable(reply.ProtocolType), nullable(reply.Protocol)
		resp.MemberAssignment = reply.Assignment
		if resp.MemberAssignment == nil {
			resp.MemberAssignment = []byte{}
		}
		r.Reply(&resp)
	})
}
