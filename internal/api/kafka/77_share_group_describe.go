package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// ShareGroupDescribe (77), v1. KIP-932.
func (a *API) shareGroupDescribe(r *wire.Request) {
	req := r.Body.(*kmsg.ShareGroupDescribeRequest)
	resp, who := kmsg.NewShareGroupDescribeResponse(), a.caller(r)
	asked, _ := distinct(req.GroupIDs, itself)
	a.owners.AwaitOwner(who.tenant, asked...)
	for _, name := range asked {
		d, err := a.describeGroupOfType(who, name, groups.ShareType)
		g := kmsg.ShareGroupDescribeResponseGroup{
			GroupID: name, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err), AuthorizedOperations: notAsked,
		}
		if err == nil {
			g.GroupState, g.GroupEpoch, g.AssignmentEpoch, g.Assignor = d.State.String(), d.Epoch, d.TargetEpoch, d.Protocol
			for _, m := range d.Members {
				g.Members = append(g.Members, describedShareMember(m))
			}
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = who.Operations(acl.Group, name, groupOperations)
			}
		}
		resp.Groups = append(resp.Groups, g)
	}
	r.Reply(&resp)
}

func describedShareMember(m groups.MemberDescription) kmsg.ShareGroupDescribeResponseGroupMember {
	x := m.Consumer
	out := kmsg.ShareGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, RackID: nullable(x.Rack), MemberEpoch: x.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
		SubscribedTopicNames: x.Topics,
	}
	for _, t := range x.Assigned {
		out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
			kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}
