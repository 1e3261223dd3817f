package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// World is the cluster that faults are applied to.
type World struct {
	Fleet  *fleet.Fleet
	Topics []Topic
	// Transacted holds two more topics: the one that transactions write to, and the one that they copy to.
	Transacted  []Topic
	Tiered      []Topic // these get the same load as Topics, but no fault targets their files
	Shipped     []Topic // these get lines through _bulk
	storeDir    string
	logsCopied  bool    // a node has started on a copy of its logs, so the cluster may take itself for a copy
	faultTopics []Topic // that the present fault has created
	Ledger      *Ledger
	// SmallDisk locates the node with the small file system. Node is 0 if there is none.
	SmallDisk struct {
		Node int32
		Dir  string
	}
}

func (w *World) allTopics() []Topic {
	return slices.Concat(w.Topics, w.Transacted, w.Tiered, w.Shipped)
}

// Fault is a failure that is applied, lasts for a while, and is healed.
type Fault struct {
	Name   string
	Target string // a description of the affected nodes

	apply func(ctx context.Context) error
	// bites returns nil once the fault has had an effect. It is polled while the fault lasts.
	bites func(ctx context.Context) error
	// latency is how long the cluster is configured to tolerate the fault without any effect. It is usually 0.
	latency time.Duration
	// requires returns an error if a promise is broken while the fault lasts. May be nil.
	requires func(ctx context.Context) error
	heal     func(ctx context.Context) error
	// proves is like bites, but is called after the cluster has recovered, because some effects show only then. May be
	// nil.
	proves func(ctx context.Context) error
}

// FaultKind creates a random fault of one kind, based on the current leaders and controller.
type FaultKind struct {
	Name string
	draw func(ctx context.Context, w *World, rng *rand.Rand) (*Fault, error)
}

// Kinds returns all kinds of faults.
func Kinds() []FaultKind {
	return slices.Concat(processFaults(), networkFaults(), diskFaults(), lossFaults(), clusterFaults(), compactionFaults(), successionFaults())
}

// target is the node to fail, with a check that the cluster has noticed.
type target struct {
	node *fleet.Node
	role string
	// noticed returns nil once other nodes have taken over the node's role.
	noticed func(ctx context.Context) error
}

func (t target) String() string { return fmt.Sprintf("node %d, %s", t.node.ID, t.role) }

var errNotNoticed = errors.New("the cluster has not noticed")

// aim chooses a role and finds the node that has it.
type aim func(ctx context.Context, w *World, rng *rand.Rand) (target, error)

// partitionAt chooses a random partition and returns its state.
func (w *World) partitionAt(ctx context.Context, rng *rand.Rand) (Partition, fleet.Partition, error) {
	topic := w.Topics[rng.IntN(len(w.Topics))]
	p := Partition{topic.Name, rng.Int32N(topic.Partitions)}
	known, err := w.lookup(ctx, p)
	return p, known, err
}

func (w *World) lookup(ctx context.Context, p Partition) (fleet.Partition, error) {
	known, err := w.Fleet.Topic(ctx, p.Topic)
	if err != nil {
		return fleet.Partition{}, err
	}
	for _, k := range known {
		if k.Partition == p.Index {
			return k, nil
		}
	}
	return fleet.Partition{}, fmt.Errorf("no node knows %v", p)
}

// leaderOf targets the leader of a partition. The cluster has noticed when another node leads it in a later epoch.
func leaderOf(ctx context.Context, w *World, rng *rand.Rand) (target, error) {
	p, known, err := w.partitionAt(ctx, rng)
	if err != nil {
		return target{}, err
	}
	if known.Leader <= 0 {
		return target{}, fmt.Errorf("%v has no leader", p)
	}
	return target{w.Fleet.Node(known.Leader), fmt.Sprintf("leader of %v", p), func(ctx context.Context) error {
		now, err := w.lookup(ctx, p)
		if err != nil {
			return err
		}
		if now.LeaderEpoch <= known.LeaderEpoch {
			return fmt.Errorf("%w: %v is still in leader epoch %d", errNotNoticed, p, now.LeaderEpoch)
		}
		return nil
	}}, nil
}

// followerOf targets a follower of a partition. The cluster has noticed when it has left the ISR.
func followerOf(ctx context.Context, w *World, rng *rand.Rand) (target, error) {
	p, known, err := w.partitionAt(ctx, rng)
	if err != nil {
		return target{}, err
	}
	followers := slices.DeleteFunc(slices.Clone(known.Replicas), func(id int32) bool { return id == known.Leader })
	if len(followers) == 0 {
		return target{}, fmt.Errorf("%v has no follower", p)
	}
	id := followers[rng.IntN(len(followers))]
	return target{w.Fleet.Node(id), fmt.Sprintf("follower of %v", p), func(ctx context.Context) error {
		now, err := w.lookup(ctx, p)
		if err != nil {
			return err
		}
		if slices.Contains(now.ISR, id) {
			return fmt.Errorf("%w: node %d is in the ISR of %v", errNotNoticed, id, p)
		}
		return nil
	}}, nil
}

// controller targets the leader of the metadata log. The cluster has noticed when another node leads in a later term.
func controller(ctx context.Context, w *World, _ *rand.Rand) (target, error) {
	id, term, err := w.Fleet.Controller(ctx)
	if err != nil {
		return target{}, err
	}
	return target{w.Fleet.Node(id), "controller", func(ctx context.Context) error {
		now, later, err := w.Fleet.Controller(ctx)
		if err != nil {
			return err
		}
		if now == id || later <= term {
			return fmt.Errorf("%w: node %d is the controller of term %d", errNotNoticed, now, later)
		}
		return nil
	}}, nil
}

// anyNode targets a random node.
func anyNode(_ context.Context, w *World, rng *rand.Rand) (target, error) {
	return target{w.Fleet.Nodes()[rng.IntN(len(w.Fleet.Nodes()))], "any", func(context.Context) error { return nil }}, nil
}

// startDeadline bounds the start of a node; recovery of a log takes most of it.
const startDeadline = 60 * time.Second

// start starts a node that a fault has ended.
func start(ctx context.Context, n *fleet.Node) error {
	ctx, cancel := context.WithTimeout(ctx, startDeadline)
	defer cancel()
	return n.Start(ctx)
}
