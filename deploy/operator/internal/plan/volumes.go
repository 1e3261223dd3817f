package plan

import "time"

// resizeTimeout is how long the kubelet gets to expand a mounted file system. Most drivers can; for the others the pod
// must restart.
const resizeTimeout = 10 * time.Minute

func (p *planner) claimName(node int) string { return "data-" + p.podName(node) }

// growVolumes expands the claims, then replaces the StatefulSet, whose claim template is immutable. It also
// lowers a request that the spec has taken back before the volume grew.
func (p *planner) growVolumes() (waiting *Action) {
	for _, c := range p.Claims {
		switch {
		case c.Deleting || c.Node >= p.nodes:
		case !c.Bound:
			if waiting == nil {
				waiting = p.unboundClaim(c)
			}
		case c.Requested == p.want.VolumeBytes || min(c.Requested, c.Capacity) >= p.want.VolumeBytes:
		case c.Refused == "":
			return Action{Kind: GrowClaim, Node: c.Node}.until(Resizing, "claim %s to be expanded", p.claimName(c.Node))
		case waiting == nil:
			waiting = wait(Blocked,
				"claim "+p.claimName(c.Node)+" to be expanded, which Kubernetes rejects: "+c.Refused)
		}
	}
	if p.Set.VolumeBytes != p.want.VolumeBytes {
		return Action{Kind: OrphanSet}.until(Resizing, "StatefulSet %s to get the new volume size", p.Name)
	}
	return waiting
}

// unboundClaim reports a claim that gets no volume, and may not be what the spec asks for. Its size and class are
// immutable until it is bound, and the StatefulSet reuses it, so correcting the spec does not help.
func (p *planner) unboundClaim(c Claim) *Action {
	if pod := p.Pod(c.Node); pod == nil || !pod.Stuck || !c.Inherited && c.Requested == p.want.VolumeBytes {
		return nil
	}
	return wait(Blocked, "claim "+p.claimName(c.Node)+" to get a volume. It is from an earlier spec: "+
		"delete it and pod "+p.podName(c.Node)+" to apply the current size and class")
}

func (p *planner) finishResize() (waiting *Action) {
	for _, c := range p.Claims {
		switch {
		case c.Capacity >= c.Requested || !c.Bound || c.Deleting || c.Node >= p.nodes:
		case p.Cluster != nil &&
			(c.ResizePending >= resizeTimeout || seeded(resizeRestartsAtOnce) && c.ResizePending > 0):
			return p.restart(c.Node, Resizing)
		case c.Capacity >= p.want.VolumeBytes && c.ResizePending == 0: // the spec no longer asks for it
		case c.ResizeError != "":
			waiting = wait(Blocked, "the volume of claim "+p.claimName(c.Node)+" to be expanded, which fails: "+
				c.ResizeError)
		case waiting == nil:
			waiting = wait(Resizing, "the volume of claim "+p.claimName(c.Node)+" to be expanded")
		}
	}
	return waiting
}

// markClaims records the broker of each volume.
func (p *planner) markClaims() *Action {
	if !p.Formed {
		return nil
	}
	for _, c := range p.Claims {
		pod, b := p.Pod(c.Node), p.Broker(c.Node)
		if pod == nil || !pod.Ready || pod.Terminating || b == nil || !b.Active || c.Deleting {
			continue
		}
		if c.Mark.Cluster != p.Cluster.ID || c.Mark.Broker != b.ID || c.Mark.Stage == Removed {
			mark := Action{Kind: MarkClaim, Node: c.Node, Mark: Mark{p.Cluster.ID, b.ID, Joining}}
			return mark.until(Rebalancing, "broker %d to get its share of the replicas", b.ID)
		}
	}
	return nil
}

// releaseVolumes deals with the claims of removed brokers. It leaves a claim alone unless its mark proves that.
func (p *planner) releaseVolumes() (waiting *Action) {
	if p.Cluster == nil {
		return nil
	}
	for _, c := range p.Claims {
		if c.Node < p.Set.Replicas || c.Deleting {
			continue
		}
		proved := c.Mark.Cluster == p.Cluster.ID && p.Cluster.broker(c.Mark.Broker) == nil && p.Broker(c.Node) == nil
		switch {
		case p.Pod(c.Node) != nil:
			waiting = wait(Scaling, "pod "+p.podName(c.Node)+" to stop")
		case !proved && !seeded(deleteByOrdinal):
		case p.want.DeleteVolumes:
			return Action{Kind: DeleteClaim, Node: c.Node}.until(Scaling, "claim %s to be deleted", p.claimName(c.Node))
		case c.Mark.Stage != Removed:
			mark := Action{Kind: MarkClaim, Node: c.Node, Mark: Mark{c.Mark.Cluster, c.Mark.Broker, Removed}}
			return mark.until(Scaling, "claim %s to be released", p.claimName(c.Node))
		}
	}
	return waiting
}

// replaceVolumes evicts a pod whose claim a user has deleted; Kubernetes keeps the volume until then. The broker is
// drained first. A broker that leads nothing has no partition's only replica.
func (p *planner) replaceVolumes() *Action {
	node := p.volumeToReplace()
	switch b := p.Broker(node); {
	case node < 0:
		return nil
	case p.Set.Replicas < 3:
		return wait(Blocked, "pod "+p.podName(node)+" to be deleted by a user, which loses all data: "+
			"its claim is deleted, and has the only copy. Make a backup first")
	case b == nil || !b.Draining || b.Leaders > 0 || len(p.Cluster.Reassignments) > 0:
		return wait(Repairing, "partitions to move off pod "+p.podName(node)+", whose claim is deleted")
	}
	return p.restart(node, Repairing)
}

// volumeToReplace returns the first node that holds a deleted claim, or -1.
func (p *planner) volumeToReplace() int {
	node := -1
	for _, c := range p.Claims {
		if c.Deleting && c.Node < p.nodes && (node < 0 || c.Node < node) && p.Pod(c.Node) != nil {
			node = c.Node
		}
	}
	return node
}

// losesVolume reports whether a pod's volume is deleted when the pod stops.
func (p *planner) losesVolume(node int) bool {
	c := p.Claim(node)
	return c != nil && c.Deleting
}
