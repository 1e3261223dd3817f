// Package plan decides what the operator does next. It has no I/O, no clock and no memory: each decision follows from
// what was observed, so the operator can stop between any two actions. Three rules always hold:
//
//   - A broker that serves is stopped only while every other broker is up and in sync.
//   - A pod is removed only when its broker has no replicas.
//   - A volume is deleted only if the spec asks for that, and the broker recorded on it has left the cluster.
//
// A node is a pod's ordinal, which is not its broker's id. A node whose volume was replaced has two registered brokers
// until the old one is removed.
package plan

import (
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/deploy/operator/internal/placement"
)

// Wanted is the part of a cluster's spec that decisions depend on.
type Wanted struct {
	Nodes         int
	Restore       bool
	VolumeBytes   int64
	DeleteVolumes bool
	Rebalance     bool
	Upgrade       bool
}

// Founders is the number of nodes that bootstrap the cluster; the others join afterward. Only founders get the replicas
// of a restore, so it uses as many as it can.
func (w Wanted) Founders() int {
	switch {
	case w.Restore && w.Nodes >= 5:
		return 5
	case w.Nodes >= 3:
		return 3
	}
	return 1
}

// Observed is the state of Kubernetes and of the cluster.
type Observed struct {
	Name   string
	Formed bool // all founders have been ready
	Set    *Set // nil if the StatefulSet does not exist
	Pods   []Pod
	Claims []Claim

	// Cluster is the controller's view. Without one, Unreachable says why, and NoQuorum whether a node has reported
	// that there is no controller.
	Cluster     *Cluster
	Unreachable string
	NoQuorum    bool
}

// Set is the StatefulSet.
type Set struct {
	Replicas    int
	VolumeBytes int64 // of new claims
	Deleting    bool
	Stale       bool // its controller has not seen the latest spec, and could create a pod from an older one
}

// Pod is the pod of a node.
type Pod struct {
	Node        int
	Scheduled   bool
	Running     bool // its container
	Ready       bool // its replicas have been in sync once; they may lag now
	Stuck       bool // not ready for minutes
	Terminating bool
	Outdated    bool   // created from another template than the wanted one
	Problem     string // why it is not ready, if Kubernetes knows
}

// Claim is the PersistentVolumeClaim of a node.
type Claim struct {
	Node                int
	Bound, Deleting     bool
	Requested, Capacity int64
	Refused             string        // why Kubernetes has just rejected its expansion
	ResizeError         string        // why the storage driver could not expand it
	Inherited           bool          // it is older than the resource, so it may have another storage class
	ResizePending       time.Duration // how long the running pod has had FileSystemResizePending
	Mark                Mark
}

// Mark records on a claim which broker its volume holds.
type Mark struct {
	Cluster string
	Broker  int32
	Stage   Stage
}

// Stage is a broker's place in the life of the cluster. It is empty on a claim without a mark.
type Stage string

const (
	Joining Stage = "joining" // it has yet to get its share of the replicas
	Member  Stage = "member"
	Removed Stage = "removed"
)

// Cluster is the metadata as the controller has it.
type Cluster struct {
	ID            string
	Controller    int32
	Brokers       []Broker
	QuorumSafe    bool // it can lose as many voters as a cluster of its size should
	Offline       int  // partitions without a leader
	Incomplete    int  // partitions that have lost records
	Reassignments []Reassignment
	Partitions    []Partition // needed only while a claim is Joining

	Level, SupportedLevel int16
}

// Broker is a registered broker.
type Broker struct {
	ID             int32
	Node           int   // by its peer address; -1 if that is not a pod of this cluster
	Epoch          int64 // larger for a later registration, also between brokers
	Rack           string
	Active, Fenced bool // neither while it shuts down
	Draining       bool
	Lagging        bool // a replica is not in sync
	Leaders        int
	Replicas       int
	Needed         string // why it must not stop
}

