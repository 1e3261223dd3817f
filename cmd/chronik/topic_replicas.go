package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/internal/placement"
)

// setReplicationFactor starts the reassignments that give each partition of a topic the given number of replicas.
func (f *clientFlags) setReplicationFactor(ctx context.Context, a *app, adm *kadm.Client, name string, factor int, validateOnly bool) error {
	meta, err := adm.Metadata(ctx, name)
	if err == nil {
		err = meta.Topics[name].Err
	}
	if err != nil {
		return topicError(name, err)
	}
	if factor < 1 || factor > len(meta.Brokers) {
		return fmt.Errorf("replication factor %d: it must be from 1 to %d, the number of brokers that are up", factor, len(meta.Brokers))
	}
	moving, err := adm.ListPartitionReassignments(ctx, meta.Topics.TopicsSet())
	if err != nil {
		return err
	}
	partitions := meta.Topics[name].Partitions.Sorted()
	for i, p := range partitions { // a reassignment in progress counts as complete
		removing := moving[name][p.Partition].RemovingReplicas
		partitions[i].Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(removing, id) })
	}
	req := kadm.AlterPartitionAssignmentsReq{}
	for number, replicas := range planReplicas(partitions, meta.Brokers, factor) {
		req.Assign(name, number, replicas)
	}
	if len(req) == 0 || validateOnly {
		return nil
	}
	return f.overall(ctx, a, adm, func(ctx context.Context, adm *kadm.Client) error {
		responses, err := adm.AlterPartitionAssignments(ctx, fromOutside(f.Tenant, req))
		for _, r := range responses.Sorted() {
			err = errors.Join(err, detailed(r.Err, r.ErrMessage))
		}
		if err == nil {
			a.note("next", "the replicas change in the background; `chronik cluster reassign --list` shows the progress")
		}
		return err
	})
}

// planReplicas returns the new replicas of the partitions that have more or fewer than factor.
func planReplicas(partitions []kadm.PartitionDetail, brokers kadm.BrokerDetails, factor int) map[int32][]int32 {
	var sites []placement.Broker
	for _, b := range brokers {
		sites = append(sites, placement.Broker{ID: b.NodeID, Rack: said(b.Rack)})
	}
	placer, plan := placement.New(sites), map[int32][]int32{}
	for _, p := range partitions {
		placer.Count([]placement.Partition{{Replicas: p.Replicas}})
	}
	for _, p := range partitions {
		if len(p.Replicas) != factor {
			plan[p.Partition] = placer.Resize(p.Replicas, factor, p.Leader, p.ISR)
		}
	}
	return plan
}
