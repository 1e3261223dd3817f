package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// wholeDeadline is how long a cluster may take to recover after a fault has healed. A wiped node takes longest, because
// all its replicas are copied.
const wholeDeadline = 60 * time.Second

// AwaitWhole waits until the cluster has recovered: every node runs and votes, and every partition has a leader and a
// full ISR. It fails at once if a node has exited by itself.
func (w *World) AwaitWhole(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wholeDeadline)
	defer cancel()
	var dead error
	err := fleet.Eventually(ctx, func() error {
		for _, n := range w.Fleet.Nodes() {
			if !n.Running() {
				dead = fmt.Errorf("node %d has ended by itself: %w\n%s", n.ID, n.Process().Err(), n.LogTail(30))
				return nil
			}
		}
		return w.whole(ctx)
	})
	return errors.Join(dead, err)
}

func (w *World) whole(ctx context.Context) error {
	if len(w.Fleet.Nodes()) > 1 {
		voters, err := w.Fleet.Voters(ctx)
		if err != nil {
			return err
		}
		if len(voters) != len(w.Fleet.Nodes()) {
			return fmt.Errorf("only nodes %v vote", voters)
		}
	}
	for _, t := range append(w.allTopics(), w.faultTopics...) {
		known, err := w.Fleet.Topic(ctx, t.Name)
		if err != nil {
			return err
		}
		if len(known) != int(t.Partitions) {
			return fmt.Errorf("topic %s has %d partitions", t.Name, len(known))
		}
		for _, p := range known {
			if p.Leader <= 0 || len(p.ISR) != len(p.Replicas) || len(p.Replicas) != w.replicas() {
				return fmt.Errorf("%s-%d: leader %d, replicas %v, in sync %v", t.Name, p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
	}
	return w.allInSync(ctx)
}

// allInSync covers the topics of the admin operations. One that was created while a node was down can have a single
// replica in sync, whose disk the next fault must not wipe.
func (w *World) allInSync(ctx context.Context) error {
	var state struct {
		Counts struct {
			UnderReplicated int `json:"under_replicated"`
		} `json:"counts"`
	}
	if err := w.Fleet.Nodes()[0].Get(ctx, "/v1/cluster", &state); err != nil {
		return err
	}
	if n := state.Counts.UnderReplicated; n > 0 {
		return fmt.Errorf("%d partitions are under-replicated", n)
	}
	return nil
}

// ids returns the ids of all nodes.
func (w *World) ids() []int32 {
	var all []int32
	for _, n := range w.Fleet.Nodes() {
		all = append(all, n.ID)
	}
	return all
}

// replicas is the replication factor of the load's topics.
func (w *World) replicas() int { return min(3, len(w.Fleet.Nodes())) }

// progressDeadline is how long a client may take to make progress after the faults have healed (I47).
const progressDeadline = 30 * time.Second

// AwaitProgress waits for an acknowledgment in every partition that comes after the call.
func (w *World) AwaitProgress(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, progressDeadline)
	defer cancel()
	before := map[Partition]int{}
	for _, t := range w.Topics {
		for _, p := range t.partitions() {
			before[p] = w.Ledger.Acked(p)
		}
	}
	return fleet.Eventually(ctx, func() error {
		for p, n := range before {
			if w.Ledger.Acked(p) <= n {
				return fmt.Errorf("nothing is acknowledged in %v", p)
			}
		}
		return nil
	})
}

// AwaitApplied waits until every node has applied the same index, with nothing more to come.
func (w *World) AwaitApplied(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, wholeDeadline)
	defer cancel()
	return fleet.Eventually(ctx, func() error {
		var applied []uint64
		for _, n := range w.Fleet.Nodes() {
			r, err := n.Raft(ctx)
			if err != nil {
				return err
			}
			applied = append(applied, r.AppliedIndex)
		}
		if slices.Max(applied) != slices.Min(applied) {
			return fmt.Errorf("applied indexes are %v", applied)
		}
		return nil
	})
}

// flushMode returns the flush mode of a load topic, so that every run tests both modes.
func flushMode(topic int) string { return []string{"sync", "os"}[topic%2] }

// CreateTopics makes the topics of the load.
func (w *World) CreateTopics(ctx context.Context) error {
	return w.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		for i, t := range w.allTopics() {
			mode := flushMode(i)
			insync, segment, keep := fmt.Sprint(max(1, w.replicas()-1)), "1048576", "-1"
			configs := map[string]*string{
				"flush.mode": &mode, "min.insync.replicas": &insync, "segment.bytes": &segment, "retention.ms": &keep}
			if slices.Contains(w.Shipped, t) {
				configs["max.message.bytes"] = new(shippedBatchBytes)
			}
			for key, value := range tieredConfigs {
				if t.isTiered() {
					configs[key] = &value
				}
			}
			_, err := adm.CreateTopic(ctx, t.Partitions, int16(w.replicas()), configs, t.Name)
			if err != nil {
				return fmt.Errorf("create %s: %w", t.Name, err)
			}
		}
		return nil
	})
}

// DeleteTopics deletes the topics of a round, including those of the admin load.
func (w *World) DeleteTopics(ctx context.Context) error {
	return w.withAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopics(ctx)
		if err != nil || len(topics) == 0 {
			return err
		}
		deleted, err := adm.DeleteTopics(ctx, topics.Names()...)
		return errors.Join(err, deleted.Error())
	})
}

func (w *World) withAdmin(ctx context.Context, do func(context.Context, *kadm.Client) error) error {
	cl, err := kgo.NewClient(clientOptions(w.Fleet.Bootstrap())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, startDeadline)
	defer cancel()
	return do(ctx, kadm.NewClient(cl))
}

// state describes every node and the load's topics, for a failure message.
func (w *World) state(ctx context.Context) string {
	var b strings.Builder
	for _, n := range w.Fleet.Nodes() {
		r, err := n.Raft(ctx)
		fmt.Fprintf(&b, "node %d, running %v: %s in term %d, leader %q, applied %d, servers %v, %v\n", n.ID, n.Running(), r.State, r.Term, r.Leader, r.AppliedIndex, r.Servers, err)
		for _, t := range w.allTopics() {
			known, err := n.Topic(ctx, t.Name)
			for _, p := range known {
				fmt.Fprintf(&b, "  %s-%d: leader %d epoch %d, replicas %v, isr %v, hw %d, end %d\n", t.Name, p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.HighWatermark, p.LogEnd)
			}
			if err != nil {
				fmt.Fprintf(&b, "  %s: %v\n", t.Name, err)
			}
		}
	}
	return b.String()
}
