package plan

import "slices"

// replaceBroken replaces a pod that does not serve if a new one would be different. It cannot wait for a healthy
// cluster or for the disruption budget: when several pods are broken, this is the only way to get either back.
func (p *planner) replaceBroken() *Action {
	if p.Set.Stale || seeded(brokenPodsWait) {
		return nil
	}
	for _, pod := range p.Pods {
		due := pod.Outdated
		if p.losesVolume(pod.Node) && pod.Scheduled { // a short outage must not cost the only copy of a partition
			due = pod.Stuck
		}
		if due && !pod.Terminating && !pod.Ready && p.useless(pod) {
			return Action{Kind: Replace, Node: pod.Node}.until(Repairing, "pod %s to be replaced", p.podName(pod.Node))
		}
	}
	return nil
}

// useless reports whether the cluster loses nothing with a pod that is not ready. One that is catching up still votes,
// and may lead partitions. Nodes without a quorum may not respond at all, so a cluster in which no pod is ready and
// none responds counts as down.
func (p *planner) useless(pod Pod) bool {
	switch {
	case !pod.Running:
		return true
	case p.Cluster != nil:
		b := p.Broker(pod.Node)
		return b == nil || !b.Active
	}
	return pod.Stuck && (p.NoQuorum || !slices.ContainsFunc(p.Pods, func(other Pod) bool { return other.Ready }))
}

// roll restarts outdated pods. An unhealthy pod goes first, because it would block all others. The controller goes last,
// so that the role moves only once.
func (p *planner) roll() *Action {
	if p.Cluster == nil {
		return nil
	}
	next, best := -1, 0
	for _, pod := range p.Pods {
		b, rank := p.Broker(pod.Node), 2
		switch {
		case !pod.Outdated || pod.Node >= p.Set.Replicas || p.losesVolume(pod.Node):
			continue
		case !pod.Ready || b == nil || b.Lagging:
			rank = 3
		case pod.Node >= p.nodes: // it is about to be removed
			continue
		case b.ID == p.Cluster.Controller:
			rank = 1
		}
		if rank > best || rank == best && pod.Node > next {
			next, best = pod.Node, rank
		}
	}
	if next < 0 {
		return nil
	}
	if best < 3 && len(p.Cluster.Reassignments) > 0 {
		return wait(Rolling, "partition reassignments to finish")
	}
	return p.restart(next, Rolling)
}

func (p *planner) restart(node int, phase Phase) *Action {
	if p.Set.Stale {
		return wait(phase, "Kubernetes to notice the change of StatefulSet "+p.Name)
	}
	if why := p.objection(node); why != "" {
		return wait(phase, why)
	}
	return Action{Kind: Evict, Node: node}.until(phase, "pod %s to restart", p.podName(node))
}
