package raftmeta

import (
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Reassign moves a partition to other replicas (KIP-455, replication.md 13.1). Both the current and the target replicas
// hold the partition until the new ones are in sync, so that no replica is dropped before it is replaced. If no replica
// is added, the reassignment may complete in the same entry.
//
//	{1 2 3} to {3 4}: replicas={3 4 1 2} adding={4} removing={1 2}, then, with 4 in sync, replicas={3 4}
//
// A new reassignment replaces one in progress, and an empty target cancels it. New replicas that are no longer wanted
// are dropped at once. The command fails with ErrTooFewInSync if that would leave fewer than min in sync, and with
// ErrNoReassignment if there is nothing to cancel.
type Reassign struct {
	TopicID   uuid.ID
	Partition int32
	Replicas  []int32 // in order of preference
}

func (*Reassign) kind() kind { return kindReassign }

func (x *Reassign) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.int32s(&x.Replicas)
}

func (x *Reassign) apply(e *edit) (Result, error) {
	t, p, err := e.partition(x.TopicID, x.Partition)
	if err != nil {
		return Result{}, err
	}
	if !e.registered(x.Replicas) {
		return partitionResult(p), ErrInvalidAssignment
	}
	cancel := len(x.Replicas) == 0
	if cancel && !p.Reassigning() {
		return partitionResult(p), ErrNoReassignment
	}
	next := *p
	original := minus(p.Replicas, p.Adding)
	replicas := slices.Concat(x.Replicas, minus(original, x.Replicas))
	unwanted := minus(p.Adding, x.Replicas)
	after := Partition{Replicas: replicas, Adding: minus(x.Replicas, original)}
	if err := checkDrop(p, unwanted, e.minInSyncOf(t, &after)); err != nil {
		return partitionResult(p), err
	}
	e.drop(t, &next, unwanted)
	next.Adding, next.Removing = nil, nil
	if !cancel {
		next.Replicas = replicas
		next.Adding = after.Adding
		next.Removing = minus(original, x.Replicas)
		next.setISR(next.ISR, nil, e.minInSyncOf(t, &next))
	}
	return e.changePartition(t, x.Partition, next), nil
}

// registered reports whether a list names registered brokers only, and none of them twice.
func (e *edit) registered(replicas []int32) bool {
	for i, id := range replicas {
		if _, ok := e.broker(id); !ok || slices.Contains(replicas[:i], id) {
			return false
		}
	}
	return true
}

// Reassigning reports whether the partition is on its way to other replicas.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// completeReassignment drops the old replicas, once all new ones and enough of the remaining ones are in sync (I28).
func (e *edit) completeReassignment(t *Topic, p *Partition) {
	target := minus(p.Replicas, p.Removing)
	switch {
	case !p.Reassigning():
		return
	case len(minus(p.Adding, p.ISR)) > 0 && !mutant.On(mutant.ReassignDropsEarly):
		return
	case len(common(target, p.ISR)) < e.minInSync(t, len(target)):
		return
	case e.base.featureLevel >= AvailabilityLevel && len(common(target, p.ISR)) < min(len(minus(p.ISR, p.Adding)), len(target)):
		return // it would drop a replica that is in sync, and keep one that is not (I58)
	}
	e.drop(t, p, p.Removing)
	p.Adding, p.Removing = nil, nil
	if p.Leader == NoLeader {
		e.elect(t, p)
	}
}

// checkDrop rejects dropping replicas that hold records, if too few of the remaining ones are in sync.
func checkDrop(p *Partition, gone []int32, minISR int) error {
	needed := slices.Concat(p.ISR, p.ELR, p.LastKnownELR)
	if len(common(gone, needed)) > 0 && len(minus(p.ISR, gone)) < minISR {
		return ErrTooFewInSync
	}
	return nil
}

func (e *edit) drop(t *Topic, p *Partition, gone []int32) {
	p.Replicas = minus(p.Replicas, gone)
	p.ELR, p.LastKnownELR = minus(p.ELR, gone), minus(p.LastKnownELR, gone)
	p.setISR(minus(p.ISR, gone), nil, e.minInSyncOf(t, p))
	if slices.Contains(gone, p.Leader) {
		p.Leader = NoLeader
	}
}

// minus returns the elements of a that are not in b, or nil.
func minus(a, b []int32) []int32 {
	return filter(a, func(id int32) bool { return !slices.Contains(b, id) })
}

// common returns the elements of a that are also in b, or nil.
func common(a, b []int32) []int32 {
	return filter(a, func(id int32) bool { return slices.Contains(b, id) })
}

func filter(ids []int32, keep func(id int32) bool) (kept []int32) {
	for _, id := range ids {
		if keep(id) {
			kept = append(kept, id)
		}
	}
	return kept
}
