package plan

import (
	"fmt"
	"slices"
	"strconv"
)

// planner holds the input of one decision.
type planner struct {
	*Observed
	want  Wanted
	nodes int // want.Nodes, as far as it can be reached
}

// steps are in order of urgency. Each returns nil if its work is done, and checks for itself that its action is safe.
// So a step that waits does not hold up a later one, which may be the repair that it is waiting for.
var steps = []func(*planner) *Action{
	(*planner).startOver,
	(*planner).replaceBroken,
	(*planner).growVolumes,
	(*planner).grow,
	(*planner).awaitCluster,
	(*planner).markClaims,
	(*planner).decommission,
	(*planner).shrink,
	(*planner).releaseVolumes,
	(*planner).replaceVolumes,
	(*planner).roll,
	(*planner).rebalance,
	(*planner).finishResize,
	(*planner).awaitHealth,
	(*planner).upgrade,
}

// Next returns the most urgent action that is safe now, or else what the most urgent step is waiting for.
func Next(o *Observed, want Wanted) Action {
	switch {
	case o.Set == nil:
		create := Action{Kind: CreateSet, Replicas: o.Size()}
		if create.Replicas == 0 {
			create.Replicas = want.Founders()
		}
		return *create.until(Creating, "StatefulSet %s to be created", o.Name)
	case o.Set.Deleting:
		return *wait(Resizing, "StatefulSet "+o.Name+" to be deleted, so that it can be created again")
	}
	p := &planner{o, want, want.Nodes}
	if o.Set.Replicas >= 3 { // stopping one of two voters would lose the quorum
		p.nodes = max(p.nodes, 3)
	}
	next := Action{Kind: Done, Phase: Ready}
	for _, step := range steps {
		switch a := step(p); {
		case a == nil:
		case a.Kind != Wait:
			return *a
		case next.Kind == Done:
			next = *a
		}
	}
	return next
}

func (p *planner) podName(node int) string { return p.Name + "-" + strconv.Itoa(node) }

// awaitCluster waits for the controller's view, without which most steps do nothing.
func (p *planner) awaitCluster() *Action {
	if p.Cluster != nil && p.Formed {
		return nil
	}
	phase := Degraded
	if !p.Formed {
		phase = Creating
	}
	for _, pod := range p.Pods { // a pod that cannot start keeps the others from being ready
		if pod.Problem != "" {
			return wait(phase, p.podUnsettled(pod.Node))
		}
	}
	marked := slices.ContainsFunc(p.Claims, func(c Claim) bool { return c.Mark.Stage != "" })
	if p.Formed && !marked && slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Stuck }) {
		return wait(Blocked, "this resource to be deleted, and created or restored again: all its volumes are new")
	}
	for node := range p.Set.Replicas {
		if why := p.podUnsettled(node); why != "" {
			if p.Formed && p.NoQuorum {
				why += ": the cluster has no quorum"
			}
			return wait(phase, why)
		}
	}
	if p.Cluster != nil {
		return wait(phase, "the cluster to form")
	}
	return wait(phase, "the cluster to respond: "+p.Unreachable)
}

func (p *planner) awaitHealth() *Action {
	switch {
	case p.Cluster == nil:
		return nil
	case p.nodes != p.want.Nodes:
		return wait(Blocked, "spec.nodes to be at least 3: a cluster cannot shrink to one node")
	}
	if why := p.unsettled(-1); why != "" {
		return wait(Degraded, why)
	}
	if n := p.Cluster.Incomplete; n > 0 {
		return wait(Degraded,
			fmt.Sprintf("a decision about %d partitions that have lost records: see chronik status", n))
	}
	return nil
}

// upgrade raises the feature level. That cannot be undone, so every broker must first have proved the new release.
func (p *planner) upgrade() *Action {
	c := p.Cluster
	if c == nil || !p.want.Upgrade || c.SupportedLevel <= c.Level {
		return nil
	}
	outdated := slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Outdated })
	if outdated || len(c.Brokers) != p.nodes || p.unsettled(-1) != "" {
		return wait(Upgrading, "all brokers to run the new release")
	}
	return Action{Kind: RaiseLevel}.until(Upgrading, "the feature level to be raised to %d", c.SupportedLevel)
}

func (p *planner) podUnsettled(node int) string {
	switch pod := p.Pod(node); {
	case pod == nil:
		return "StatefulSet " + p.Name + " to create pod " + p.podName(node)
	case pod.Terminating:
		return "pod " + p.podName(node) + " to stop"
	case pod.Ready:
		return ""
	case pod.Problem != "":
		return "pod " + p.podName(node) + " to be ready: " + pod.Problem
	}
	return "pod " + p.podName(node) + " to be ready"
}

// unsettled describes what keeps the cluster from being healthy, apart from one node (or none, with -1). It returns ""
// if nothing does. It needs the controller's view.
func (p *planner) unsettled(except int) string {
	for _, pod := range p.Pods {
		if pod.Terminating || pod.Node >= p.Set.Replicas {
			return "pod " + p.podName(pod.Node) + " to stop"
		}
	}
	for node := range p.Set.Replicas {
		b := p.Broker(node)
		if node == except || node >= p.nodes && b == nil || seeded(rollIgnoresOthers) && except >= 0 {
			continue
		}
		if why := p.podUnsettled(node); why != "" {
			return why
		}
		if b == nil || !b.Active {
			return "the broker of pod " + p.podName(node) + " to be active"
		}
	}
	if n := p.Cluster.Offline; n > 0 {
		return fmt.Sprintf("%d offline partitions to get a leader: see chronik status", n)
	}
	own := p.Broker(except)
	for i := range p.Cluster.Brokers {
		if b := &p.Cluster.Brokers[i]; b.Lagging && (except < 0 || b != own) && !seeded(readyMeansInSync) {
			return "the replicas of broker " + strconv.Itoa(int(b.ID)) + " to be in sync"
		}
	}
	if !p.Cluster.QuorumSafe {
		return "the quorum to have all its voters"
	}
	return ""
}

// objection returns why a node must not be stopped now, or "".
func (p *planner) objection(node int) string {
	if why := p.unsettled(node); why != "" {
		return why
	}
	if b := p.Broker(node); b != nil && b.Needed != "" {
		return "the cluster to do without pod " + p.podName(node) + ": " + b.Needed
	}
	return ""
}
