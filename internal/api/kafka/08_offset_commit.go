package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// OffsetCommit (8), v0-v10. KIP-98, 211, 320, 345, 848.
//
// v0 stored offsets in ZooKeeper; here, as in every version, they go to the coordinator.
func (a *API) offsetCommit(r *wire.Request) {
	req := r.Body.(*kmsg.OffsetCommitRequest)
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	resp := kmsg.NewOffsetCommitResponse()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	commit := groups.CommitRequest{
		Tenant: r.Session.Tenant, Group: req.Group, Version: req.Version,
		MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation, Retention: -1,
	}
	if req.Version == 0 {
		commit.Generation = -1 // v0 has no group membership
	}
	if req.Version >= 2 && req.Version <= 4 {
		commit.Retention = req.RetentionTimeMillis
	}
	var slots []*kmsg.OffsetCommitResponseTopicPartition
	img, who := a.meta.Image(), a.caller(r)
	for i := range req.Topics {
		rt, t := &req.Topics[i], &resp.Topics[i]
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		t.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(rt.Partitions))
		topic, err := a.resolve(img, who, acl.Read, refOf(rt.Topic, rt.TopicID, req.Version >= 10))
		for j := range rt.Partitions {
			rp, p := &rt.Partitions[j], &t.Partitions[j]
			p.Partition = rp.Partition
			switch {
			case err != nil:
				p.ErrorCode = a.codeOf(err)
			case rp.Partition < 0 || int(rp.Partition) >= len(topic.Partitions):
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				commit.Offsets = append(commit.Offsets, committed(topic, rp, req.Version))
				slots = append(slots, p)
			}
		}
	}
	ctx, cancel := a.coordinating(r)
	defer cancel()
	for i, err := range a.groups.Commit(ctx, commit).Errs {
		slots[i].ErrorCode = a.codeOf(err)
	}
	a.auditCommit(r, img, &commit, slots)
	r.Reply(&resp)
}

func committed(topic *raftmeta.Topic, rp *kmsg.OffsetCommitRequestTopicPartition, version int16) raftmeta.CommittedOffset {
	o := raftmeta.CommittedOffset{
		TopicID: topic.ID, Partition: rp.Partition, Offset: rp.Offset, LeaderEpoch: -1, Metadata: deref(rp.Metadata),
	}
	if version >= 6 {
		o.LeaderEpoch = rp.LeaderEpoch
	}
	return o
}

// deref is the string, or "" for null.
func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// nullable is null for "".
func nullable(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