// Partition is a partition and its replicas, the preferred leader first.
type Partition = placement.Partition

// Reassignment is one in progress.
type Reassignment struct {
	Topic  string
	Number int32
	Adding []int32
}

// Kind is the type of an action. The comments name the fields that each type uses.
type Kind int

const (
	Done        Kind = iota // the cluster is as wanted, and healthy
	Wait                    // nothing can be done yet
	CreateSet               // Replicas
	OrphanSet               // delete the StatefulSet and keep its pods
	Scale                   // Replicas
	Evict                   // Node
	Replace                 // Node: delete a pod that does not serve, whatever the disruption budget says
	GrowClaim               // Node
	MarkClaim               // Node, Mark
	DeleteClaim             // Node
	Drain                   // Broker
	Undrain                 // Broker
	Remove                  // Broker
	Reassign                // Moves; one without replicas cancels a reassignment
	RaiseLevel              // to the supported feature level
)

// Phase is the work that an action belongs to.
type Phase string

const (
	Creating    Phase = "Creating"
	Ready       Phase = "Ready"
	Scaling     Phase = "Scaling"
	Rebalancing Phase = "Rebalancing"
	Rolling     Phase = "Rolling"
	Resizing    Phase = "Resizing"
	Upgrading   Phase = "Upgrading"
	Repairing   Phase = "Repairing"
	Degraded    Phase = "Degraded"
	Blocked     Phase = "Blocked" // a user must act
	Paused      Phase = "Paused"
)

// Action is the next step.
type Action struct {
	Kind     Kind
	Node     int
	Broker   int32
	Replicas int
	Mark     Mark
	Moves    []Partition

	Phase Phase
	// WaitingFor completes the sentence "The operator is waiting for".
	WaitingFor string
}

func (a Action) until(phase Phase, format string, args ...any) *Action {
	a.Phase, a.WaitingFor = phase, fmt.Sprintf(format, args...)
	return &a
}

func wait(phase Phase, what string) *Action {
	return &Action{Kind: Wait, Phase: phase, WaitingFor: what}
}

// Pod returns the pod of a node, or nil.
func (o *Observed) Pod(node int) *Pod {
	for i := range o.Pods {
		if o.Pods[i].Node == node {
			return &o.Pods[i]
		}
	}
	return nil
}

// Claim returns the claim of a node, or nil.
func (o *Observed) Claim(node int) *Claim {
	for i := range o.Claims {
		if o.Claims[i].Node == node {
			return &o.Claims[i]
		}
	}
	return nil
}

// Broker returns the broker that last registered from a node, or nil.
func (o *Observed) Broker(node int) (latest *Broker) {
	if o.Cluster == nil {
		return nil
	}
	for i := range o.Cluster.Brokers {
		b := &o.Cluster.Brokers[i]
		if seeded(ordinalIsBrokerID) && b.ID == int32(node+1) {
			return b
		}
		if b.Node == node && (latest == nil || b.Epoch > latest.Epoch) {
			latest = b
		}
	}
	return latest
}

// StartsOver reports whether the pods of a cluster that never formed are stopping, to start again with fewer founders.
func (o *Observed) StartsOver() bool {
	return !o.Formed && o.Set != nil && o.Set.Replicas == 0 && len(o.Pods) > 0
}

// Size is the number of nodes that the cluster has, determined without the StatefulSet.
func (o *Observed) Size() (nodes int) {
	for _, p := range o.Pods {
		if !p.Terminating {
			nodes = max(nodes, p.Node+1)
		}
	}
	for _, c := range o.Claims {
		if c.Mark.Stage == Joining || c.Mark.Stage == Member {
			nodes = max(nodes, c.Node+1)
		}
	}
	return nodes
}

func (c *Cluster) broker(id int32) *Broker {
	for i := range c.Brokers {
		if c.Brokers[i].ID == id {
			return &c.Brokers[i]
		}
	}
	return nil
}
