package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// OffsetFetch (9), v0-v10. KIP-88, 211, 320, 447, 709, 848.
//
// Up to v7 the request covers one group, and from v8 on many. Both are served from a single read of each group. A
// partition without a commit has offset -1, even in an unknown group.
func (a *API) offsetFetch(r *wire.Request) {
	req := r.Body.(*kmsg.OffsetFetchRequest)
	resp, who := kmsg.NewOffsetFetchResponse(), a.caller(r)
	if req.Version >= 8 {
		names := make([]string, len(req.Groups))
		for i := range req.Groups {
			names[i] = req.Groups[i].Group
		}
		a.owners.AwaitOwner(r.Session.Tenant, names...)
		for i := range req.Groups {
			resp.Groups = append(resp.Groups, a.fetchGroupOffsets(who, &req.Groups[i], req.Version))
			if req.RequireStable {
				a.withholdStaged(who.tenant, &resp.Groups[i])
			}
		}
		r.Reply(&resp)
		return
	}
	a.owners.AwaitOwner(r.Session.Tenant, req.Group)
	asked := kmsg.OffsetFetchRequestGroup{Group: req.Group}
	if req.Topics != nil {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	found := a.fetchGroupOffsets(who, &asked, req.Version)
	if req.RequireStable {
		a.withholdStaged(who.tenant, &found)
	}
	resp.ErrorCode = found.ErrorCode
	for _, t := range found.Topics {
		rt := kmsg.NewOffsetFetchResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rt.Partitions = append(rt.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, rt)
	}
	r.Reply(&resp)
}

// withholdStaged makes the client retry offsets that an open transaction may still change (KIP-447). It rereads the
// other offsets from the same image, because a transaction may have just committed them.
func (a *API) withholdStaged(tenant string, group *kmsg.OffsetFetchResponseGroup) {
	img := a.meta.Image()
	for _, t := range group.Topics {
		topic, err := a.find(img, tenant, topicRef{name: t.Topic, id: t.TopicID})
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if err != nil || p.ErrorCode != 0 {
				continue
			}
			if img.OffsetIsStaged(tenant, group.Group, topic.ID, p.Partition) {
				*p = noOffset(p.Partition)
				p.ErrorCode = kerr.UnstableOffsetCommit.Code
			} else if o, ok := img.Offset(tenant, group.Group, topic.ID, p.Partition); ok {
				setOffset(p, o)
			}
		}
	}
}

// offsetReader collects the offsets of one group in the order of the request.
type offsetReader struct {
	out   kmsg.OffsetFetchResponseGroup
	keys  []groups.OffsetKey
	slots []*kmsg.OffsetFetchResponseGroupTopicPartition // aligned with keys
}

func (a *API) fetchGroupOffsets(who caller, asked *kmsg.OffsetFetchRequestGroup, version int16) kmsg.OffsetFetchResponseGroup {
	img, forbidden := a.meta.Image(), who.onGroup(acl.Describe, asked.Group)
	fetch := groups.FetchRequest{Tenant: who.tenant, Group: asked.Group, MemberID: deref(asked.MemberID), MemberEpoch: asked.MemberEpoch}
	if forbidden == nil && asked.Topics == nil && version >= 2 {
		return a.fetchAllOffsets(img, who, fetch)
	}
	reader := offsetReader{out: kmsg.NewOffsetFetchResponseGroup()}
	reader.out.Group = asked.Group
	reader.out.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, len(asked.Topics))
	for i := range asked.Topics {
		rt, t := &asked.Topics[i], &reader.out.Topics[i]
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		t.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(rt.Partitions))
		topic, err := a.resolve(img, who, acl.Describe, refOf(rt.Topic, rt.TopicID, version >= 10))
		for j, number := range rt.Partitions {
			p := &t.Partitions[j]
			*p = noOffset(number)
			switch {
			case err == nil:
				reader.keys = append(reader.keys, groups.OffsetKey{TopicID: topic.ID, Partition: number})
				reader.slots = append(reader.slots, p)
			case version >= 10 || !errors.Is(err, errUnknownTopic): // a name that is unknown has no offset, an id that is unknown is an error
				p.ErrorCode = a.codeOf(err)
			}
		}
	}
	if forbidden != nil {
		reader.fail(a.codeOf(forbidden), version)
		return reader.out
	}
	fetch.Keys = reader.keys
	reply := a.groups.Fetch(fetch)
	if reply.Err != nil {
		reader.fail(a.codeOf(reply.Err), version)
		return reader.out
	}
	for i, o := range reply.Offsets {
		setOffset(reader.slots[i], o)
	}
	return reader.out
}

// fail sets the error code of the group, or before v2, of every partition.
func (o *offsetReader) fail(code int16, version int16) {
	o.out.ErrorCode = code
	if version >= 2 {
		o.out.Topics = []kmsg.OffsetFetchResponseGroupTopic{}
		return
	}
	for i := range o.out.Topics {
		for j := range o.out.Topics[i].Partitions {
			o.out.Topics[i].Partitions[j].ErrorCode = code
		}
	}
}

func (a *API) fetchAllOffsets(img *raftmeta.Image, who caller, fetch groups.FetchRequest) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group, fetch.All = fetch.Group, true
	reply := a.groups.Fetch(fetch)
	out.ErrorCode = a.codeOf(reply.Err)
	if reply.Err != nil {
		return out
	}
	at := map[uuid.ID]int{} // index in out.Topics
	for _, o := range reply.Offsets {
		topic, ok := img.TopicByID(o.TopicID)
		if !ok || !who.Sees(acl.Topic, topic.Name) {
			continue // it may have been deleted while we looked
		}
		i, seen := at[o.TopicID]
		if !seen {
			i = len(out.Topics)
			at[o.TopicID] = i
			out.Topics = append(out.Topics, kmsg.OffsetFetchResponseGroupTopic{Topic: topic.Name, TopicID: topic.ID})
		}
		p := noOffset(o.Partition)
		setOffset(&p, o)
		out.Topics[i].Partitions = append(out.Topics[i].Partitions, p)
	}
	return out
}

func noOffset(number int32) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	empty := ""
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = number, -1, -1, &empty
	return p
}

func setOffset(p *kmsg.OffsetFetchResponseGroupTopicPartition, o raftmeta.CommittedOffset) {
	metadata := o.Metadata
	p.Offset, p.LeaderEpoch, p.Metadata = o.Offset, o.LeaderEpoch, &metadata
}
