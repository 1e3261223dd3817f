// Package core implements the replication protocol of one partition as pure functions: ISR membership, the high
// watermark, and follower truncation (replication.md 8 to 10). It has no goroutines, clocks, locks or I/O. Both
// partition.Replica and the simulator run this code.
package core

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// In this package, a plain int64 is an offset and a plain int32 a broker ID. Each kind of epoch has its own type, so
// that they cannot be confused.
type (
	LeaderEpoch    int32 // counts the leaderships of a partition: the larger one always wins
	PartitionEpoch int32 // counts the changes of a partition's metadata
	BrokerEpoch    int64 // counts the registrations of brokers: a later run of a broker has a larger one
)

// View is a partition's state in the metadata. A leader adopts a view only by applying the entry that holds it, in log
// order (replication.md 9.4).
type View struct {
	Replicas, ISR  []int32
	LeaderEpoch    LeaderEpoch
	PartitionEpoch PartitionEpoch
	// MinISR is min(min.insync.replicas, replication factor): with fewer in the ISR nothing is committed.
	MinISR     int
	Recovering bool // elected uncleanly, and not yet reported as recovered
}

// Member is a broker in a proposed ISR, with the broker epoch in which it caught up.
type Member struct {
	ID          int32
	BrokerEpoch BrokerEpoch
}

// Change is a proposal to alter a partition (AlterPartition). Its epochs make it a compare-and-set: it
// takes effect at most once however often it is sent.
type Change struct {
	LeaderEpoch    LeaderEpoch
	PartitionEpoch PartitionEpoch
	ISR            []Member
}

// noOffset stands for a position that was not reported in this leader epoch.
const noOffset int64 = -1

// follower is the leader's state for one follower, valid only in this leader epoch.
type follower struct {
	end         int64       // its fetch offset: its log end, durable per its flush mode; noOffset before the first fetch
	brokerEpoch BrokerEpoch // the broker epoch in that fetch
	lastFetch   time.Time
	endAtFetch  int64 // the leader's end at that fetch
	caughtUp    time.Time
}

// Leader is the leader's state for one leader epoch, apart from its log. It is not safe for concurrent use.
type Leader struct {
	self      int32
	view      View
	start     int64 // the log end when the epoch began (LESO)
	hw        int64
	proposed  []int32 // ISR of the proposal in flight, nil if there is none
	refused   bool    // it was rejected and must be withdrawn: see Refused
	followers map[int32]*follower
}

// Known is a replica's log end offset and high watermark.
type Known struct{ End, HW int64 }

// Lead starts a leader epoch for self at the end of its log. The initial high watermark is the one that it had as a
// follower, which may be lower than what the previous leader exposed (replication.md 8.3).
func Lead(self int32, view View, known Known, now time.Time) *Leader {
	l := &Leader{self: self, view: view, start: known.End, hw: known.HW, followers: make(map[int32]*follower, len(view.Replicas))}
	l.expect(now)
	return l
}

// expect starts tracking new replicas with an unknown position, because a follower's fetches in earlier epochs do not
// count. An ISR member gets the full lag time for its first fetch.
func (l *Leader) expect(now time.Time) {
	for _, id := range l.view.Replicas {
		if id != l.self && l.followers[id] == nil {
			l.followers[id] = &follower{end: noOffset, caughtUp: now}
		}
	}
}

// Adopt applies a newer state of the partition in the same leader epoch. That ends any proposal in flight, because the
// new state is either its result or makes it stale.
func (l *Leader) Adopt(view View, now time.Time) {
	if view.LeaderEpoch != l.view.LeaderEpoch || view.PartitionEpoch < l.view.PartitionEpoch {
		return
	}
	if view.PartitionEpoch > l.view.PartitionEpoch {
		l.forgetProposal()
	}
	l.view = view
	l.expect(now)
	for id := range l.followers {
		if !slices.Contains(view.Replicas, id) {
			delete(l.followers, id)
		}
	}
}

func (l *Leader) forgetProposal() { l.proposed, l.refused = nil, false }

// Epoch is the leader epoch.
func (l *Leader) Epoch() LeaderEpoch { return l.view.LeaderEpoch }

// View is the state last adopted. It is shared, and not to be modified.
func (l *Leader) View() View { return l.view }

// Start is the log end at which this leader epoch began.
func (l *Leader) Start() int64 { return l.start }

