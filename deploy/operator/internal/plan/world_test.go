package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	maxNodes = 6
	tick     = 2 * time.Minute
)

// A revision of the pod template works, or fails in one of two ways.
type revision struct {
	number         int
	crashes, hangs bool
}

type simPod struct {
	exists, running, ready, terminating bool
	revision                            revision
	age, unready                        int // in ticks
}

type simClaim struct {
	exists, deleting    bool
	requested, capacity int64
	resizePending       int // ticks; 0 if not
	mark                Mark
	broker              *simBroker // whose data the volume has
}

type simBroker struct {
	id                               int32
	node                             int
	epoch                            int64
	registered, up, synced, draining bool
	unfenced                         bool // it is down, and the controller has yet to notice
}

type simPartition struct {
	replicas []*simBroker
	from, to *simBroker // of a reassignment
}

// world is Kubernetes and a cluster. It has no disruption budget and no shutdown permits, so the plan must be safe
// without their help. Raft is a majority of the brokers that hold or held replicas.
type world struct {
	rng  *rand.Rand
	want Wanted

	wanted, template revision // of the spec, and as the StatefulSet's controller knows it
	set              *Set
	pods             [maxNodes]simPod
	claims           [maxNodes]simClaim
	brokers          []*simBroker
	partitions       [3]simPartition
	formed, quorum   bool
	epoch            int64
	level            int16

	onlineResize, fixedSize bool

	observed Observed // reused, to keep 100,000 seeds quick
	view     Cluster
}

func (w *world) chance(oneIn int) bool { return w.rng.IntN(oneIn) == 0 }

func (w *world) replicasOf(b *simBroker) (n int) {
	for i := range w.partitions {
		if p := &w.partitions[i]; p.to == b || slices.Contains(p.replicas, b) {
			n++
		}
	}
	return n
}

// leader returns the first replica that is in sync, preferring one that is not draining.
func (p *simPartition) leader() (leader *simBroker) {
	for _, b := range p.replicas {
		if b.up && (leader == nil || leader.draining && !b.draining && b.synced) {
			leader = b
		}
	}
	return leader
}

func (w *world) stop(node int) {
	w.pods[node].running, w.pods[node].ready = false, false
	if b := w.claims[node].broker; b != nil {
		b.up, b.synced, b.unfenced = false, false, b.up
	}
}

func (w *world) terminate(node int) {
	if w.pods[node].exists {
		w.pods[node].terminating = true
		w.stop(node)
	}
}

// advance lets each part of the world take a step, or, while it is slow, only some.
func (w *world) advance(slow bool) {
	moves := func() bool { return !slow || w.chance(2) }
	if w.set != nil && moves() {
		w.template, w.set.Stale = w.wanted, false
		if w.set.Deleting {
			w.set = nil
		}
	}
	for node := range maxNodes {
		if moves() {
			w.advanceVolume(node)
			w.advancePod(node)
		}
	}
	w.advanceQuorum()
	for node := range maxNodes {
		if moves() {
			w.advanceBroker(node)
		}
	}
	if w.quorum && moves() {
		w.advancePartitions()
	}
}

func (w *world) advanceVolume(node int) {
	c, pod := &w.claims[node], &w.pods[node]
	switch {
	case c.deleting && !pod.exists:
		*c = simClaim{}
	case c.capacity >= c.requested:
	case c.resizePending > 0 && (w.onlineResize || !pod.running):
		c.capacity, c.resizePending = c.requested, 0
	default:
		c.resizePending++
	}
}

func (w *world) advancePod(node int) {
	pod, c := &w.pods[node], &w.claims[node]
	managed := w.set != nil && !w.set.Deleting
	pod.age++
	if pod.ready {
		pod.unready = 0
	} else {
		pod.unready++
	}
	switch {
	case pod.terminating:
		*pod = simPod{}
	case pod.exists && managed && node >= w.set.Replicas:
		w.terminate(node)
	case !pod.exists && managed && node < w.set.Replicas && !c.deleting:
		*pod = simPod{exists: true, revision: w.template}
		if !c.exists {
			*c = simClaim{exists: true, requested: w.set.VolumeBytes, capacity: w.set.VolumeBytes}
		}
	case pod.exists && !pod.running:
		pod.running = !pod.revision.crashes
		if pod.running {
			c.capacity, c.resizePending = c.requested, 0 // mounting expands the file system
		}
	}
}

func (w *world) starts(node int) bool { return w.pods[node].running && !w.pods[node].revision.hangs }

