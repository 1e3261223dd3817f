package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// ConsumerGroupDescribe (69), v0-v1. KIP-848, 1099. A classic group is not found: clients then ask DescribeGroups.
func (a *API) consumerGroupDescribe(r *wire.Request) {
	req := r.Body.(*kmsg.ConsumerGroupDescribeRequest)
	resp, who := kmsg.NewConsumerGroupDescribeResponse(), a.caller(r)
	asked, _ := distinct(req.Groups, itself)
	a.owners.AwaitOwner(who.tenant, asked...)
	for _, name := range asked {
		d, err := a.describeGroupOfType(who, name, groups.ConsumerType)
		g := kmsg.ConsumerGroupDescribeResponseGroup{Group: name, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err), AuthorizedOperations: notAsked}
		if err == nil {
			g.State, g.Epoch, g.AssignmentEpoch, g.AssignorName = d.State.String(), d.Epoch, d.TargetEpoch, d.Protocol
			for _, m := range d.Members {
				g.Members = append(g.Members, describedConsumer(m))
			}
			if req.IncludeAuthorizedOperations {
				g.AuthorizedOperations = who.Operations(acl.Group, name, groupOperations)
			}
		}
		resp.Groups = append(resp.Groups, g)
	}
	r.Reply(&resp)
}

func (a *API) describeGroupOfType(who caller, name, kind string) (d groups.Description, err error) {
	if err := who.onGroup(acl.Describe, name); err != nil {
		return d, err
	}
	if name == "" {
		return d, kerr.InvalidGroupID
	}
	d = a.groups.Describe(groups.DescribeRequest{Tenant: who.tenant, Group: name, SkipEncoded: true})
	switch {
	case d.Err != nil:
		return d, d.Err
	case d.State == groups.Dead:
		return d, refuse(kerr.GroupIDNotFound, "Group "+name+" not found.")
	case d.Type != kind:
		return d, refuse(kerr.GroupIDNotFound, "Group "+name+" is of the "+d.Type+" protocol.")
	}
	return d, who.onAssignedTopics(d)
}

// onAssignedTopics denies the description of a group of the consumer protocol if it names a topic that the caller may
// not describe.
func (c caller) onAssignedTopics(d groups.Description) error {
	hidden := func(t groups.TopicPartitions) bool { return !c.May(acl.Describe, acl.Topic, t.Topic) }
	for _, m := range d.Members {
		if x := m.Consumer; x != nil && (slices.ContainsFunc(x.Assigned, hidden) || slices.ContainsFunc(x.Target, hidden)) {
			return errTopicForbidden
		}
	}
	return nil
}

func describedConsumer(m groups.MemberDescription) kmsg.ConsumerGroupDescribeResponseGroupMember {
	x := m.Consumer
	out := kmsg.ConsumerGroupDescribeResponseGroupMember{
		MemberID: m.MemberID, InstanceID: nullable(m.InstanceID), RackID: nullable(x.Rack), MemberEpoch: x.Epoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
		SubscribedTopics: x.Topics, SubscribedTopicRegex: &x.Regex, Assignment: describedAssignment(x.Assigned), TargetAssignment: describedAssignment(x.Target),
	}
	if !x.Classic {
		out.MemberType = 1
	}
	return out
}

func describedAssignment(topics []groups.TopicPartitions) (out kmsg.Assignment) {
	for _, t := range topics {
		out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.TopicID, Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}
