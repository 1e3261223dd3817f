package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// DescribeGroups (15), v0-v6. KIP-345, 430, 1043.
//
// A group of the consumer protocol is shown as if it were classic. Kafka reports that it does not exist, which hides it
// from older tools. A share group is not found, as in Kafka.
func (a *API) describeGroups(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeGroupsRequest)
	resp, who := kmsg.NewDescribeGroupsResponse(), a.caller(r)
	a.owners.AwaitOwner(r.Session.Tenant, req.Groups...)
	for _, name := range req.Groups {
		if err := who.onGroup(acl.Describe, name); err != nil {
			g := kmsg.NewDescribeGroupsResponseGroup()
			g.Group, g.ErrorCode, g.ErrorMessage, g.AuthorizedOperations = name, a.codeOf(err), messageOf(err), notAsked
			resp.Groups = append(resp.Groups, g)
			continue
		}
		d := a.groups.Describe(groups.DescribeRequest{Tenant: r.Session.Tenant, Group: name, Version: req.Version})
		if d.Type == groups.ShareType {
			d = groups.Description{State: groups.Dead}
			if req.Version >= 6 {
				d.Err, d.Message = kerr.GroupIDNotFound, "Group "+name+" is of the share protocol."
			}
		}
		if err := who.onAssignedTopics(d); err != nil {
			d = groups.Description{Err: err, Message: err.Error(), State: groups.Dead}
		}
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group, g.ErrorCode, g.ErrorMessage = name, a.codeOf(d.Err), nullable(d.Message)
		g.State, g.ProtocolType, g.Protocol = d.State.Classic().String(), d.ProtocolType, d.Protocol
		g.AuthorizedOperations = notAsked
		if req.IncludeAuthorizedOperations && d.Err == nil {
			g.AuthorizedOperations = who.Operations(acl.Group, name, groupOperations)
		}
		g.Members = []kmsg.DescribeGroupsResponseGroupMember{}
		for _, m := range d.Members {
			g.Members = append(g.Members, kmsg.DescribeGroupsResponseGroupMember{
				MemberID: m.MemberID, InstanceID: nullable(m.InstanceID), ClientID: m.ClientID, ClientHost: m.ClientHost,
				ProtocolMetadata: orEmpty(m.Metadata), MemberAssignment: orEmpty(m.Assignment),
			})
		}
		resp.Groups = append(resp.Groups, g)
	}
	r.Reply(&resp)
}

// orEmpty keeps null off the wire where old clients expect bytes.
func orEmpty(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