func (w *world) advanceQuorum() {
	if len(w.brokers) == 0 {
		w.bootstrap()
	}
	voters, up := 0, 0
	for _, b := range w.brokers {
		if b.registered && (b.up || w.replicasOf(b) > 0) {
			voters++
			if w.claims[b.node].broker == b && w.starts(b.node) {
				up++
			}
		}
	}
	w.quorum = 2*up > voters
}

func (w *world) bootstrap() {
	if !w.starts(0) || !w.starts(1) || !w.starts(2) {
		return
	}
	for node := range 3 {
		w.register(node)
	}
	for i := range w.partitions {
		w.partitions[i].replicas = []*simBroker{w.brokers[i%3], w.brokers[(i+1)%3], w.brokers[(i+2)%3]}
	}
}

func (w *world) register(node int) {
	c := &w.claims[node]
	if c.broker == nil {
		// Small ids, so that mistaking an ordinal for one finds a broker.
		c.broker = &simBroker{id: int32(len(w.brokers) ^ 1 + 1), node: node}
		w.brokers = append(w.brokers, c.broker)
	}
	w.epoch++
	c.broker.epoch, c.broker.registered, c.broker.up = w.epoch, true, true
}

func (w *world) advanceBroker(node int) {
	switch b := w.claims[node].broker; {
	case !w.starts(node) || !w.quorum:
	case b == nil || !b.up:
		w.register(node)
	default:
		b.synced, w.pods[node].ready = true, true
	}
}

func (w *world) advancePartitions() {
	for _, b := range w.brokers {
		b.unfenced = false
	}
	for i := range w.partitions {
		p := &w.partitions[i]
		if p.to != nil {
			if p.to.up && p.leader() != nil {
				p.replicas[slices.Index(p.replicas, p.from)], p.to = p.to, nil
			}
			continue
		}
		at := slices.IndexFunc(p.replicas, func(b *simBroker) bool { return b.draining })
		for _, b := range w.brokers {
			if at >= 0 && b.up && !b.draining && !slices.Contains(p.replicas, b) {
				p.from, p.to = p.replicas[at], b
			}
		}
	}
}

// observe is what the controller package does.
func (w *world) observe(reachable bool) *Observed {
	o := &w.observed
	*o = Observed{Name: "c", Formed: w.formed, Set: w.set, Pods: o.Pods[:0], Claims: o.Claims[:0], NoQuorum: !w.quorum}
	allReady := true
	for node := range maxNodes {
		pod, c := &w.pods[node], &w.claims[node]
		if pod.exists {
			allReady = allReady && pod.ready
			o.Pods = append(o.Pods, Pod{
				Node: node, Scheduled: true, Running: pod.running,
				Ready: pod.ready, Stuck: !pod.ready && pod.unready > 4,
				Terminating: pod.terminating, Outdated: pod.revision != w.wanted,
			})
		}
		if c.exists {
			claim := Claim{
				Node: node, Bound: true, Deleting: c.deleting,
				Requested: c.requested, Capacity: c.capacity, Mark: c.mark,
			}
			if pod.exists && pod.age >= c.resizePending {
				claim.ResizePending = time.Duration(c.resizePending) * tick
			}
			if w.fixedSize {
				claim.Refused = "the class does not allow it"
			}
			o.Claims = append(o.Claims, claim)
		}
	}
	if w.quorum && reachable {
		o.Cluster = w.observeCluster()
		w.formed = w.formed || allReady && len(o.Pods) >= 3
	}
	return o
}

func (w *world) observeCluster() *Cluster {
	v := &w.view
	*v = Cluster{
		ID: "id", QuorumSafe: true, Brokers: v.Brokers[:0],
		Reassignments: v.Reassignments[:0], Partitions: v.Partitions[:0],
		Level: w.level, SupportedLevel: w.level,
	}
	for _, b := range w.brokers {
		if !b.registered {
			continue
		}
		state := Broker{
			ID: b.id, Node: b.node, Epoch: b.epoch, Active: b.up, Fenced: !b.up && !b.unfenced,
			Draining: b.draining, Replicas: w.replicasOf(b),
		}
		for i := range w.partitions {
			p := &w.partitions[i]
			state.Lagging = state.Lagging || !b.synced && slices.Contains(p.replicas, b)
			if p.leader() == b {
				state.Leaders++
			}
		}
		v.Brokers = append(v.Brokers, state)
		if b.up {
			v.Controller, v.SupportedLevel = b.id, max(w.level, int16(w.pods[b.node].revision.number))
		}
	}
	joining := slices.ContainsFunc(w.observed.Claims, func(c Claim) bool { return c.Mark.Stage == Joining })
	for i := range w.partitions {
		p := &w.partitions[i]
		if p.to != nil {
			v.Reassignments = append(v.Reassignments, Reassignment{Number: int32(i), Adding: []int32{p.to.id}})
		}
		if joining {
			v.Partitions = append(v.Partitions, Partition{
				Number: int32(i), Replicas: []int32{p.replicas[0].id, p.replicas[1].id, p.replicas[2].id},
			})
		}
	}
	return v
}

