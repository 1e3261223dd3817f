package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AlterShareGroupOffsets (91), v0. KIP-932. It creates a group that does not exist.
func (a *API) alterShareGroupOffsets(r *wire.Request) {
	req := r.Body.(*kmsg.AlterShareGroupOffsetsRequest)
	resp, who := kmsg.NewAlterShareGroupOffsetsResponse(), a.caller(r)
	a.owners.AwaitOwner(who.tenant, req.GroupID)
	img, reset := a.caughtUpImage(r), &raftmeta.ResetShares{Tenant: who.tenant, Group: req.GroupID, Step: raftmeta.ShareReset}
	for _, rt := range req.Topics {
		t := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: rt.Topic}
		topic, topicErr := a.resolve(img, who, acl.Read, topicRef{name: rt.Topic})
		if topicErr == nil {
			t.TopicID = topic.ID
		}
		for _, rp := range rt.Partitions {
			err := topicErr
			switch {
			case err != nil:
			case !topic.Has(rp.Partition):
				err = errUnknownPartition
			case rp.StartOffset < 0:
				err = refuse(kerr.InvalidRequest, "a start offset cannot be negative")
			default:
				p := raftmeta.TopicPartition{TopicID: topic.ID, Partition: rp.Partition}
				reset.Positions = append(reset.Positions, raftmeta.SharePosition{TopicPartition: p, Next: rp.StartOffset})
			}
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
				Partition: rp.Partition, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err),
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	if err := a.resetShares(r, reset); err != nil {
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = a.codeOf(err), messageOf(err), nil
	}
	r.Reply(&resp)
}

// resetShares proposes a change on the group's coordinator, which also knows the groups that are not saved yet. The
// metadata log checks the type and the members again.
func (a *API) resetShares(r *wire.Request, reset *raftmeta.ResetShares) error {
	if reset.Group == "" {
		return kerr.InvalidGroupID
	}
	switch d := a.groups.Describe(groups.DescribeRequest{Tenant: reset.Tenant, Group: reset.Group, SkipEncoded: true}); {
	case d.Err != nil:
		return d.Err
	case d.State == groups.Dead && reset.Step == raftmeta.ShareDelete:
		return raftmeta.ErrUnknownGroup
	case d.State != groups.Dead && d.Type != groups.ShareType:
		return raftmeta.ErrGroupType
	case len(d.Members) > 0:
		return raftmeta.ErrNonEmptyGroup
	case len(reset.Positions) == 0:
		return nil
	}
	ctx, cancel := a.coordinating(r)
	defer cancel()
	_, err := a.meta.Propose(ctx, reset)
	return err
}
