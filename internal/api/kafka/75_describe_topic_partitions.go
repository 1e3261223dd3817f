package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// maxDescribedPartitions is the most that one page holds (max.request.partition.size.limit).
const maxDescribedPartitions = 2000

// DescribeTopicPartitions (75), v0. KIP-966. It returns pages in order of topic name and partition, with a cursor if the
// page is full.
func (a *API) describeTopicPartitions(r *wire.Request) {
	req := r.Body.(*kmsg.DescribeTopicPartitionsRequest)
	resp := kmsg.NewDescribeTopicPartitionsResponse()
	resp.Topics = []kmsg.DescribeTopicPartitionsResponseTopic{}
	room := min(max(int(req.ResponsePartitionLimit), 1), maxDescribedPartitions)
	from := kmsg.DescribeTopicPartitionsRequestCursor{}
	if req.Cursor != nil {
		from = *req.Cursor
	}
	who := a.caller(r)
	names := a.describedNames(who, req)
	if req.Cursor != nil && (from.Partition < 0 || len(req.Topics) > 0 && !slices.Contains(names, from.Topic)) {
		for _, name := range names {
			resp.Topics = append(resp.Topics, a.undescribed(name, errCursor))
		}
		r.Reply(&resp)
		return
	}
	for _, name := range names {
		if name < from.Topic {
			continue
		}
		first := int32(0)
		if name == from.Topic {
			first = max(from.Partition, 0)
		}
		if room == 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: first}
			break
		}
		topic, err := a.resolve(a.meta.Image(), who, acl.Describe, topicRef{name: name})
		if err != nil {
			resp.Topics = append(resp.Topics, a.undescribed(name, err))
			continue
		}
		last := min(int(first)+room, len(topic.Partitions))
		resp.Topics = append(resp.Topics, a.describePartitions(r, who, topic, int(first), last))
		room -= max(last-int(first), 0)
		if last < len(topic.Partitions) {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: int32(last)}
			break
		}
	}
	r.Reply(&resp)
}

var errCursor = refuse(kerr.InvalidRequest, "the cursor does not name a partition of the topics that are asked for")

// describedNames returns the requested topic names, or all, sorted and without duplicates.
func (a *API) describedNames(who caller, req *kmsg.DescribeTopicPartitionsRequest) []string {
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	if len(req.Topics) == 0 {
		for t := range a.meta.Image().Topics(who.tenant) {
			if who.Sees(acl.Topic, t.Name) {
				names = append(names, t.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (a *API) undescribed(name string, err error) kmsg.DescribeTopicPartitionsResponseTopic {
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic, t.ErrorCode, t.AuthorizedOperations = &name, a.codeOf(err), notAsked
	t.Partitions = []kmsg.DescribeTopicPartitionsResponseTopicPartition{}
	return t
}

// describePartitions describes the partitions [first, last) of a topic.
func (a *API) describePartitions(r *wire.Request, who caller, topic *raftmeta.Topic, first, last int) kmsg.DescribeTopicPartitionsResponseTopic {
	img := a.meta.Image()
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic, t.TopicID, t.IsInternal = &topic.Name, topic.ID, admin.IsInternal(topic.Name)
	t.AuthorizedOperations = who.Operations(acl.Topic, topic.Name, topicOperations)
	t.Partitions = []kmsg.DescribeTopicPartitionsResponseTopicPartition{}
	for i := first; i < last; i++ {
		p := &topic.Partitions[i]
		tp := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		tp.Partition, tp.LeaderEpoch = int32(i), p.LeaderEpoch
		tp.LeaderID, tp.ErrorCode = leaderFor(r.Session.Listener, img, p)
		tp.Replicas, tp.ISR, tp.OfflineReplicas = p.Replicas, p.ISR, a.offlineReplicas(p)
		// The schema allows null, but it crashes Java's admin client, so send empty lists.
		tp.EligibleLeaderReplicas, tp.LastKnownELR = append([]int32{}, p.ELR...), append([]int32{}, p.LastKnownELR...)
		t.Partitions = append(t.Partitions, tp)
	}
	return t
}
