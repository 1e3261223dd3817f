package plan

import (
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/deploy/operator/internal/placement"
)

// maxMoves is the number of reassignments that a rebalance starts at a time. It bounds the replication traffic.
const maxMoves = 10

// rebalance gives joining brokers their share of the replicas, once. It never moves a replica to another broker, so it
// does not fight with assignments that a user has made.
func (p *planner) rebalance() *Action {
	if p.Cluster == nil {
		return nil
	}
	var joining []int32
	var first *Claim
	for i, c := range p.Claims {
		if b := p.Broker(c.Node); c.Mark.Stage == Joining && c.Node < p.nodes && b != nil && b.ID == c.Mark.Broker {
			joining, first = append(joining, b.ID), cmp.Or(first, &p.Claims[i])
		}
	}
	if first == nil {
		return nil
	}
	if p.want.Rebalance {
		if why := p.unsettled(-1); why != "" {
			return wait(Rebalancing, why)
		}
		draining := slices.ContainsFunc(p.Cluster.Brokers, func(b Broker) bool { return b.Draining })
		if draining || len(p.Cluster.Reassignments) > 0 {
			return wait(Rebalancing, "partition reassignments to finish")
		}
		moves := placement.Share(places(p.Cluster.Brokers), p.Cluster.Partitions, joining, maxMoves)
		if len(moves) > 0 {
			return Action{Kind: Reassign, Moves: moves}.until(Rebalancing,
				"%d replicas to move to new brokers", len(moves))
		}
	}
	mark := Action{Kind: MarkClaim, Node: first.Node, Mark: Mark{first.Mark.Cluster, first.Mark.Broker, Member}}
	return mark.until(Rebalancing, "the rebalance to finish")
}

func places(brokers []Broker) (all []placement.Broker) {
	for _, b := range brokers {
		all = append(all, placement.Broker{ID: b.ID, Rack: b.Rack})
	}
	return all
}

// SetReplicationFactor returns the new replicas of those partitions of a topic that have another number than factor.
// There must be at least that many brokers. The preferred leader stays.
func SetReplicationFactor(partitions []Partition, brokers []Broker, factor int) (moves []Partition) {
	placer := placement.New(places(brokers))
	placer.Count(partitions)
	for _, p := range partitions {
		if len(p.Replicas) != factor {
			p.Replicas = placer.Resize(p.Replicas, factor, p.Replicas[0], nil)
			moves = append(moves, p)
		}
	}
	return moves
}