// HighWatermark is the first offset that is not known to be committed.
func (l *Leader) HighWatermark() int64 { return l.hw }

// KnowsHW reports whether the leader knows the true high watermark, which it does once everything that it found in its
// log is committed. Until then, an earlier leader may have exposed a higher one (replication.md 8.3).
func (l *Leader) KnowsHW() bool { return l.hw >= l.start || mutant.On(mutant.HWKnownAtOnce) }

// UnderMin reports whether too few replicas are in sync to commit anything.
func (l *Leader) UnderMin() bool { return len(l.view.ISR) < l.view.MinISR }

// RefusesAppend reports whether a batch with acks=all must be rejected before it is written (7.1).
func (l *Leader) RefusesAppend() bool { return l.UnderMin() && !mutant.On(mutant.AppendBelowMin) }

// Precedes reports whether a fetch with this epoch comes from an earlier incarnation of the broker than a known one, so that
// it must not count (I11).
func (e BrokerEpoch) Precedes(known BrokerEpoch) bool {
	return e < known && !mutant.On(mutant.OldRunFetch)
}

// Fetched records a valid fetch in this epoch, which shows that the follower has everything below q.From. end is the
// leader's log end.
func (l *Leader) Fetched(q *Fetch, end int64) error {
	f := l.followers[q.Replica]
	if f == nil {
		return ErrNotReplica
	}
	if f.end != noOffset && q.BrokerEpoch.Precedes(f.brokerEpoch) {
		return ErrNotReplica // a delayed fetch from an earlier incarnation of the broker (I11)
	}
	switch {
	case q.From >= end:
		f.caughtUp = q.Now
	case f.end != noOffset && q.From >= f.endAtFetch && f.lastFetch.After(f.caughtUp):
		f.caughtUp = f.lastFetch
	}
	f.end, f.brokerEpoch, f.lastFetch, f.endAtFetch = q.From, q.BrokerEpoch, q.Now, end
	return nil
}

// Advance raises the high watermark to the lowest log end in the maximal ISR, and reports whether it rose. own is the
// leader's log end, or its durable end in flush mode sync.
func (l *Leader) Advance(own int64) bool {
	if l.UnderMin() && !mutant.On(mutant.HWBelowMin) {
		return false // I10: replicas that left the ISR would miss what is committed now
	}
	low := own
	for _, id := range l.view.Replicas {
		if id == l.self || !l.counts(id) {
			continue
		}
		low = min(low, l.followers[id].end)
	}
	if low > l.hw || low >= 0 && mutant.On(mutant.HWFalls) {
		l.hw = low
		return true
	}
	return false
}

// counts reports whether the high watermark waits for a follower. While an ISR change is in flight, it waits for the
// members of both the old and the new ISR (maximal ISR, replication.md 9.2).
func (l *Leader) counts(id int32) bool {
	if mutant.On(mutant.HWIgnoresFollowers) {
		return false
	}
	committed, proposed := slices.Contains(l.view.ISR, id), slices.Contains(l.proposed, id)
	switch {
	case mutant.On(mutant.HWFromCommittedISR):
		return committed
	case mutant.On(mutant.ShrinkCountsAtOnce) && l.proposed != nil:
		return proposed
	}
	return committed || proposed
}

// Broker returns a broker's epoch, and whether it is active in the metadata and may therefore be in the ISR.
type Broker func(id int32) (epoch BrokerEpoch, active bool)

// Propose returns the ISR change that is due, if any. It removes followers that have lagged for longer than their lag
// allows, and adds those that may join (mayJoin). From this point, before anything is sent, the high watermark waits for both the
// old and the new members. At most one proposal is in flight, until Adopt ends it. A rejected proposal is followed by
// its withdrawal.
func (l *Leader) Propose(end int64, now time.Time, lag func(follower int32) time.Duration, broker Broker) (Change, bool) {
	switch {
	case l.refused:
		return l.withdraw(broker)
	case l.proposed != nil:
		return Change{}, false
	}
	change := Change{LeaderEpoch: l.view.LeaderEpoch, PartitionEpoch: l.view.PartitionEpoch}
	var isr []int32
	for _, id := range l.view.Replicas {
		epoch, active := broker(id)
		member := slices.Contains(l.view.ISR, id)
		switch {
		case id == l.self:
		case l.view.Recovering: // the leader reports its recovery, with only itself in the ISR
			continue
		case member && !active:
			return Change{}, false // it is about to be fenced out of the ISR, which changes the epoch
		case l.followers[id].lags(end, now, lag(id)): // also if it reaches the high watermark, which does not advance below min
			continue
		case !member && !l.mayJoin(id, epoch, active):
			continue
		}
		isr = append(isr, id)
		change.ISR = append(change.ISR, Member{id, epoch})
	}
	if slices.Equal(isr, inOrder(l.view.Replicas, l.view.ISR)) && !l.view.Recovering {
		return Change{}, false
	}
	l.proposed = isr
	if mutant.On(mutant.AdoptOwnProposal) {
		l.view.ISR = isr
	}
	return change, true
}

