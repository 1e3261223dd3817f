package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/internal/service/preview"
)

// setReplicationFactor starts the reassignments that give each partition of a topic the given number of replicas.
func (c *topicAlterCmd) setReplicationFactor(ctx context.Context, a *client.App, adm *kadm.Client, name string, factor int, validateOnly bool) error {
	meta, err := adm.Metadata(ctx, name)
	if err == nil {
		err = meta.Topics[name].Err
	}
	if err != nil {
		return client.TopicError(name, err)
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
	dirs, _ := adm.DescribeAllLogDirs(ctx, meta.Topics.TopicsSet()) // without an answer, everything fits
	sizes := map[int32]int64{}
	dirs.Each(func(d kadm.DescribedLogDir) {
		for number, replica := range d.Topics[name] {
			sizes[number] = max(sizes[number], replica.Size)
		}
	})
	return c.Overall(ctx, a, adm, func(ctx context.Context, adm *kadm.Client) error {
		plan, err := planReplicas(placerFor(ctx, adm, meta.Brokers), partitions, sizes, factor)
		if err != nil || len(plan) == 0 || validateOnly {
			return err
		}
		responses, err := adm.AlterPartitionAssignments(ctx, client.FromOutside(c.Tenant, kadm.AlterPartitionAssignmentsReq{name: plan}))
		for _, r := range responses.Sorted() {
			err = errors.Join(err, client.Detailed(r.Err, r.ErrMessage))
		}
		if err == nil {
			a.Note("next", "the replicas change in the background; `chronik cluster reassign --list` shows the progress")
		}
		return err
	})
}

// placerFor asks the brokers whether they are draining, and how much room they have.
func placerFor(ctx context.Context, adm *kadm.Client, brokers kadm.BrokerDetails) *placement.Placer {
	var sites []placement.Broker
	for _, b := range brokers {
		sites = append(sites, placement.Broker{ID: b.NodeID, Rack: client.StringOf(b.Rack), Draining: client.IsDraining(ctx, adm, b.NodeID)})
	}
	placer := placement.New(sites)
	for _, b := range brokers {
		dirs, _ := adm.DescribeBrokerLogDirs(ctx, b.NodeID, nil) // without an answer, everything fits
		room, disk := preview.RoomIn(dirs)
		placer.SetDisk(b.NodeID, room, disk)
	}
	return placer
}

// planReplicas returns the new replicas of the partitions that have more or fewer than factor. sizes has their bytes.
func planReplicas(placer *placement.Placer, partitions []kadm.PartitionDetail, sizes map[int32]int64, factor int) (map[int32][]int32, error) {
	plan := map[int32][]int32{}
	for _, p := range partitions {
		placer.Count([]placement.Partition{{Replicas: p.Replicas}})
	}
	for _, p := range partitions {
		if len(p.Replicas) == factor {
			continue
		}
		replicas := placer.Resize(p.Replicas, min(factor, len(p.Replicas)), p.Leader, p.ISR)
		for len(replicas) < factor {
			id, fits, ok := placer.Add(replicas, sizes[p.Partition])
			switch {
			case !ok:
				return nil, fmt.Errorf("replication factor %d: too few brokers are up and not draining", factor)
			case !fits:
				return nil, fmt.Errorf("replication factor %d: the new replicas do not fit; no broker has room for partition %d, which has %d MB. Free space, or add a node",
					factor, p.Partition, sizes[p.Partition]/1e6)
			}
			replicas = append(replicas, id)
		}
		plan[p.Partition] = replicas
	}
	return plan, nil
}