func (w *world) broker(id int32) *simBroker {
	return w.brokers[slices.IndexFunc(w.brokers, func(b *simBroker) bool { return b.id == id })]
}

// mayStop is the first rule of the package.
func (w *world) mayStop(node int) error {
	if b := w.claims[node].broker; b == nil || !b.up || !w.quorum {
		return nil
	}
	if w.observed.Cluster == nil && !slices.ContainsFunc(w.pods[:], func(pod simPod) bool { return pod.ready }) {
		return nil // see planner.useless
	}
	for _, other := range w.brokers {
		if other != w.claims[node].broker && !other.synced &&
			slices.ContainsFunc(w.partitions[:], func(p simPartition) bool {
				return slices.Contains(p.replicas, other)
			}) {
			return fmt.Errorf("node %d is stopped while broker %d of node %d is not in sync",
				node, other.id, other.node)
		}
	}
	for other, pod := range w.pods {
		if other != node && other < min(w.want.Nodes, w.set.Replicas) && !pod.ready {
			return fmt.Errorf("node %d is stopped while pod %d is not ready", node, other)
		}
	}
	return nil
}

// perform checks an action against the true state, and takes it.
func (w *world) perform(a Action) error {
	pod, claim := &w.pods[a.Node], &w.claims[a.Node]
	switch a.Kind {
	case CreateSet:
		w.set = &Set{VolumeBytes: w.want.VolumeBytes, Stale: true}
		return w.scale(a.Replicas)
	case Scale:
		return w.scale(a.Replicas)
	case OrphanSet:
		w.set.Deleting = true
	case Evict, Replace:
		if pod.revision == w.wanted && !claim.deleting && (w.onlineResize || claim.resizePending == 0) &&
			time.Duration(claim.resizePending)*tick < resizeTimeout {
			return fmt.Errorf("pod %d is restarted without a need", a.Node)
		}
		err := w.mayStop(a.Node)
		w.terminate(a.Node)
		return err
	case GrowClaim:
		claim.requested = w.want.VolumeBytes
	case MarkClaim:
		claim.mark = a.Mark
	case DeleteClaim:
		claim.deleting = true
		if !w.want.DeleteVolumes || claim.broker != nil && claim.broker.registered {
			return fmt.Errorf("the volume of node %d is deleted: %+v", a.Node, claim.broker)
		}
	case Drain:
		b := w.broker(a.Broker)
		if c := w.claims[b.node]; b.node < w.want.Nodes && c.broker == b && !c.deleting {
			return fmt.Errorf("broker %d of node %d is drained, and should stay", b.id, b.node)
		}
		b.draining = true
	case Undrain:
		w.broker(a.Broker).draining = false
	case Remove:
		b := w.broker(a.Broker)
		if b.up || b.unfenced || w.replicasOf(b) > 0 {
			return fmt.Errorf("broker %d is removed while it is in use", b.id)
		}
		b.registered, b.draining = false, false
	case Reassign:
		for _, move := range a.Moves {
			p := &w.partitions[move.Number]
			p.to = nil
			for i, id := range move.Replicas {
				if id != p.replicas[i].id {
					p.from, p.to = p.replicas[i], w.broker(id)
				}
			}
		}
	case RaiseLevel:
		for node := range w.set.Replicas {
			if w.pods[node].revision != w.wanted || !w.pods[node].ready || !w.want.Upgrade {
				return fmt.Errorf("the feature level is raised while pod %d is %+v", node, w.pods[node])
			}
		}
		w.level = int16(w.wanted.number)
	}
	return nil
}

func (w *world) scale(replicas int) error {
	for node := replicas; node < w.set.Replicas; node++ {
		if b := w.claims[node].broker; b != nil && w.replicasOf(b) > 0 {
			return fmt.Errorf("pod %d is removed while broker %d has replicas", node, b.id)
		}
		if err := w.mayStop(node); err != nil {
			return err
		}
	}
	w.set.Replicas = replicas
	return nil
}
