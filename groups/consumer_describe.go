package groups

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// ConsumerDescription holds the member details that exist only in a group of the consumer protocol. Slices are shared.
type ConsumerDescription struct {
	Classic          bool // the member uses the classic protocol
	Epoch            int32
	Rack             string
	Topics           []string
	Regex            string
	Assigned, Target []TopicPartitions
}

// TopicPartitions are some partitions of one topic.
type TopicPartitions struct {
	TopicID    uuid.ID
	Topic      string
	Partitions []int32
}

// ByTopic groups sorted partitions by topic. It leaves the topic names empty.
func ByTopic(partitions []raftmeta.TopicPartition) (topics []TopicPartitions) {
	for i, p := range partitions {
		if i == 0 || p.TopicID != partitions[i-1].TopicID {
			topics = append(topics, TopicPartitions{TopicID: p.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	return topics
}

// named is ByTopic with names, and without deleted topics.
func (c *consumerGroup) named(partitions []partition) (topics []TopicPartitions) {
	for _, t := range ByTopic(partitions) {
		if name, ok := c.topics.Name(t.TopicID); ok {
			t.Topic = name
			topics = append(topics, t)
		}
	}
	return topics
}

// describe describes the group. With encoded, it also gives each member in the classic form, for older tools.
func (c *consumerGroup) describe(encoded bool) Description {
	d := Description{
		Type: c.kind(), State: c.state(), ProtocolType: c.kind(), Protocol: cmp.Or(c.assignor, "uniform"), Epoch: c.epoch, TargetEpoch: c.targetEpoch,
	}
	if c.share {
		d.Protocol = shareAssignor
	}
	for _, m := range c.sorted() {
		x := &ConsumerDescription{
			Classic: m.Classic(), Epoch: m.Epoch, Rack: m.Rack, Topics: m.Topics, Regex: m.Regex, Assigned: c.named(m.assigned()), Target: c.named(m.Target),
		}
		switch {
		case m.Away:
			x.Epoch = awayEpoch
		case m.hasTarget() && !m.Classic():
			x.Epoch = c.targetEpoch
		}
		member := MemberDescription{
			MemberID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost, Consumer: x,
		}
		if encoded {
			subscription := kmsg.ConsumerMemberMetadata{Topics: c.topicsOf(m)}
			metadata := make([]byte, 0, 16+bytesOf(subscription.Topics...)+len(subscription.Topics))
			member.Metadata, member.Assignment = subscription.AppendTo(metadata), encodeAssignment(x.Assigned)
		}
		d.Members = append(d.Members, member)
	}
	return d
}
