package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// DeleteShareGroupOffsets (92), v0. KIP-932.
func (a *API) deleteShareGroupOffsets(r *wire.Request) {
	req := r.Body.(*kmsg.DeleteShareGroupOffsetsRequest)
	resp, who := kmsg.NewDeleteShareGroupOffsetsResponse(), a.caller(r)
	a.owners.AwaitOwner(who.tenant, req.GroupID)
	img, reset := a.caughtUpImage(r), &raftmeta.ResetShares{Tenant: who.tenant, Group: req.GroupID, Step: raftmeta.ShareDelete}
	for _, rt := range req.Topics {
		t := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: rt.Topic}
		topic, err := a.resolve(img, who, acl.Read, topicRef{name: rt.Topic})
		switch {
		case err != nil:
		case img.Share(who.tenant, req.GroupID, raftmeta.TopicPartition{TopicID: topic.ID}) == nil: // a group has all partitions or none
			err = refuse(kerr.UnknownTopicOrPartition, "the group has no offsets in this topic")
		default:
			t.TopicID = topic.ID
			reset.Positions = append(reset.Positions, raftmeta.SharePosition{TopicPartition: raftmeta.TopicPartition{TopicID: topic.ID}})
		}
		t.ErrorCode, t.ErrorMessage = a.codeOf(err), messageOf(err)
		resp.Topics = append(resp.Topics, t)
	}
	if err := a.resetShares(r, reset); err != nil {
		resp.ErrorCode, resp.ErrorMessage, resp.Topics = a.codeOf(err), messageOf(err), nil
	}
	r.Reply(&resp)
}
