package plan

import (
	"fmt"
	"slices"
)

const startingOver = "all pods to stop, so that fewer can form the cluster"

// startOver stops all pods of a cluster that has never formed and now wants fewer founders, because each pod waits for
// the number that it started with. grow then starts them again. The volumes are kept, so if the cluster did form
// unnoticed, it returns with its earlier number of nodes.
func (p *planner) startOver() *Action {
	ready := slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Ready })
	if p.Formed || p.Cluster != nil || ready || p.Set.Replicas <= p.want.Founders() {
		return nil
	}
	return Action{Kind: Scale}.until(Creating, startingOver)
}

// grow adds pods: new ones, and those that were scaled away without the operator while they were still needed.
func (p *planner) grow() *Action {
	replicas := p.nodes
	switch {
	case p.StartsOver():
		return wait(Creating, startingOver)
	case !p.Formed:
		replicas = p.want.Founders()
	case p.Cluster != nil:
		for _, c := range p.Claims {
			if b := p.Broker(c.Node); b != nil && b.Replicas > 0 && !c.Deleting {
				replicas = max(replicas, c.Node+1)
			}
		}
	case slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Stuck }): // the missing ones may be the voters
		replicas = max(replicas, p.Size())
	}
	if replicas <= p.Set.Replicas {
		return nil
	}
	return Action{Kind: Scale, Replicas: replicas}.until(Scaling, "the cluster to grow to %d pods", replicas)
}

// leaving reports whether a broker is to be removed: its node is not wanted, or has a new volume with a new broker.
func (p *planner) leaving(b *Broker) bool {
	return b.Node >= 0 && (b.Node >= p.nodes || b != p.Broker(b.Node))
}

// decommission drains all leaving brokers at once, so that no replica moves twice, and removes those that are empty and
// stopped.
func (p *planner) decommission() (waiting *Action) {
	if p.Cluster == nil {
		return nil
	}
	for i := range p.Cluster.Brokers {
		b, phase := &p.Cluster.Brokers[i], Scaling
		if b.Node < p.nodes {
			phase = Repairing
		}
		replaced := b.Node >= 0 && b.Node == p.volumeToReplace() && p.Set.Replicas >= 3
		switch leaving := p.leaving(b); {
		case replaced && !b.Draining:
			return Action{Kind: Drain, Broker: b.ID}.until(Repairing, "broker %d to be drained", b.ID)
		case replaced && !leaving:
		case !leaving && b.Draining && b.Active && b.Node >= 0:
			return Action{Kind: Undrain, Broker: b.ID}.until(Scaling, "broker %d to stop draining", b.ID)
		case !leaving:
		case b.Replicas == 0 && b.Fenced && (b != p.Broker(b.Node) || !p.starting(b.Node)):
			return Action{Kind: Remove, Broker: b.ID}.until(phase, "broker %d to be removed", b.ID)
		case !b.Draining:
			return Action{Kind: Drain, Broker: b.ID}.until(phase, "broker %d to be drained", b.ID)
		case b.Replicas > 0:
			if cancel := p.stalledMoves(b); len(cancel) > 0 {
				return Action{Kind: Reassign, Moves: cancel}.until(phase,
					"reassignments to broker %d to be canceled", b.ID)
			}
			if waiting == nil {
				waiting = wait(phase, p.drainProgress(b))
			}
		case waiting == nil && b.Node >= p.Set.Replicas:
			waiting = wait(phase, fmt.Sprintf("broker %d to stop", b.ID))
		}
	}
	return waiting
}

// starting reports whether a node's broker is about to be active again.
func (p *planner) starting(node int) bool {
	pod := p.Pod(node)
	return pod != nil && pod.Running && !pod.Stuck && !pod.Terminating && !pod.Ready
}

// stalledMoves lists the reassignments to a leaving broker that is down. They would never finish, and the controller
// does not drain a partition during one.
func (p *planner) stalledMoves(b *Broker) (cancel []Partition) {
	for _, r := range p.Cluster.Reassignments {
		if b.Fenced && slices.Contains(r.Adding, b.ID) {
			cancel = append(cancel, Partition{Topic: r.Topic, Number: r.Number})
		}
	}
	return cancel
}

func (p *planner) drainProgress(b *Broker) string {
	what := fmt.Sprintf("%d replicas to move off broker %d", b.Replicas, b.ID)
	switch {
	case len(p.Cluster.Reassignments) > 0:
		return what
	case p.Cluster.Offline > 0:
		return what + "; offline partitions cannot move: see chronik status"
	}
	return fmt.Sprintf("%s; if they stay, lower the replication factor of topics with more than %d replicas",
		what, p.nodes)
}

// shrink removes the last pod once its broker is empty.
func (p *planner) shrink() *Action {
	last := p.Set.Replicas - 1
	if p.Cluster == nil || last < p.nodes {
		return nil
	}
	if b := p.Broker(last); b != nil {
		if !b.Draining || b.Replicas > 0 {
			return wait(Scaling, fmt.Sprintf("broker %d to be drained", b.ID))
		}
		if why := p.objection(last); why != "" && !b.Fenced {
			return wait(Scaling, why)
		}
	}
	return Action{Kind: Scale, Replicas: last}.until(Scaling, "pod %s to stop", p.podName(last))
}
