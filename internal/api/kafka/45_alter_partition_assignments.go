package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// AlterPartitionReassignments (45), v0-v1. KIP-455, 860. It responds once the reassignments have started. They complete
// when the new replicas are in sync (replication.md 13.1). A null replica list cancels a reassignment.
func (a *API) alterPartitionAssignments(r *wire.Request) {
	req := r.Body.(*kmsg.AlterPartitionAssignmentsRequest)
	resp := kmsg.NewAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	resp.Topics = []kmsg.AlterPartitionAssignmentsResponseTopic{}
	ctx, cancel := a.bounded(r, req.TimeoutMillis)
	defer cancel()
	var work errgroup.Group
	work.SetLimit(concurrentProposals)
	for _, rt := range req.Topics {
		partitions := make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(rt.Partitions))
		for i, rp := range rt.Partitions {
			work.Go(func() error {
				err := a.retryPlan(ctx, func() error {
					return a.reassign(ctx, a.caller(r), rt.Topic, rp, req.AllowReplicationFactorChange)
				})
				partitions[i] = kmsg.AlterPartitionAssignmentsResponseTopicPartition{
					Partition: rp.Partition, ErrorCode: a.codeOf(err), ErrorMessage: messageOf(err),
				}
				return nil
			})
		}
		resp.Topics = append(resp.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{Topic: rt.Topic, Partitions: partitions})
	}
	_ = work.Wait() // each partition reports its own error
	a.host.CatchUp()
	r.Reply(&resp)
}

func (a *API) reassign(ctx context.Context, who caller, name string, rp kmsg.AlterPartitionAssignmentsRequestTopicPartition, otherFactor bool) error {
	img := a.meta.Image()
	topic, err := a.findAnywhere(img, who, name)
	if err != nil {
		return err
	}
	if rp.Partition < 0 || int(rp.Partition) >= len(topic.Partitions) {
		return errUnknownPartition
	}
	if rp.Replicas != nil {
		if err := checkTarget(img, &topic.Partitions[rp.Partition], rp.Replicas, otherFactor); err != nil {
			return err
		}
	}
	if err := checkLastCopy(img, &topic.Partitions[rp.Partition], rp.Replicas); err != nil {
		return err
	}
	result, err := a.meta.Propose(ctx, &raftmeta.Reassign{TopicID: topic.ID, Partition: rp.Partition, Replicas: rp.Replicas})
	if err != nil {
		return err
	}
	a.logger.Info("partition reassigned", "topic", name, "partition", rp.Partition, "to", rp.Replicas, "adding", result.Partition.Adding, "removing", result.Partition.Removing)
	return nil
}

// checkLastCopy refuses to drop a new replica while the old ones are offline, because they may never return. Kafka too refuses
// such a cancellation.
func checkLastCopy(img *raftmeta.Image, p *raftmeta.Partition, target []int32) error {
	for _, id := range p.Adding {
		if b, ok := img.Broker(id); ok && b.State != raftmeta.Fenced && p.Leader == raftmeta.NoLeader && !slices.Contains(target, id) {
			return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("the partition has no leader, so what broker %d has copied may be all that is left of it; "+
				"start one of its old replicas, or continue from that copy with `chronik cluster elect --unclean`", id))
		}
	}
	return nil
}

// checkTarget validates the target replicas of a partition.
func checkTarget(img *raftmeta.Image, p *raftmeta.Partition, target []int32, otherFactor bool) error {
	if len(target) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "a partition needs a replica; null, not an empty list, cancels a reassignment")
	}
	for i, id := range target {
		if slices.Contains(target[:i], id) {
			return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("broker %d is named twice", id))
		}
		if _, ok := img.Broker(id); !ok {
			return refuse(kerr.InvalidReplicaAssignment, fmt.Sprintf("broker %d is not registered", id))
		}
	}
	// During a move, Kafka compares with the replicas that the partition is heading for.
	if factor := len(p.Replicas) - len(p.Removing); !otherFactor && len(target) != factor {
		return refuse(kerr.InvalidReplicationFactor, fmt.Sprintf("the partition has %d replicas, %d are given, and the request forbids to change the number", factor, len(target)))
	}
	return nil
}
