package raftmeta

import (
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Leaders, in-sync replicas (ISR) and eligible leaders (ELR) are computed only here, while a command is applied. So a
// decision cannot become stale before it is committed (replication.md 4.1, 9.5, 11).

// Kafka's names of the configs on which elections depend.
const (
	minInSyncKey = "min.insync.replicas"            // how many replicas an acknowledged record is on
	uncleanKey   = "unclean.leader.election.enable" // whether a replica that may lack records can lead if no other replica can
)

func minInSync(topic, defaults map[string]string, replicas int) int {
	text, ok := topic[minInSyncKey]
	if !ok {
		text = defaults[minInSyncKey]
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		n = 1
	}
	return max(min(n, replicas), 1)
}

func (e *edit) minInSync(t *Topic, replicas int) int {
	return minInSync(t.Config, e.config(ConfigKey{Type: BrokerResource, Name: ""}), replicas)
}

func (e *edit) minInSyncOf(t *Topic, p *Partition) int {
	return e.minInSync(t, p.factorAt(e.base.featureLevel))
}

// factorAt returns the replication factor that bounds min.insync.replicas. Replicas that a reassignment is adding do not
// count, so the bound stays what it was until the reassignment completes. Kafka counts them, and so rejects acks=all for a
// partition that had one replica until the second has copied all of it. Releases before AvailabilityLevel do the same.
func (p *Partition) factorAt(level uint16) int {
	if level < AvailabilityLevel || len(p.Adding) == 0 || mutant.On(mutant.NewReplicasRaiseMin) {
		return len(p.Replicas)
	}
	return len(minus(p.Replicas, p.Adding))
}

// unclean reports whether a topic allows unclean leader elections (replication.md 11.3).
func (e *edit) unclean(t *Topic) bool {
	text, ok := t.Config[uncleanKey]
	if !ok {
		text = e.config(ConfigKey{Type: BrokerResource, Name: ""})[uncleanKey]
	}
	return strings.EqualFold(strings.TrimSpace(text), "true")
}

// eachTopic replaces the partitions of every topic for which change returns a new slice; nil means
// that the topic stays. It is one pass over all topics.
func (e *edit) eachTopic(change func(t *Topic) []Partition) {
	var changed []*Topic
	for t := range values(e.topics.root(), nil) {
		if partitions := change(t); partitions != nil {
			next := *t
			next.Partitions = partitions
			changed = append(changed, &next)
		}
	}
	for _, t := range changed { // only now: the tree must not change under its iterator
		e.putTopic(t)
	}
}

// eachPartition calls alter and then electAndCount on a copy of each partition, for use with eachTopic. The copy shares
// its slices with the original, so alter must replace them instead of modifying them.
func (e *edit) eachPartition(t *Topic, alter func(number int, p *Partition)) []Partition {
	var next []Partition
	for i := range t.Partitions {
		p := t.Partitions[i]
		alter(i, &p)
		if !e.electAndCount(t, &t.Partitions[i], &p) {
			continue
		}
		if next == nil {
			next = slices.Clone(t.Partitions)
		}
		next[i] = p
	}
	return next
}

// electAndCount completes the change of one partition from old to p. It elects a leader if there is none and a replica
// is eligible, ends a finished reassignment, and increments the epochs. It reports whether anything changed.
func (e *edit) electAndCount(t *Topic, old, p *Partition) bool {
	if p.Leader == NoLeader {
		e.elect(t, p)
	}
	e.completeReassignment(t, p)
	p.Unverified = common(p.ELR, p.Unverified)
	if p.equal(old) {
		return false
	}
	reassigned := old.Reassigning() && !p.Reassigning() || len(minus(old.Replicas, p.Replicas)) > 0
	if (reassigned || p.Leader != old.Leader) && !mutant.On(mutant.ElectKeepsEpoch) {
		p.LeaderEpoch++ // only once for combined changes: intermediate states are never visible
	}
	p.PartitionEpoch++
	return true
}

func (p *Partition) equal(q *Partition) bool {
	return p.Leader == q.Leader && p.LeaderEpoch == q.LeaderEpoch && p.PartitionEpoch == q.PartitionEpoch &&
		p.Recovering == q.Recovering && p.UncleanEpoch == q.UncleanEpoch &&
		slices.Equal(p.Replicas, q.Replicas) && slices.Equal(p.Adding, q.Adding) && slices.Equal(p.Removing, q.Removing) &&
		slices.Equal(p.ISR, q.ISR) && slices.Equal(p.ELR, q.ELR) && slices.Equal(p.LastKnownELR, q.LastKnownELR) &&
		slices.Equal(p.Unverified, q.Unverified)
}

// suspicion lists the partitions in which a broker may have lost acknowledged data.
type suspicion struct {
	all        bool
	partitions map[TopicPartition]bool
	crashed    bool // no loss is known elsewhere, but the disk may have dropped synced writes
}

func suspicionOf(partitions []TopicPartition) suspicion {
	s := suspicion{partitions: make(map[TopicPartition]bool, len(partitions))}
	for _, p := range partitions {
		s.partitions[p] = true
	}
	return s
}

func (s suspicion) of(topic uuid.ID, partition int) bool {
	return s.all || s.partitions[TopicPartition{topic, int32(partition)}] && !mutant.On(mutant.LostPartCounts)
}

// fence removes an inactive broker from every ISR, elects new leaders for its partitions, and moves its coordinator
// shards. In suspect partitions, the broker also stops being an eligible leader.
func (e *edit) fence(id int32, suspect suspicion) {
	e.eachTopic(func(t *Topic) []Partition {
		return e.eachPartition(t, func(number int, p *Partition) {
			if !slices.Contains(p.ISR, id) && !slices.Contains(p.ELR, id) {
				return
			}
			var suspects []int32
			if suspect.of(t.ID, number) {
				suspects = []int32{id}
			}
			if p.Leader == id {
				p.Leader = NoLeader
			}
			isr := p.ISR
			if !mutant.On(mutant.FenceKeepsISR) {
				isr = minus(isr, []int32{id})
			}
			p.setISR(isr, suspects, e.minInSyncOf(t, p))
			if suspect.crashed && len(p.Replicas) > 1 {
				p.Unverified = append(slices.Clip(p.Unverified), id)
			}
		})
	})
	e.assignOrphanedShards()
}

// handOver removes a broker that is shutting down from every ISR that has another member.
func (e *edit) handOver(id int32) {
	e.eachTopic(func(t *Topic) []Partition {
		return e.eachPartition(t, func(_ int, p *Partition) { e.leaveISR(t, p, id) })
	})
	e.assignOrphanedShards()
}

// leaveISR removes a broker that is shutting down from one partition's ISR, unless it is the only member.
func (e *edit) leaveISR(t *Topic, p *Partition, id int32) {
	if len(p.ISR) < 2 || !slices.Contains(p.ISR, id) {
		return
	}
	if p.Leader == id {
		p.Leader = NoLeader
	}
	p.setISR(minus(p.ISR, []int32{id}), nil, e.minInSyncOf(t, p))
}

// electWaiting gives a leader to the partitions, and an owner to the shards, that have waited for a
// broker to become active.
func (e *edit) electWaiting() {
	e.eachTopic(func(t *Topic) []Partition {
		return e.eachPartition(t, func(int, *Partition) {})
	})
	e.assignOrphanedShards()
}

// elect chooses a leader for a partition without one. It takes the first active replica in the ISR. If the ISR is empty,
// it takes the first active and verified eligible leader. Any other replica may lack committed records, and is elected
// only after a comparison of logs, or if unclean elections are enabled.
func (e *edit) elect(t *Topic, p *Partition) {
	candidates := p.ISR
	if len(candidates) == 0 {
		candidates = minus(p.ELR, p.Unverified)
	}
	if mutant.On(mutant.ElectOutsideISR) && len(p.ISR) > 0 || mutant.On(mutant.ELRForgotten) && len(p.ISR) == 0 {
		candidates = p.Replicas
	}
	p.Leader = e.firstActive(p.Replicas, candidates)
	switch {
	case p.Leader != NoLeader && len(p.ISR) == 0:
		p.setISR([]int32{p.Leader}, nil, e.minInSyncOf(t, p))
	case p.Leader == NoLeader && e.unclean(t) && e.firstActive(p.ELR, p.Unverified) == NoLeader:
		if id := e.firstActive(p.Replicas, p.Replicas); id != NoLeader {
			p.electUncleanly(id)
		}
	}
}

// electUncleanly makes a replica the leader and the only ISR member, even if it lacks records (replication.md 11.3,
// 11.4). UncleanEpoch lets the followers truncate below their high watermarks (10.5). electAndCount raises the leader
// epoch afterward.
func (p *Partition) electUncleanly(id int32) {
	p.Leader, p.ISR, p.ELR, p.LastKnownELR = id, []int32{id}, nil, nil
	p.Recovering = true
	p.UncleanEpoch = p.LeaderEpoch + 1
}

// firstActive returns the first of replicas that is an active candidate, or NoLeader. It prefers brokers that are not
// draining.
func (e *edit) firstActive(replicas, candidates []int32) int32 {
	first := NoLeader
	for _, id := range replicas {
		b, ok := e.broker(id)
		switch {
		case !ok || b.State != Active || !slices.Contains(candidates, id):
		case !b.Draining:
			return id
		case first == NoLeader:
			first = id
		}
	}
	return first
}

func (e *edit) isActive(id int32) bool {
	b, ok := e.broker(id)
	return ok && b.State == Active
}

// setISR replaces the ISR and updates the eligible leaders (replication.md 9.5). With at least min replicas in sync, no
// others are needed, because the ISR has everything that is committed. Below that the high watermark does not advance,
// so a replica that leaves the ISR still has all committed records and stays eligible, unless it is suspect.
//
//	elr' = (elr ∪ old) \ new \ suspects
//	lke' = (lke ∪ elr ∪ old) \ new \ elr'
func (p *Partition) setISR(isr, suspects []int32, minISR int) {
	old, elr, lke := p.ISR, p.ELR, p.LastKnownELR
	p.ISR, p.ELR, p.LastKnownELR = nil, nil, nil
	for _, id := range p.Replicas { // one order for all nodes and all sets
		inOldOrELR := slices.Contains(old, id) || slices.Contains(elr, id)
		switch {
		case slices.Contains(isr, id):
			p.ISR = append(p.ISR, id)
		case len(isr) >= minISR:
		case inOldOrELR && (!slices.Contains(suspects, id) || mutant.On(mutant.ELRKeepsSuspect)):
			p.ELR = append(p.ELR, id)
		case inOldOrELR || slices.Contains(lke, id):
			p.LastKnownELR = append(p.LastKnownELR, id)
		}
	}
}

// reconfigure updates a topic's partitions after a config change. If an ISR now meets min.insync.replicas, its eligible
// leaders are dropped. None are ever added, because no other replica is known to have all committed records. A
// leaderless partition may get a leader.
func (e *edit) reconfigure(t *Topic) []Partition {
	return e.eachPartition(t, func(_ int, p *Partition) {
		if len(p.ISR) >= e.minInSyncOf(t, p) {
			p.ELR, p.LastKnownELR = nil, nil
		}
	})
}
