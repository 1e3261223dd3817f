package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

// listMoves lists the reassignments of some partitions, or of all if set is nil. kadm sends no request in that case.
func listMoves(ctx context.Context, cl *kgo.Client, set kadm.TopicsSet) ([]preview.Move, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	if set != nil {
		req.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{}
	}
	for _, t := range set.Sorted() {
		req.Topics = append(req.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	moves := []preview.Move{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			moves = append(moves, preview.Move{Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, Adding: p.AddingReplicas, Removing: p.RemovingReplicas})
		}
	}
	sortPartitions(moves, func(m preview.Move) (string, int32) { return m.Topic, m.Partition })
	return moves, client.Detailed(kerr.ErrorForCode(resp.ErrorCode), client.StringOf(resp.ErrorMessage))
}

// measureMoves finds out how much of each move has been copied.
func measureMoves(ctx context.Context, cl *kgo.Client, moves []preview.Move) {
	if len(moves) == 0 {
		return
	}
	set := kadm.TopicsSet{}
	for _, m := range moves {
		set.Add(m.Topic, m.Partition)
	}
	dirs, _ := kadm.NewClient(cl).DescribeAllLogDirs(ctx, set) // a broker that does not respond counts as empty
	preview.Measure(moves, dirs)
}

// copyProgress returns the end of a progress line, or "" if nothing is being copied.
func copyProgress(ctx context.Context, cl *kgo.Client, moves []preview.Move) string {
	measureMoves(ctx, cl, moves)
	return preview.CopyProgress(moves)
}

// warnOfDrains warns if the controller will start one of these moves again after it is cancelled.
func warnOfDrains(ctx context.Context, a *client.App, adm *kadm.Client, moves []preview.Move) {
	var leaving []int32
	for _, m := range moves {
		leaving = append(leaving, m.Removing...)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, id := range slices.Compact(slices.Sorted(slices.Values(leaving))) {
		if client.IsDraining(ctx, adm, id) {
			a.Note("warning", fmt.Sprintf("broker %d is draining, so its moves will start again; run `chronik cluster drain %[1]d --undo` first", id))
		}
	}
}
