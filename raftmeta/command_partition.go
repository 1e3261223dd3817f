package raftmeta

import (
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// AlterPartition is a leader's proposal of a new ISR (replication.md 9.3, KIP-497). PartitionEpoch makes it a
// compare-and-set: repeated, it takes effect at most once. It increments the partition epoch even if the ISR is
// unchanged, which lets a leader invalidate delayed copies of a rejected proposal.
type AlterPartition struct {
	TopicID        uuid.ID
	Partition      int32
	Leader         int32 // the sender
	BrokerEpoch    int64 // of the sender
	LeaderEpoch    int32
	PartitionEpoch int32 // that the sender saw
	ISR            []ISRMember
	Recovering     bool // an uncleanly elected leader sends false to report that it has recovered
}

// ISRMember is a proposed ISR member, with the broker epoch in which it caught up.
type ISRMember struct {
	ID          int32
	BrokerEpoch int64
}

func (*AlterPartition) kind() kind { return kindAlterPartition }

func (x *AlterPartition) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.int32(&x.Leader)
	c.int64(&x.BrokerEpoch)
	c.int32(&x.LeaderEpoch)
	c.int32(&x.PartitionEpoch)
	list(c, &x.ISR, 2, func(c *coder, m *ISRMember) {
		c.int32(&m.ID)
		c.int64(&m.BrokerEpoch)
	})
	c.bool(&x.Recovering)
}

func (x *AlterPartition) apply(e *edit) (Result, error) {
	t, p, err := e.partition(x.TopicID, x.Partition)
	if err != nil {
		return Result{}, err
	}
	if err := x.checkSender(e, p); err != nil {
		return partitionResult(p), err
	}
	if err := x.checkISR(e, p); err != nil {
		return partitionResult(p), err
	}
	next := *p
	isr := make([]int32, len(x.ISR))
	for i, m := range x.ISR {
		isr[i] = m.ID
	}
	next.setISR(isr, nil, e.minInSyncOf(t, p))
	next.Recovering = x.Recovering
	if !e.isActive(x.Leader) {
		e.leaveISR(t, &next, x.Leader) // it is shutting down, and another replica can now lead
	}
	if !e.electAndCount(t, p, &next) {
		next.PartitionEpoch++
	}
	return e.replacePartition(t, x.Partition, next), nil
}

// checkSender checks that the sender is the current leader. If the sender has newer epochs, this log is behind, and the
// sender must ask another node (KAFKA-14154).
func (x *AlterPartition) checkSender(e *edit, p *Partition) error {
	switch {
	case x.LeaderEpoch < p.LeaderEpoch:
		return ErrFencedLeaderEpoch
	case x.LeaderEpoch > p.LeaderEpoch || x.PartitionEpoch > p.PartitionEpoch:
		return ErrNewerEpoch
	case x.Leader != p.Leader || x.Leader == NoLeader:
		return ErrNotPartitionLeader
	case x.PartitionEpoch != p.PartitionEpoch && !mutant.On(mutant.AlterIgnoresEpoch):
		return ErrPartitionEpoch
	}
	_, err := e.currentBroker(x.Leader, x.BrokerEpoch)
	return err
}

func (x *AlterPartition) checkISR(e *edit, p *Partition) error {
	seen := make(map[int32]bool, len(x.ISR))
	for _, m := range x.ISR {
		if seen[m.ID] || !slices.Contains(p.Replicas, m.ID) {
			return ErrInvalidISR
		}
		seen[m.ID] = true
	}
	switch {
	case !seen[x.Leader]:
		return ErrInvalidISR
	case x.Recovering && (len(x.ISR) > 1 || !p.Recovering):
		return ErrInvalidISR
	}
	for _, m := range x.ISR {
		b, ok := e.broker(m.ID)
		if mutant.On(mutant.AlterAdmitsFenced) {
			continue
		}
		if !ok || b.Epoch != m.BrokerEpoch || b.State != Active && m.ID != x.Leader {
			return ErrIneligibleReplica // a leader that is shutting down stays in the ISR while it is the only member
		}
	}
	return nil
}

// ElectLeader is an operator's request to elect a leader for one partition (KIP-460). Without Unclean, the preferred
// replica takes over if it is active and in sync. With Unclean, a leaderless partition elects any active replica, and
// loses the records that it lacks (replication.md 11.3).
type ElectLeader struct {
	TopicID   uuid.ID
	Partition int32
	Unclean   bool
}

func (*ElectLeader) kind() kind { return kindElectLeader }

func (x *ElectLeader) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.bool(&x.Unclean)
}

func (x *ElectLeader) apply(e *edit) (Result, error) {
	t, p, err := e.partition(x.TopicID, x.Partition)
	if err != nil {
		return Result{}, err
	}
	next := *p
	switch preferred := p.Replicas[0]; {
	case !x.Unclean && p.Leader == preferred, x.Unclean && p.Leader != NoLeader:
		return partitionResult(p), ErrElectionNotNeeded
	case !x.Unclean && (!slices.Contains(p.ISR, preferred) || !e.isActive(preferred)):
		return partitionResult(p), ErrNoCandidate
	case !x.Unclean:
		next.Leader = preferred
	default:
		leader := e.firstActive(p.Replicas, p.Replicas)
		if leader == NoLeader {
			return partitionResult(p), ErrNoCandidate
		}
		next.electUncleanly(leader)
	}
	return e.changePartition(t, x.Partition, next), nil
}

