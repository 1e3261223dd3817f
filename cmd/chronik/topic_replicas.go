package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// setReplicationFactor starts the reassignments that give each partition of a topic so many replicas.
func (f *clientFlags) setReplicationFactor(ctx context.Context, a *app, adm *kadm.Client, name string, factor int) error {
	meta, err := adm.Metadata(ctx, name)
	if err == nil {
		err = meta.Topics[name].Err
	}
	if err != nil {
		return fmt.Errorf("topic %s: %w", name, err)
	}
	if factor < 1 || factor > len(meta.Brokers) {
		return fmt.Errorf("replication factor %d: it must be from 1 to %d, the number of brokers that are up", factor, len(meta.Brokers))
	}
	req := kadm.AlterPartitionAssignmentsReq{}
	for number, replicas := range planReplicas(meta.Topics[name].Partitions.Sorted(), meta.Brokers, factor) {
		req.Assign(name, number, replicas)
	}
	if len(req) == 0 {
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

// planReplicas returns the new replicas of the partitions that have more or fewer than factor. The leader and replicas
// in sync stay first. A new replica goes to a rack that the partition is not in yet, then to the least used broker.
func planReplicas(partitions []kadm.PartitionDetail, brokers kadm.BrokerDetails, factor int) map[int32][]int32 {
	load, racks := map[int32]int{}, map[int32]string{}
	for _, b := range brokers {
		racks[b.NodeID] = said(b.Rack)
	}
	for _, p := range partitions {
		for _, id := range p.Replicas {
			load[id]++
		}
	}
	plan := map[int32][]int32{}
	for _, p := range partitions {
		replicas := slices.Clone(p.Replicas)
		for len(replicas) > factor {
			drop := slices.MinFunc(replicas, func(a, b int32) int {
				return cmp.Or(rank(a == p.Leader, b == p.Leader), rank(slices.Contains(p.ISR, a), slices.Contains(p.ISR, b)), load[b]-load[a])
			})
			replicas, load[drop] = slices.DeleteFunc(replicas, func(id int32) bool { return id == drop }), load[drop]-1
		}
		for len(replicas) < factor {
			sharesRack := func(id int32) bool {
				return racks[id] != "" && slices.ContainsFunc(replicas, func(other int32) bool { return racks[other] == racks[id] })
			}
			free := slices.DeleteFunc(brokers.NodeIDs(), func(id int32) bool { return slices.Contains(replicas, id) })
			add := slices.MinFunc(free, func(a, b int32) int { return cmp.Or(rank(sharesRack(a), sharesRack(b)), load[a]-load[b]) })
			replicas, load[add] = append(replicas, add), load[add]+1
		}
		if len(p.Replicas) != factor {
			plan[p.Partition] = replicas
		}
	}
	return plan
}

// rank orders false before true.
func rank(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
