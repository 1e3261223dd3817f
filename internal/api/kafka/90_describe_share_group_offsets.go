package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// shareCatchUp bounds the wait for the progress that other nodes have just stored.
const shareCatchUp = time.Second

// SetBounds replaces how the API asks the leaders of topics for their offsets. Call it before the API serves clients.
func (a *API) SetBounds(ask func(ctx context.Context, tenant string, topics []string) lag.Bounds) {
	a.askBounds = ask
}

// DescribeShareGroupOffsets (90), v0-v1. KIP-932, 1226.
//
// As in Kafka, a group that does not exist or has another type looks like one that has not started.
func (a *API) describeShareGroupOffsets(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp, who := kmsg.NewDescribeShareGroupOffsetsResponse(), a.caller(r)
	names := make([]string, len(req.Groups))
	for i := range req.Groups {
		names[i] = req.Groups[i].GroupID
	}
	a.owners.AwaitOwner(who.tenant, names...)
	img := a.caughtUpImage(r)
	for _, asked := range req.Groups {
		err := cmp.Or(who.onGroup(acl.Describe, asked.GroupID), a.groups.Owns(who.tenant, asked.GroupID))
		g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err)}
		if err == nil {
			g.Topics = a.startOffsets(img, who, asked)
		}
		resp.Groups = append(resp.Groups, g)
	}
	if req.Version >= 1 {
		a.addShareLags(r.Context(), img, who.tenant, &resp)
	}
	r.Reply(&resp)
}

func (a *API) startOffsets(
	img *raftmeta.Image, who caller, asked kmsg.DescribeShareGroupOffsetsRequestGroup,
) (topics []kmsg.DescribeShareGroupOffsetsResponseGroupTopic) {
	if g, _ := img.Group(who.tenant, asked.GroupID); asked.Topics == nil && g.IsShare() {
		for _, t := range lag.Topics(img, g) {
			if who.Sees(acl.Topic, t.Name) {
				all := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name}
				for number := range int32(len(t.Partitions)) {
					all.Partitions = append(all.Partitions, number)
				}
				asked.Topics = append(asked.Topics, all)
			}
		}
	}
	for _, rt := range asked.Topics {
		t := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: rt.Topic}
		denied := who.onTopic(acl.Describe, rt.Topic)
		topic, exists := img.Topic(who.tenant, rt.Topic)
		if exists && denied == nil {
			t.TopicID = topic.ID
		}
		for _, number := range rt.Partitions {
			p := kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
				Partition: number, StartOffset: lag.NotCommitted, Lag: lag.Unknown, ErrorCode: a.codeOf(denied), ErrorMessage: messageOf(denied),
			}
			if exists && denied == nil && topic.Has(number) {
				at := lag.InShareGroup(img, who.tenant, asked.GroupID, raftmeta.TopicPartition{TopicID: topic.ID, Partition: number})
				p.StartOffset, p.LeaderEpoch = at.Offset, topic.Partitions[number].LeaderEpoch
				discarded, expired := at.Lost()
				for tag, records := range map[uint32]int64{lag.OwedTag: at.Owed(), lag.DiscardedTag: discarded, lag.ExpiredTag: expired} {
					if records > 0 {
						p.UnknownTags.Set(tag, binary.BigEndian.AppendUint64(nil, uint64(records)))
					}
				}
			}
			t.Partitions = append(t.Partitions, p)
		}
		topics = append(topics, t)
	}
	return topics
}

// addShareLags asks the leaders once for all groups. The lag stays -1 where a leader does not respond.
func (a *API) addShareLags(ctx context.Context, img *raftmeta.Image, tenant string, resp *kmsg.DescribeShareGroupOffsetsResponse) {
	var names []string
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			if t.TopicID != [16]byte{} {
				names = append(names, t.Topic)
			}
		}
	}
	if len(names) == 0 || a.askBounds == nil {
		return
	}
	names, _ = distinct(names, itself)
	bounds := a.askBounds(ctx, tenant, names)
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			for i := range t.Partitions {
				p := &t.Partitions[i]
				if start, end, known := bounds(t.Topic, p.Partition); known && p.StartOffset >= 0 {
					p.Lag = lag.InShareGroup(img, tenant, g.GroupID, raftmeta.TopicPartition{TopicID: t.TopicID, Partition: p.Partition}).Lag(start, end)
				}
			}
		}
	}
}

// caughtUpImage returns the metadata with all that another node has just acknowledged, such as a new topic or a share group's offsets.
func (a *API) caughtUpImage(r *wire.Request) *raftmeta.Image {
	ctx, cancel := context.WithTimeout(r.Context(), shareCatchUp)
	defer cancel()
	_ = a.meta.CatchUp(ctx) // without it, the image is only a little older
	return a.meta.Image()
}
