package core

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// Errors that callers check for. The replica is unchanged after each of them.
var (
	ErrNotLeader         = errors.New("not the leader of this partition")
	ErrFencedEpoch       = errors.New("leader epoch is older than the partition's")
	ErrUnknownEpoch      = errors.New("leader epoch is newer than this broker knows")
	ErrNotEnoughReplicas = errors.New("fewer replicas in sync than min.insync.replicas")
	// ErrNotReplica rejects a fetch from a broker that is not a replica of the partition, or from an earlier
	// incarnation.
	ErrNotReplica = errors.New("the broker holds no replica of this partition")
	// ErrNotFollower means that the replica is no longer a follower in the epoch of the call.
	ErrNotFollower = errors.New("the replica does not follow in this epoch")
	// ErrWouldLoseCommitted means that the leader's history contradicts records which this replica knows
	// to be committed, and that no unclean election explains it (replication.md 10.5).
	ErrWouldLoseCommitted = errors.New("the leader lacks records that are committed here")
	// ErrOutdated means that a follower may have missed a tombstone or a transaction marker (replication.md 10.9).
	ErrOutdated         = errors.New("compaction has removed tombstones or transaction markers that this replica has not fetched")
	ErrOffsetOutOfRange = errors.New("offset is not in the log")
	// ErrLaterHistory is an ErrUnknownEpoch: the reader has records from a later leader epoch than this replica knows.
	// If no such epoch has existed, they are from an earlier topic of the same name.
	ErrLaterHistory = fmt.Errorf("%w: the reader has records of a later leader", ErrUnknownEpoch)
)

// AnyEpoch is the epoch of a caller that does not know the leader epoch.
const AnyEpoch LeaderEpoch = -1

// Log is the protocol's view of a replica's log. Only the shell changes the log.
type Log interface {
	StartOffset() int64
	EndOffset() int64
	// DurableOffset is the offset that this replica may report: the durable end in flush mode sync, otherwise the log
	// end.
	DurableOffset() int64
	LatestEpoch() LeaderEpoch // AnyEpoch without records
	EpochEnd(epoch LeaderEpoch) EpochEnd
}

// Replica is one replica's protocol state: its role, leader epoch and high watermark, and the requests that wait for an
// acknowledgment, each a W. The shell passes it metadata changes and network messages, applies its decisions to the
// log, and serializes the calls.
type Replica[W any] struct {
	log          Log
	leader       *Leader // nil unless this replica leads
	following    bool
	closed       bool
	epoch        LeaderEpoch // the newest one seen
	uncleanEpoch LeaderEpoch // see Leadership
	source       *copySource // see AcceptPurge
	hw           int64
	durable      waits[W] // requests that wait until the leader's own copy is durable
	committed    waits[W] // requests that wait for the high watermark
}

// NewReplica makes a replica that neither leads nor follows.
func NewReplica[W any](log Log) *Replica[W] { return &Replica[W]{log: log} }

// StartAt sets the high watermark that the log's checkpoint remembers, before the replica has a role.
func (r *Replica[W]) StartAt(hw int64) { r.hw = hw }

// Leader returns the leader state, or nil if this replica is not the leader.
func (r *Replica[W]) Leader() *Leader { return r.leader }

// Following reports whether this replica is a follower.
func (r *Replica[W]) Following() bool { return r.following }

// Epoch returns the newest leader epoch that this replica has seen.
func (r *Replica[W]) Epoch() LeaderEpoch { return r.epoch }

// HighWatermark is the first offset that this replica does not know to be committed.
func (r *Replica[W]) HighWatermark() int64 { return r.hw }

// KnowsHW is false for a new leader that does not know the true high watermark yet.
func (r *Replica[W]) KnowsHW() bool { return r.leader == nil || r.leader.KnowsHW() }

// Adopt applies view if this replica already leads in its epoch. Otherwise known is false, and the shell calls
// StepDown, records the epoch, and then calls Lead (10.7).
func (r *Replica[W]) Adopt(view View, now time.Time) (known bool, _ error) {
	switch {
	case view.LeaderEpoch < r.epoch:
		return false, fmt.Errorf("%w: told to lead in %d after %d", ErrFencedEpoch, view.LeaderEpoch, r.epoch)
	case r.leader == nil || r.epoch != view.LeaderEpoch:
		return false, nil
	}
	r.leader.Adopt(view, now)
	return true, nil
}

