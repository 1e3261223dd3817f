package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/wire"
)

// OffsetDelete (47), v0. KIP-496.
func (a *API) offsetDelete(r *wire.Request) {
	req := r.Body.(*kmsg.OffsetDeleteRequest)
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	resp := kmsg.NewOffsetDeleteResponse()
	resp.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(req.Topics))
	var offsets []groups.DeleteOffset
	var slots []*kmsg.OffsetDeleteResponseTopicPartition
	img, who := a.meta.Image(), a.caller(r)
	for i := range req.Topics {
		rt, t := &req.Topics[i], &resp.Topics[i]
		t.Topic = rt.Topic
		t.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(rt.Partitions))
		topic, err := a.resolve(img, who, acl.Read, topicRef{name: rt.Topic})
		for j := range rt.Partitions {
			p := &t.Partitions[j]
			p.Partition = rt.Partitions[j].Partition
			if errors.Is(err, errTopicForbidden) {
				p.ErrorCode = a.codeOf(err)
				continue
			}
			if err != nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
				continue
			}
			offsets = append(offsets, groups.DeleteOffset{Topic: rt.Topic, TopicID: topic.ID, Partition: p.Partition})
			slots = append(slots, p)
		}
	}
	ctx, cancel := a.bounded(r, 0)
	defer cancel()
	if req.Group == "" {
		resp.ErrorCode, resp.Topics = kerr.InvalidGroupID.Code, []kmsg.OffsetDeleteResponseTopic{}
		r.Reply(&resp)
		return
	}
	errs, err := a.groups.DeleteOffsets(ctx, r.Session.Tenant, req.Group, offsets)
	if err != nil {
		resp.ErrorCode, resp.Topics = a.codeOf(err), []kmsg.OffsetDeleteResponseTopic{}
	}
	for i, err := range errs {
		slots[i].ErrorCode = a.codeOf(err)
	}
	r.Reply(&resp)
}
