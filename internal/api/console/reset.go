package console

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/groups/offsetreset"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/leaderstats"
	"github.com/chronik-stream/chronik/raftmeta"
)

type resetQuestion struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"` // null for all
	To        string `json:"to"`        // earliest, latest, time, offset or shift
	Value     int64  `json:"value"`     // of the last three: ms since the epoch, an offset, or a number of offsets
}

// resetPlan is the result of a preview, and the request that carries it out.
type resetPlan struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
	Moves []move `json:"moves"`
}

type move struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from,string"` // -1 if nothing is committed
	To        int64 `json:"to"`
	// Records is how many offsets the group skips; if negative, how many it reads again. It is null where a share group has not
	// started, because it has no lag there.
	Records *int64 `json:"records"`
}

// previewReset fails unless it knows the target of every partition: a reset of some would look like one of all.
func (c *Console) previewReset(ctx context.Context, q *request) (any, error) {
	var asked resetQuestion
	if err := q.decode(&asked); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"earliest", "latest", "time", "offset", "shift"}, asked.To) {
		return nil, invalid("to must be earliest, latest, time, offset or shift")
	}
	if asked.To == "time" && offsetreset.InFuture(time.UnixMilli(asked.Value), c.o.Now()) {
		return nil, invalid("that time is in the future: for the end of the topic, choose Latest")
	}
	g, t, err := c.groupAndTopic(ctx, q, asked.Group, asked.Topic)
	if err != nil {
		return nil, err
	}
	partitions, err := choosePartitions(t, asked.Partition)
	if err != nil {
		return nil, err
	}
	current, err := c.fetchOffsets(ctx, q, g, t, partitions)
	if err != nil {
		return nil, err
	}
	found, err := c.partitionsOf(ctx, q, t)
	if err != nil {
		return nil, err
	}
	var atTime map[int32]int64
	if asked.To == "time" {
		atTime, err = c.offsetsAt(ctx, q, t, partitions, asked.Value)
		if err != nil {
			return nil, err
		}
	}
	plan, furthest := resetPlan{Group: g.ID, Topic: t.Name}, int64(0)
	for _, p := range partitions {
		f := found[leaderstats.PartitionKey(t.Name, p)]
		if f.Partitions != 1 {
			return nil, refuse(http.StatusServiceUnavailable, "partition %d has no leader that responds", p)
		}
		furthest = max(furthest, f.End)
		if asked.To == "shift" && current[p] < 0 {
			continue
		}
		m := asked.move(p, current[p], atTime[p], f)
		if g.IsShare() && m.From < 0 {
			m.Records = nil
		}
		plan.Moves = append(plan.Moves, m)
	}
	switch {
	case asked.To == "offset" && (asked.Value < 0 || asked.Value > furthest):
		return nil, invalid("the offset must be from 0 to the end of %s, which is %d", t.Name, furthest)
	case len(plan.Moves) == 0:
		return nil, invalid("the group has no committed offset there to shift")
	}
	return plan, nil
}

// move keeps the target within the log. atTime is -1 if the partition has no record from that time on.
func (r *resetQuestion) move(partition int32, from, atTime int64, f leaderstats.Figures) move {
	log := offsetreset.Log{Start: f.Start, End: f.End}
	m := move{Partition: partition, From: from, To: f.End}
	switch {
	case r.To == "earliest":
		m.To = f.Start
	case r.To == "offset":
		m.To = log.Nearest(r.Value)
	case r.To == "shift":
		m.To = log.Shift(from, r.Value)
	case r.To == "time" && atTime >= 0:
		m.To = log.Nearest(atTime)
	case r.To == "time":
		m.To = f.Stable // an open transaction may yet commit records from that time on
	}
	m.Records = new(log.Skipped(from, m.To))
	return m
}

// reset commits the offsets of a plan, unless those that it was made for have moved. The coordinator rejects the
// commit while the group has members. A client without a membership can still commit between the two steps.
func (c *Console) reset(ctx context.Context, q *request) (any, error) {
	var plan resetPlan
	if err := q.decode(&plan); err != nil {
		return nil, err
	}
	g, t, err := c.groupAndTopic(ctx, q, plan.Group, plan.Topic)
	if err != nil {
		return nil, err
	}
	if len(plan.Moves) == 0 || len(plan.Moves) > min(maxOffsets, len(t.Partitions)) {
		return nil, invalid("a reset needs from 1 to %d moves", min(maxOffsets, len(t.Partitions)))
	}
	var partitions []int32
	commit := kmsg.OffsetCommitRequestTopic{Topic: t.Name}
	for _, m := range plan.Moves {
		if !t.Has(m.Partition) || m.To < 0 {
			return nil, invalid("cannot reset partition %d to offset %d", m.Partition, m.To)
		}
		partitions = append(partitions, m.Partition)
		commit.Partitions = append(commit.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: m.Partition, Offset: m.To, LeaderEpoch: -1})
	}
	current, err := c.fetchOffsets(ctx, q, g, t, partitions)
	if err != nil {
		return nil, err
	}
	for _, m := range plan.Moves {
		if now := current[m.Partition]; now != m.From {
			return nil, refuse(http.StatusConflict, "the offset of partition %d has moved from %d to %d since the "+
				"preview; nothing was reset", m.Partition, m.From, now)
		}
	}
	if g.IsShare() {
		return struct{}{}, c.alterStartOffsets(ctx, q, g, plan)
	}
	return struct{}{}, c.commit(ctx, q, g, commit)
}

func (c *Console) commit(ctx context.Context, q *request, g *raftmeta.Group, t kmsg.OffsetCommitRequestTopic) error {
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: g.ID, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{t}}
	resp, err := ask[*kmsg.OffsetCommitResponse](ctx, c, q, coordinatorOf(q.image, g), req)
	if err != nil {
		return err
	}
	c.fresh.Try(ctx)
	for _, t := range resp.Topics {
		if len(t.Partitions) > 0 && t.Partitions[0].ErrorCode == kerr.UnknownMemberID.Code {
			return errActiveMembers
		}
	}
	return firstError(reflect.ValueOf(resp))
}

func (c *Console) groupAndTopic(
	ctx context.Context, q *request, group, topic string,
) (g *raftmeta.Group, t *raftmeta.Topic, err error) {
	g, err = c.group(ctx, q, acl.Read, group)
	if err == nil {
		t, err = c.topic(ctx, q, acl.Read, topic)
	}
	return g, t, err
}

// fetchOffsets asks the coordinator, because this node's metadata may lack the latest commit.
func (c *Console) fetchOffsets(
	ctx context.Context, q *request, g *raftmeta.Group, t *raftmeta.Topic, partitions []int32,
) (map[int32]int64, error) {
	if g.IsShare() {
		return c.fetchStartOffsets(ctx, q, g, t, partitions)
	}
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: g.ID, RequireStable: true}
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: t.Name, Partitions: partitions}}
	resp, err := ask[*kmsg.OffsetFetchResponse](ctx, c, q, coordinatorOf(q.image, g), req)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition] = p.Offset
		}
	}
	return offsets, firstError(reflect.ValueOf(resp))
}
