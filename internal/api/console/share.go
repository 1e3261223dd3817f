package console

import (
	"context"
	"net/http"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Share groups have their own Kafka APIs. A start offset takes the place of a committed offset.

func (c *Console) describeShareGroup(ctx context.Context, q *request, into *groupDetail) error {
	req := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{into.Name}}
	resp, err := ask[*kmsg.ShareGroupDescribeResponse](ctx, c, q, into.Coordinator, req)
	if err != nil {
		return err
	}
	if len(resp.Groups) != 1 {
		return errNotDescribed
	}
	d := resp.Groups[0]
	into.State, into.Protocol = d.GroupState, d.Assignor
	for _, m := range d.Members {
		line := newMember(m.MemberID, nil, m.ClientID, m.ClientHost)
		for _, t := range m.Assignment.TopicPartitions {
			line.assign(q, t.Topic, t.Partitions)
		}
		into.Members = append(into.Members, line)
	}
	return kafkaError(d.ErrorCode, d.ErrorMessage)
}

func (c *Console) fetchStartOffsets(
	ctx context.Context, q *request, g *raftmeta.Group, t *raftmeta.Topic, partitions []int32,
) (map[int32]int64, error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: g.ID, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: t.Name, Partitions: partitions}},
	}}}
	resp, err := ask[*kmsg.DescribeShareGroupOffsetsResponse](ctx, c, q, coordinatorOf(q.image, g), req)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, g := range resp.Groups {
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				offsets[p.Partition] = p.StartOffset
			}
		}
	}
	return offsets, firstError(reflect.ValueOf(resp))
}

func (c *Console) alterStartOffsets(ctx context.Context, q *request, g *raftmeta.Group, plan resetPlan) error {
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: plan.Topic}
	for _, m := range plan.Moves {
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: m.Partition, StartOffset: m.To})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.ID, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{t}}
	resp, err := ask[*kmsg.AlterShareGroupOffsetsResponse](ctx, c, q, coordinatorOf(q.image, g), req)
	if err != nil {
		return err
	}
	c.fresh.Try(ctx)
	if resp.ErrorCode == kerr.NonEmptyGroup.Code && g.HasMembers() { // otherwise the message says that it owes dead letters
		return errActiveMembers
	}
	return firstError(reflect.ValueOf(resp))
}

var errActiveMembers = refuse(http.StatusConflict, "the group has active members: stop them first; nothing was reset")
