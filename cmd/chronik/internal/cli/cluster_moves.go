package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// partitionMove is a reassignment in progress.
type partitionMove struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`

	// The bytes that the new replicas have, and those that they need. Both are 0 until measureMoves finds the sizes.
	CopiedBytes int64 `json:"copied_bytes"`
	TotalBytes  int64 `json:"total_bytes"`

	Waiting string `json:"waiting,omitempty"` // why it is not being copied
}

// listMoves lists the reassignments of some partitions, or of all if set is nil. kadm sends no request in that case.
func listMoves(ctx context.Context, client *kgo.Client, set kadm.TopicsSet) ([]partitionMove, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	if set != nil {
		req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{}
	}
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	moves := []partitionMove{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves = append(moves, partitionMove{Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, Adding: p.AddingReplicas, Removing: p.RemovingReplicas})
		}
	}
	sortPartitions(moves, func(m partitionMove) (string, int32) { return m.Topic, m.Partition })
	return moves, detailed(kerr.ErrorForCode(resp.ErrorCode), said(resp.ErrorMessage))
}

// measureMoves compares the size of each new replica with that of the largest replica.
func measureMoves(ctx context.Context, client *kgo.Client, moves []partitionMove) {
	if len(moves) == 0 {
		return
	}
	set := kadm.TopicsSet{}
	for _, m := range moves {
		set.Add(m.Topic, m.Partition)
	}
	dirs, _ := kadm.NewClient(client).DescribeAllLogDirs(ctx, set) // a broker that does not respond counts as empty
	for i := range moves {
		m, largest := &moves[i], int64(0)
		for _, id := range m.Replicas {
			replica, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
			largest = max(largest, replica.Size)
			if slices.Contains(m.Adding, id) {
				m.CopiedBytes += replica.Size
			}
		}
		for _, id := range m.Adding {
			replica, _ := dirs[id].LookupPartition(m.Topic, m.Partition)
			if room, disk := roomIn(dirs[id]); len(dirs) > 0 && dirs[id] == nil {
				m.Waiting = fmt.Sprintf("broker %d does not respond", id)
			} else if rest := largest - replica.Size; disk > 0 && rest > max(room, 0) {
				m.Waiting = fmt.Sprintf("broker %d lacks room", id)
			}
		}
		m.TotalBytes = largest * int64(len(m.Adding))
	}
}

// roomIn returns the bytes that a broker has for new replicas, and those of its disk. disk is 0 if the broker has not said.
func roomIn(dirs kadm.DescribedLogDirs) (room, disk int64) {
	for _, d := range dirs {
		if d.TotalBytes > 0 {
			return budget.RoomForCopies(d.UsableBytes, d.TotalBytes), d.TotalBytes
		}
	}
	return 0, 0
}

// copyProgress returns the end of a progress line, or "" if nothing is being copied.
func copyProgress(ctx context.Context, client *kgo.Client, moves []partitionMove) string {
	measureMoves(ctx, client, moves)
	var all partitionMove
	for _, m := range moves {
		all.CopiedBytes += m.CopiedBytes
		all.TotalBytes += m.TotalBytes
		if all.Waiting == "" && m.Waiting != "" {
			all.Waiting = fmt.Sprintf("; %s:%d waits, because %s", m.Topic, m.Partition, m.Waiting)
		}
	}
	if all.TotalBytes == 0 {
		return all.Waiting
	}
	return fmt.Sprintf("; copying %s, %s done%s", counted(len(moves), "partition"), all.percent(), all.Waiting)
}

func (m partitionMove) percent() string {
	if m.TotalBytes == 0 {
		return "-"
	}
	return fmt.Sprint(100*m.CopiedBytes/m.TotalBytes, "%")
}

// warnOfDrains warns if the controller will start one of these moves again after it is cancelled.
func warnOfDrains(ctx context.Context, a *app, adm *kadm.Client, moves []partitionMove) {
	var leaving []int32
	for _, m := range moves {
		leaving = append(leaving, m.Removing...)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, id := range slices.Compact(slices.Sorted(slices.Values(leaving))) {
		if isDraining(ctx, adm, id) {
			a.note("warning", fmt.Sprintf("broker %d is draining, so its moves will start again; run `chronik cluster drain %[1]d --undo` first", id))
		}
	}
}

// isDraining is false for a broker that does not say.
func isDraining(ctx context.Context, adm *kadm.Client, broker int32) bool {
	configs, _ := brokerConfigs(ctx, adm, broker)
	return slices.ContainsFunc(configs, func(c kadm.Config) bool { return c.Key == config.Draining && c.MaybeValue() == "true" })
}