// Lead makes the replica the leader. The caller has already recorded the epoch in the log.
func (r *Replica[W]) Lead(self int32, view View, now time.Time) {
	r.epoch = view.LeaderEpoch
	r.leader = Lead(self, view, Known{End: r.log.EndOffset(), HW: r.hw}, now)
}

// IsNews reports whether Follow with this epoch changes anything.
func (r *Replica[W]) IsNews(epoch LeaderEpoch) bool {
	return !r.closed && epoch >= r.epoch && !(r.following && r.epoch == epoch)
}

// Leadership describes the leader that a follower follows.
type Leadership struct {
	Epoch LeaderEpoch
	// Unclean is the epoch of the newest unclean election, or AnyEpoch. That election may have discarded committed
	// records of earlier epochs (10.5).
	Unclean LeaderEpoch
}

// Follow begins to follow a leader, after StepDown.
func (r *Replica[W]) Follow(leader Leadership) {
	r.following, r.epoch, r.uncleanEpoch = true, leader.Epoch, leader.Unclean
}

// Resign notes, after StepDown, that the partition has no leader in epoch.
func (r *Replica[W]) Resign(epoch LeaderEpoch) { r.epoch = max(r.epoch, epoch) }

// StepDown stops leading or following, and returns the waiters that will get no acknowledgment. Their records may or
// may not survive under the next leader (7.3).
func (r *Replica[W]) StepDown(closing bool) []W {
	r.leader, r.following, r.closed = nil, false, r.closed || closing
	if mutant.On(mutant.AckInAnotherEpoch) && !closing {
		return nil
	}
	return r.TakeWaiting()
}

// TakeWaiting removes and returns all waiters for an acknowledgment.
func (r *Replica[W]) TakeWaiting() []W { return append(r.durable.takeAll(), r.committed.takeAll()...) }

// MayAppend validates a produce request before anything is written (7.1).
func (r *Replica[W]) MayAppend(all bool) error {
	switch {
	case r.leader == nil:
		return ErrNotLeader
	case all && r.leader.RefusesAppend():
		return ErrNotEnoughReplicas
	}
	return nil
}

// Wait registers w to be acknowledged when the records below next are committed, or, if all is false, durable on the
// leader. It returns false if that is already so.
func (r *Replica[W]) Wait(all bool, next int64, w W) bool {
	queue, reached := &r.durable, r.log.DurableOffset()
	if all {
		queue, reached = &r.committed, r.ackedEnd()
	}
	if reached >= next {
		return false
	}
	queue.push(next, w)
	return true
}

// TakeAcked removes and returns the waiters that can now be acknowledged.
func (r *Replica[W]) TakeAcked() []W {
	return append(r.durable.takeUpTo(r.log.DurableOffset()), r.committed.takeUpTo(r.ackedEnd())...)
}

func (r *Replica[W]) ackedEnd() int64 {
	if mutant.On(mutant.AckBeforeHW) {
		return r.log.DurableOffset()
	}
	return r.hw
}

// Advance raises a leader's high watermark as far as the maximal ISR allows, and reports whether it rose.
func (r *Replica[W]) Advance() bool {
	if r.leader == nil || !r.leader.Advance(r.log.DurableOffset()) {
		return false
	}
	r.hw = r.leader.HighWatermark()
	if r.hw > r.log.EndOffset() { // checked here first, because passing the numbers to invariant.Check allocates
		invariant.Check(false, "hw %d is past the log end %d", r.hw, r.log.EndOffset())
	}
	return true
}

// CheckEpoch validates a request's current leader epoch. It is checked before leadership, so that a stale client learns
// that it is stale.
func (r *Replica[W]) CheckEpoch(current LeaderEpoch) error {
	switch {
	case current != AnyEpoch && current < r.epoch:
		return ErrFencedEpoch
	case current != AnyEpoch && current > r.epoch:
		return ErrUnknownEpoch
	}
	return nil
}

