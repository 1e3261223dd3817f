package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// drainDeadline bounds the wait for the last responses to idempotent producers.
const drainDeadline = 30 * time.Second

// judge stops the load of a round, and checks its history and the files of every node.
func (r *run) judge(ctx context.Context, load *Workload, shippers []*shipper) error {
	w := r.world
	draining, cancel := context.WithTimeout(ctx, drainDeadline)
	defer cancel()
	if err := load.Drain(draining); err != nil {
		return r.broken(ctx, "I47", err)
	}
	transacted, err := load.txns.settle(ctx)
	if err != nil {
		return r.broken(ctx, "I40", err)
	}
	if err := errors.Join(w.AwaitWhole(ctx), w.AwaitApplied(ctx)); err != nil {
		return r.broken(ctx, "I27", err)
	}
	if err := load.SettledReads(ctx, w.ids()); err != nil { // their number grows with the round, and each has its own deadline
		return r.broken(ctx, "I47", err)
	}
	reading, cancel := context.WithTimeout(ctx, 2*drainDeadline)
	defer cancel()
	if err := load.SettledOffsets(reading); err != nil {
		return r.broken(ctx, "I47", err)
	}
	final, err := ReadAll(reading, w.Fleet.Bootstrap(), slices.Concat(w.Topics, w.Tiered))
	if err != nil {
		return r.broken(ctx, "I1", err)
	}
	if err := r.judgeShipped(reading, shippers); err != nil {
		return r.broken(ctx, ingestPromise, err)
	}
	deadLetters, err := load.queue.settle(ctx, final)
	if err != nil {
		return r.broken(ctx, queuePromise, err)
	}
	load.Stop()
	if r.Tiered {
		verifying, cancel := context.WithTimeout(ctx, 2*drainDeadline)
		defer cancel()
		if err := r.judgeStore(verifying); err != nil {
			return r.broken(ctx, "I56", err)
		}
	}
	h := w.Ledger.History()
	h.Final = final
	r.report.count(h)
	r.report.Violations = append(r.report.Violations, h.Check()...)
	r.report.countTransactions(load.txns.book)
	r.report.Violations = append(r.report.Violations, load.txns.book.check(load.txns.source.Name, load.txns.copy.Name, transacted)...)
	r.report.countQueue(load.queue.deliveries, len(deadLetters))
	for _, p := range load.queue.topic.partitions() {
		r.report.Violations = append(r.report.Violations, checkQueue(p, final[p], deadLetters, load.queue.deliveries)...)
	}
	return r.judgeFiles(ctx, h)
}

// judgeFiles stops the nodes and compares their files.
func (r *run) judgeFiles(ctx context.Context, h *History) error {
	w := r.world
	stopping, cancel := context.WithTimeout(ctx, stopDeadline)
	defer cancel()
	if err := w.Fleet.Stop(stopping); err != nil {
		return r.broken(ctx, "I27", err)
	}
	for _, t := range w.allTopics() {
		for _, p := range t.partitions() {
			replicas, err := readReplicas(w, p)
			if err != nil {
				return r.broken(ctx, "I6", err)
			}
			if t.isTiered() {
				r.report.Violations = append(r.report.Violations, checkTiered(p, replicas)...)
				continue
			}
			r.report.Violations = append(r.report.Violations, CheckReplicas(p, replicas)...)
			for _, replica := range replicas {
				if n := int64(len(h.Final[p])); replica.End() < n {
					r.report.Violations = append(r.report.Violations, Violation{"I4", p, fmt.Sprintf("node %d was in sync and holds %d records of %d", replica.Node, replica.End(), n), nil})
				}
			}
		}
	}
	return nil
}

func readReplicas(w *World, p Partition) ([]Replica, error) {
	var all []Replica
	for _, n := range w.Fleet.Nodes() {
		r, err := ReadReplica(n.ID, n.DataDir, p)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// broken turns an error into a violation, with the state of every node and the history so far. The logs cannot be
// checked in that case. Only the cancellation of the run stays an error.
func (r *run) broken(ctx context.Context, invariant string, err error) error {
	if ctx.Err() != nil {
		return err
	}
	v := Violation{Invariant: invariant, Text: err.Error(), Rows: []string{r.world.state(ctx)}}
	for _, n := range r.world.Fleet.Nodes() {
		v.Rows = append(v.Rows, n.LogTail(25))
	}
	r.report.Violations = append(r.report.Violations, v)
	h := r.world.Ledger.History()
	r.report.count(h)
	r.report.Violations = append(r.report.Violations, h.CheckSeen()...)
	return nil
}
