package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// ListGroups (16), v0-v5. KIP-518, 848, 932.
func (a *API) listGroups(r *wire.Request) {
	req := r.Body.(*kmsg.ListGroupsRequest)
	resp, who := kmsg.NewListGroupsResponse(), a.caller(r)
	all := who.Has(acl.Describe, acl.Cluster, acl.TheCluster)
	resp.Groups = []kmsg.ListGroupsResponseGroup{}
	for _, l := range a.groups.List(r.Session.Tenant, groups.ListFilter{States: req.StatesFilter, Types: req.TypesFilter}) {
		if !all && !who.Sees(acl.Group, l.Group) {
			continue
		}
		resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{
			Group: l.Group, ProtocolType: l.ProtocolType, GroupState: l.State.String(), GroupType: l.Type,
		})
	}
	r.Reply(&resp)
}
