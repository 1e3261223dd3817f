package console

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/raftmeta"
)

type member struct {
	ID       string       `json:"id"`
	Instance string       `json:"instance"`
	Client   string       `json:"client"`
	Host     string       `json:"host"`
	Assigned []assignment `json:"assigned"`
}

type assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

var errNotDescribed = errors.New("the coordinator did not describe the group")

func memberCount(g *raftmeta.Group) int {
	if g.Consumer != nil {
		return len(g.Consumer.Members)
	}
	return len(g.Members)
}

// describeMembers asks the coordinator, which alone knows of a rebalance in progress.
func (c *Console) describeMembers(ctx context.Context, q *request, g *raftmeta.Group, into *groupDetail) error {
	ctx, cancel := context.WithTimeout(ctx, leaderstats.Wait)
	defer cancel()
	if g.IsShare() {
		return c.describeShareGroup(ctx, q, into)
	}
	if g.Consumer != nil {
		return c.describeConsumerGroup(ctx, q, into)
	}
	req := &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{g.ID}}
	resp, err := ask[*kmsg.DescribeGroupsResponse](ctx, c, q, into.Coordinator, req)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errNotDescribed
	}
	d := resp.Groups[0]
	into.State, into.Protocol = d.State, d.Protocol
	for _, m := range d.Members {
		line := newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost)
		var assigned kmsg.ConsumerMemberAssignment // only consumers are known to use this format
		if d.ProtocolType == "consumer" && assigned.ReadFrom(m.MemberAssignment) == nil {
			for _, t := range assigned.Topics {
				line.assign(q, t.Topic, t.Partitions)
			}
		}
		into.Members = append(into.Members, line)
	}
	return kafkaError(d.ErrorCode, nil)
}

func (c *Console) describeConsumerGroup(ctx context.Context, q *request, into *groupDetail) error {
	req := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{into.Name}}
	resp, err := ask[*kmsg.ConsumerGroupDescribeResponse](ctx, c, q, into.Coordinator, req)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errNotDescribed
	}
	d := resp.Groups[0]
	into.State, into.Protocol = d.State, d.AssignorName
	for _, m := range d.Members {
		line := newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost)
		for _, t := range m.Assignment.TopicPartitions {
			line.assign(q, t.Topic, t.Partitions)
		}
		into.Members = append(into.Members, line)
	}
	return kafkaError(d.ErrorCode, d.ErrorMessage)
}

func newMember(id string, instance *string, client, host string) member {
	m := member{ID: id, Client: client, Host: host, Assigned: []assignment{}}
	if instance != nil {
		m.Instance = *instance
	}
	return m
}

func (m *member) assign(q *request, topic string, partitions []int32) {
	if len(partitions) > 0 && q.has(acl.Describe, acl.Topic, topic) {
		m.Assigned = append(m.Assigned, assignment{topic, partitions})
	}
}