// Fetch is a follower's fetch.
type Fetch struct {
	Replica          int32       // the fetching replica
	BrokerEpoch      BrokerEpoch // the fetching broker's epoch; the caller has checked that it is not stale
	From             int64       // its log end, durable per its flush mode
	CurrentEpoch     LeaderEpoch
	LastFetchedEpoch LeaderEpoch // epoch of its last record; AnyEpoch if it has none
	Now              time.Time
}

// AcceptFetch validates a follower's fetch and, if it is valid, records the follower's progress. A rejected or
// diverging fetch changes nothing; diverging is the point where the logs diverge (10.2). After an accepted fetch, call
// Advance.
func (r *Replica[W]) AcceptFetch(q *Fetch) (diverging *EpochEnd, _ error) {
	switch {
	case q.CurrentEpoch < r.epoch && !mutant.On(mutant.StaleEpochFetch):
		return nil, ErrFencedEpoch
	case q.CurrentEpoch > r.epoch:
		return nil, ErrUnknownEpoch
	case r.leader == nil:
		return nil, ErrNotLeader
	}
	diverging, err := r.Divergence(q.LastFetchedEpoch, q.From)
	if err != nil {
		return nil, err
	}
	if diverging != nil && !mutant.On(mutant.DivergenceMovesState) {
		return diverging, nil
	}
	start, end := r.log.StartOffset(), r.log.EndOffset()
	if diverging == nil && (q.From < start || q.From > end) {
		return nil, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, q.From, start, end)
	}
	return diverging, r.leader.Fetched(q, end)
}

// Divergence checks whether a reader's history diverges from this log. lastEpoch is the epoch of the reader's last
// record before from.
func (r *Replica[W]) Divergence(lastEpoch LeaderEpoch, from int64) (*EpochEnd, error) {
	if lastEpoch == AnyEpoch {
		return nil, nil
	}
	if r.log.EpochEnd(lastEpoch).Epoch < 0 {
		return nil, fmt.Errorf("%w: no history of leader epoch %d", ErrOffsetOutOfRange, lastEpoch)
	}
	if end, diverges := Diverges(r.log.EpochEnd, lastEpoch, from); diverges {
		return &end, nil
	}
	return nil, nil
}

// Read is a client's fetch.
type Read struct {
	From             int64
	CurrentEpoch     LeaderEpoch // AnyEpoch to skip the check
	LastFetchedEpoch LeaderEpoch // AnyEpoch to skip the check
	FromFollower     bool        // a follower may serve it (KIP-392)
}

// CheckHistory validates a client's last fetched epoch. A client with records from a later leader than this replica
// knows must not be compared with this log, because it would interpret the response as data loss (I18).
func (r *Replica[W]) CheckHistory(lastEpoch LeaderEpoch) error {
	if lastEpoch > r.epoch && !mutant.On(mutant.EarlierLeaderCompares) {
		return ErrLaterHistory
	}
	return nil
}

// MayRead validates a client's fetch atomically, because a truncation between two checks would reject a valid reader. A
// reader at the end gets no records. Neither does one for which a follower has nothing: it may be ahead of this log,
// which must not be mistaken for divergence (I18).
func (r *Replica[W]) MayRead(q *Read) (diverging *EpochEnd, _ error) {
	if err := r.CheckEpoch(q.CurrentEpoch); err != nil {
		return nil, err
	}
	if err := r.CheckHistory(q.LastFetchedEpoch); err != nil {
		return nil, err
	}
	if r.leader == nil && !(q.FromFollower && r.following) {
		return nil, ErrNotLeader
	}
	if r.leader == nil && q.From >= r.hw {
		return nil, nil // only the leader can decide this
	}
	if diverging, err := r.Divergence(q.LastFetchedEpoch, q.From); diverging != nil || err != nil {
		return diverging, err
	}
	if start, end := r.log.StartOffset(), r.log.EndOffset(); q.From < start || q.From > end {
		return nil, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, q.From, start, end)
	}
	return nil, nil
}