func (f *follower) lags(end int64, now time.Time, lag time.Duration) bool {
	return f.end != end && now.Sub(f.caughtUp) > lag
}

// IdleRefresh is how long a leader may skip a partition in the fetches of a follower that is at the log end. lag is the
// time after which a follower leaves the ISR. The next record puts that follower behind, and then the last fetch that
// was not skipped must show that it had caught up recently (replication.md 10.1).
func IdleRefresh(lag time.Duration) time.Duration {
	if mutant.On(mutant.IdleNotRefreshed) {
		return time.Hour
	}
	return min(2*time.Second, lag/5)
}

// mayJoin checks a follower against the rules of replication.md 9.1. epoch and active describe its broker in the
// metadata.
func (l *Leader) mayJoin(id int32, epoch BrokerEpoch, active bool) bool {
	f := l.followers[id]
	return joinRules{
		reachesHW:         f.end >= l.hw,
		reachesEpochStart: f.end >= l.start,
		fetched:           f.end != noOffset,
		active:            active,
		sameRun:           f.brokerEpoch == epoch,
	}.met()
}

// joinRules records which of the rules (a) to (e) a follower meets.
type joinRules struct{ reachesHW, reachesEpochStart, fetched, active, sameRun bool }

// inOrder returns the members of set, sorted as they appear in order.
func inOrder(order, set []int32) []int32 {
	var out []int32
	for _, id := range order {
		if slices.Contains(set, id) {
			out = append(out, id)
		}
	}
	return out
}

// MayJoin reports whether a follower outside the ISR looks ready to be proposed. It is a cheap check after a fetch.
func (l *Leader) MayJoin(id int32) bool {
	f := l.followers[id]
	return l.proposed == nil && f != nil && !slices.Contains(l.view.ISR, id) && f.end >= max(l.hw, l.start)
}

// Refused records that a proposal was definitely rejected while the partition was at partitionEpoch. If that is the
// epoch adopted here, the next Propose withdraws the proposal. Otherwise the entry that changed the epoch is on its
// way, and Adopt ends the proposal.
//
// The rejection does not end the proposal. A copy from a call with an unknown outcome may still be in flight, and be
// accepted at the same partition epoch: a member that was rejected because it was fenced may be active again when the
// copy arrives. The proposed members therefore count until the partition epoch has changed, which a withdrawal ensures.
func (l *Leader) Refused(partitionEpoch PartitionEpoch) {
	if partitionEpoch != l.view.PartitionEpoch || l.proposed == nil {
		return
	}
	l.refused = true
	if mutant.On(mutant.RefusalForgets) {
		l.forgetProposal()
	}
}

// withdraw proposes the current ISR again, which advances the partition epoch and so invalidates the rejected proposal.
func (l *Leader) withdraw(broker Broker) (Change, bool) {
	change := Change{LeaderEpoch: l.view.LeaderEpoch, PartitionEpoch: l.view.PartitionEpoch}
	for _, id := range l.view.ISR {
		epoch, active := broker(id)
		if !active && id != l.self {
			return Change{}, false // it is about to be fenced out of the ISR, which changes the epoch
		}
		change.ISR = append(change.ISR, Member{id, epoch})
	}
	l.refused = false
	return change, true
}

// Proposed is the ISR of the proposal in flight, nil if there is none.
func (l *Leader) Proposed() []int32 { return l.proposed }

// FollowerEnd is the log end that a follower has reported in this epoch; ok is false before it has.
func (l *Leader) FollowerEnd(id int32) (end int64, ok bool) {
	f := l.followers[id]
	if f == nil || f.end == noOffset {
		return 0, false
	}
	return f.end, true
}
