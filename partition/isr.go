package partition

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/partition/core"
)

// ProposeISR returns the ISR change that is due, if this replica leads and no change is in flight. The caller must
// resend it until the outcome is definite, and call ProposalRefused if it was rejected. The change takes effect only
// through Lead, with the view from the resulting metadata (replication.md 9.4).
func (r *Replica) ProposeISR(now time.Time, lag func(follower int32) time.Duration, broker core.Broker) (core.Change, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	leader := r.core.Leader()
	if leader == nil {
		return core.Change{}, false
	}
	members := leader.View().ISR
	return leader.Propose(r.log.EndOffset(), now, lag, func(id int32) (core.BrokerEpoch, bool) {
		epoch, active := broker(id)
		return epoch, active && (slices.Contains(members, id) || r.hasDeletedLocked(id, r.log.StartOffset()))
	})
}

// hasDeletedLocked reports whether a follower has deleted all records below offset. Otherwise it must stay out of the
// ISR, because as the leader it would serve deleted records.
func (r *Replica) hasDeletedLocked(id int32, offset int64) bool {
	start, known := r.starts[id]
	return known && start >= offset
}

// HasDeleted reports whether a follower holds nothing below offset any more. It fails with ErrNotLeader once this replica
// does not lead.
func (r *Replica) HasDeleted(id int32, offset int64) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.core.Leader() == nil {
		return false, ErrNotLeader
	}
	return r.hasDeletedLocked(id, offset), nil
}

// ProposalRefused reports that a change was definitely not accepted, while the partition was still at its epoch.
// ProposeISR then withdraws it.
func (r *Replica) ProposalRefused(change core.Change) {
	r.mu.Lock()
	if leader := r.core.Leader(); leader != nil && leader.Epoch() == change.LeaderEpoch {
		leader.Refused(change.PartitionEpoch)
	}
	r.mu.Unlock()
	r.logMoved() // the high watermark may now wait for fewer replicas
}

// Leading returns the view that this replica leads with; ok is false if it does not lead.
func (r *Replica) Leading() (view core.View, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	leader := r.core.Leader()
	if leader == nil {
		return core.View{}, false
	}
	return leader.View(), true
}

// FollowerLag is by how many offsets a follower is behind, -1 if it has not fetched in this epoch. ok is
// false if this replica does not lead.
func (r *Replica) FollowerLag(id int32) (lag int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	leader := r.core.Leader()
	if leader == nil {
		return 0, false
	}
	end, known := leader.FollowerEnd(id)
	if !known {
		return -1, true
	}
	return max(r.log.EndOffset()-end, 0), true
}

// FollowerRead is a follower's fetch.
type FollowerRead struct {
	core.Fetch
	Start      int64 // its log start
	MaxBytes   int
	AtLeastOne bool // return the first batch even if it exceeds MaxBytes
}

// ReadForFollower returns the batches from q.From to the end of the log. A valid fetch also records the follower's
// progress, which may commit records. A rejected or diverging one changes nothing (10.2).
func (r *Replica) ReadForFollower(q FollowerRead) (ReadResult, error) {
	result, err := r.acceptFetch(&q)
	if err != nil || result.Diverging != nil || q.From >= result.Offsets.End {
		return result, err
	}
	for { // retry if a compaction purged during the read, so that the purge count matches the batches
		_, before := r.log.Purged()
		result.View, err = r.log.Read(q.From, result.Offsets.End, q.MaxBytes, q.AtLeastOne)
		if err != nil {
			return result, err
		}
		below, count := r.log.Purged()
		if below > q.From {
			result.Purge = core.Purge{Below: below, Count: count}
		}
		if count == before && r.isStuck(&q) {
			if _, err := result.View.Bytes(nil); err != nil {
				result.View.Release()
				return ReadResult{Offsets: result.Offsets}, err
			}
		}
		if count == before {
			return result, nil
		}
		result.View.Release()
	}
}

// stuckAfter is how long a follower may ask for the same batches before the leader verifies them.
const stuckAfter = time.Second

// askedSince records the offset that a follower keeps fetching, and since when.
type askedSince struct {
	from  int64
	since time.Time
}

// isStuck reports, at most once per stuckAfter, that a follower keeps fetching the same offset. That is the only sign
// that it rejects the batches as corrupt, because the leader sends them without reading them.
func (r *Replica) isStuck(q *FollowerRead) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.asked[q.Replica]
	same := known && last.from == q.From
	stuck := same && q.Now.Sub(last.since) >= stuckAfter
	if stuck || !same {
		r.asked[q.Replica] = askedSince{q.From, q.Now}
	}
	return stuck
}

// localOffsetsLocked returns the offsets for followers, which replicate only the local log.
func (r *Replica) localOffsetsLocked() Offsets {
	o := r.offsetsLocked()
	o.Start = r.log.StartOffset()
	return o
}

func (r *Replica) acceptFetch(q *FollowerRead) (ReadResult, error) {
	r.mu.Lock()
	diverging, err := r.core.AcceptFetch(&q.Fetch)
	if diverging != nil || err != nil {
		result := ReadResult{Offsets: r.localOffsetsLocked(), Diverging: diverging}
		r.mu.Unlock()
		return result, outOfRange(err)
	}
	r.starts[q.Replica] = q.Start
	woken := r.advanceLocked()
	acked := r.core.TakeAcked()
	joins := r.core.Leader().MayJoin(q.Replica)
	result := ReadResult{Offsets: r.localOffsetsLocked()}
	r.mu.Unlock()
	wake(woken)
	for _, e := range acked {
		e.waiter.Acked(e.appended, nil)
	}
	if joins {
		r.isrDue()
	}
	return result, nil
}
