package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/wire"
)

// Heartbeat (12), v0-v4.
func (a *API) heartbeat(r *wire.Request) {
	req := r.Body.(*kmsg.HeartbeatRequest)
	a.mayKeepGroup(r)
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	resp := kmsg.NewHeartbeatResponse()
	resp.ErrorCode = a.codeOf(a.groups.Heartbeat(groups.HeartbeatRequest{
		Tenant: r.Session.Tenant, Group: req.Group, MemberID: req.MemberID,
		InstanceID: deref(req.InstanceID), Generation: req.Generation,
	}))
	r.Reply(&resp)
}