// RecoverLeader elects a leader for a partition whose ISR and ELR are both empty, because all candidates may have lost
// data (replication.md 11.4). The controller has chosen the replica with the longest log. PartitionEpoch makes it a
// compare-and-set.
type RecoverLeader struct {
	TopicID        uuid.ID
	Partition      int32
	PartitionEpoch int32
	Leader         int32 // an active replica
}

func (*RecoverLeader) kind() kind { return kindRecoverLeader }

func (x *RecoverLeader) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.int32(&x.PartitionEpoch)
	c.int32(&x.Leader)
}

func (x *RecoverLeader) apply(e *edit) (Result, error) {
	t, p, err := e.partition(x.TopicID, x.Partition)
	if err != nil {
		return Result{}, err
	}
	switch {
	case x.PartitionEpoch != p.PartitionEpoch:
		return partitionResult(p), ErrPartitionEpoch
	case p.Leader != NoLeader || len(p.ISR)+len(p.ELR) > 0:
		return partitionResult(p), ErrElectionNotNeeded
	case !slices.Contains(p.Replicas, x.Leader) || !e.isActive(x.Leader):
		return partitionResult(p), ErrNoCandidate
	}
	next := *p
	next.electUncleanly(x.Leader)
	return e.changePartition(t, x.Partition, next), nil
}

// ReportDamage is a broker's report that its replica is corrupt (replication.md 14.5). The replica leaves the ISR and
// the eligible leaders, and an in-sync replica takes over if it was the leader. If no other replica is in sync, it
// stays: a leader that serves everything except the corrupt batches is better than none.
//
// The leader epoch is incremented even if the leader stays. The leader then forgets the replica's progress, so the
// replica can rejoin the ISR only with its rebuilt log.
type ReportDamage struct {
	TopicID     uuid.ID
	Partition   int32
	Broker      int32 // the sender
	BrokerEpoch int64
	LeaderEpoch int32 // the epoch that the sender saw, so that a repeated report has no effect
	// Intact means that the replica only cannot be written, because its disk is full. It stays an eligible leader.
	Intact bool
}

func (*ReportDamage) kind() kind { return kindReportDamage }

func (x *ReportDamage) fields(c *coder) {
	c.id(&x.TopicID)
	c.int32(&x.Partition)
	c.int32(&x.Broker)
	c.int64(&x.BrokerEpoch)
	c.int32(&x.LeaderEpoch)
	if c.version >= 2 {
		x.Intact = true
	}
}

func (x *ReportDamage) apply(e *edit) (Result, error) {
	t, p, err := e.partition(x.TopicID, x.Partition)
	if err != nil {
		return Result{}, err
	}
	if _, err := e.currentBroker(x.Broker, x.BrokerEpoch); err != nil {
		return partitionResult(p), err
	}
	others := minus(p.ISR, []int32{x.Broker})
	switch {
	case x.LeaderEpoch != p.LeaderEpoch:
		return partitionResult(p), ErrFencedLeaderEpoch
	case !slices.Contains(p.Replicas, x.Broker):
		return partitionResult(p), ErrInvalidRequest
	case e.firstActive(p.Replicas, others) == NoLeader:
		return partitionResult(p), ErrNoCandidate
	}
	next := *p
	if p.Leader == x.Broker {
		next.Leader = NoLeader // electAndCount does the rest
	} else {
		next.LeaderEpoch++
	}
	suspects := []int32{x.Broker}
	if x.Intact {
		suspects = nil
	}
	next.setISR(others, suspects, e.minInSyncOf(t, p))
	return e.changePartition(t, x.Partition, next), nil
}

// partition finds one partition of a live topic.
func (e *edit) partition(id uuid.ID, number int32) (*Topic, *Partition, error) {
	t, ok := e.topic(id)
	if !ok {
		return nil, nil, ErrUnknownTopic
	}
	if number < 0 || int(number) >= len(t.Partitions) {
		return nil, nil, ErrUnknownPartition
	}
	return t, &t.Partitions[number], nil
}

// partitionResult copies the partition, so that a long-lived result does not keep all of the topic's partitions in
// memory.
func partitionResult(p *Partition) Result {
	kept := *p
	return Result{Partition: &kept}
}

// changePartition applies electAndCount to a changed partition, and stores it.
func (e *edit) changePartition(t *Topic, number int32, p Partition) Result {
	old := &t.Partitions[number]
	if !e.electAndCount(t, old, &p) {
		return partitionResult(old)
	}
	return e.replacePartition(t, number, p)
}

func (e *edit) replacePartition(t *Topic, number int32, p Partition) Result {
	next := *t
	next.Partitions = slices.Clone(t.Partitions)
	next.Partitions[number] = p
	e.putTopic(&next)
	return partitionResult(&p)
}
