package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/wire/batches"
	"github.com/chronik-stream/chronik/wire/record"
)

// Errors of a follower. The replica is unchanged after each of them.
var (
	ErrNotFollower        = core.ErrNotFollower
	ErrWouldLoseCommitted = core.ErrWouldLoseCommitted
)

// FetchPosition is what a follower asks its leader for next.
type FetchPosition = core.FetchPosition

// fetchPosition returns the position for the next fetch. ok is false while the replica is not a follower, or while
// appended data is not yet as durable as the flush mode requires, because a fetch reports what is safely stored here.
// In that case w is woken when more data is durable. No second check is needed after registering w: a goroutine that is
// raising the durable end offset at that moment waits for the lock.
func (r *Replica) fetchPosition(w Waker) (p FetchPosition, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok = r.core.FetchPosition()
	if !ok && r.core.Following() && r.log.Failed() == nil {
		r.tails[w] = struct{}{}
	}
	return p, ok
}

// Answer is what a leader sent for one partition.
type Answer struct {
	Epoch         core.LeaderEpoch // the leader epoch of the request
	From          int64            // the fetch offset of the request
	Batches       []byte           // whole batches, or empty; not retained after the call
	HighWatermark int64
	Start         int64          // the leader's log start offset
	Diverging     *core.EpochEnd // where the logs diverge; if set, the other results are empty
	Purge         core.Purge     // zero unless the leader's log is purged beyond From
	// OpenBeforeStart says that the leader has a transaction open whose first records are deleted. A replica that was
	// created since cannot know it from its log.
	OpenBeforeStart bool
	// Producers is what ProducersFor returned on the leader. It comes while the follower's log is empty.
	Producers []byte
}

// Replicate applies a leader's response: it truncates the log if it diverges, or appends the batches unchanged. It
// returns ErrNotFollower for a response to an earlier assignment. Other errors are ErrWouldLoseCommitted,
// core.ErrOutdated, and those of the log or of invalid batches.
func (r *Replica) Replicate(a Answer) error {
	r.role.Lock()
	defer r.role.Unlock()
	if err := r.checkAnswer(&a); err != nil {
		return err
	}
	if a.Diverging != nil {
		return r.truncate(*a.Diverging, a.HighWatermark)
	}
	if err := r.acceptPurge(&a); err != nil {
		return err
	}
	if a.Producers != nil {
		if err := r.log.InstallProducers(a.Producers); err != nil {
			return err
		}
	}
	if a.HighWatermark > a.From {
		r.missedEnd.Store(a.HighWatermark)
	}
	if err := r.appendReplicated(a.Batches); errors.Is(err, log.ErrDiskFull) {
		return errors.Join(err, r.followStart(a.Start)) // the deletion may make room
	} else if err != nil {
		return err
	}
	r.followHW(a.HighWatermark, a.OpenBeforeStart)
	return r.followStart(a.Start)
}

// MissedEnd returns the end of the records that were committed while this follower was out of sync, or 0. They may be much
// older than their arrival here.
func (r *Replica) MissedEnd() int64 { return r.missedEnd.Load() }

// acceptPurge checks that the batches of a may follow what the log holds (replication.md 10.9).
func (r *Replica) acceptPurge(a *Answer) error {
	own, _ := r.log.Purged()
	if a.Purge.Below <= a.From && own <= a.From {
		return nil
	}
	r.mu.Lock()
	below, err := r.core.AcceptPurge(a.Purge, own)
	r.outdated = err != nil
	r.mu.Unlock()
	if err != nil {
		return err
	}
	return r.log.SetPurged(below)
}

// Outdated reports whether this follower cannot catch up because of core.ErrOutdated. Its owner then replaces it by an
// empty replica.
func (r *Replica) Outdated() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outdated
}

// checkAnswer checks that a responds to the current fetch. The caller holds the role lock.
func (r *Replica) checkAnswer(a *Answer) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.core.CheckAnswer(a.Epoch, a.From)
}

func (r *Replica) truncate(diverging core.EpochEnd, leaderHW int64) error {
	r.mu.Lock()
	to, err := r.core.Diverged(diverging, leaderHW)
	unclean := r.core.MayLoseAcknowledged()
	r.mu.Unlock()
	if err != nil {
		return err
	}
	if unclean && to < r.log.EndOffset() {
		r.log.SaveTail(to)
	}
	if err := r.log.TruncateTo(to); err != nil {
		return err
	}
	r.mu.Lock()
	r.core.Truncated()
	r.mu.Unlock()
	return nil
}

// appendReplicated verifies and appends. A batch that fails its CRC is not stored: it is fetched again.
func (r *Replica) appendReplicated(data []byte) error {
	if len(data) == 0 {
		return nil
	}
	r.mu.Lock()
	epoch := r.core.Epoch()
	r.mu.Unlock()
	sequence := batches.From(0)
	if err := sequence.Verify(data); err != nil {
		return fmt.Errorf("replicated batches: %w", err)
	}
	if core.LeaderEpoch(sequence.Epoch) > epoch {
		return fmt.Errorf("%w: replicated batch before offset %d is of leader epoch %d, the leader's is %d", record.ErrCorrupt, sequence.End, sequence.Epoch, epoch)
	}
	if err := r.alignStart(record.Batch(data).BaseOffset()); err != nil {
		return err
	}
	_, err := r.log.Append(data, log.AppendOptions{Replicated: true})
	return err
}

// alignStart lets an empty log begin at the first batch that the leader sent. DeleteRecords can leave the leader's start
// in the middle of a batch, which is copied whole; followStart then hides its deleted records again.
func (r *Replica) alignStart(base int64) error {
	if end := r.log.EndOffset(); base >= end || end != r.log.StartOffset() {
		return nil
	}
	return r.restartAt(base)
}

// followHW adopts the leader's high watermark, up to the end of this log (replication.md 8.4).
func (r *Replica) followHW(leader int64, openBeforeStart bool) {
	r.mu.Lock()
	var woken []Waker
	ended := r.openBeforeStart && !openBeforeStart
	r.openBeforeStart = openBeforeStart
	if r.core.FollowHW(leader) || ended {
		r.log.SetHighWatermark(r.core.HighWatermark())
		woken = r.wakers.take()
	}
	r.mu.Unlock()
	wake(woken)
}

// followStart deletes what the leader has deleted.
func (r *Replica) followStart(leader int64) error {
	start := min(leader, r.log.HighWatermark())
	if start <= r.log.StartOffset() {
		return nil
	}
	return r.log.DeleteBefore(start)
}

// restarts reports whether this replica must restart its log after a fetch that the leader found out of range.
func (r *Replica) restarts(a *Answer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.core.Restarts(core.FetchPosition{Epoch: a.Epoch, From: a.From}, a.Start)
}

// Restart empties the log and continues at the leader's log start offset, after retention has overtaken this replica
// (replication.md 10.6). Such a replica is outside the ISR.
func (r *Replica) Restart(a Answer) error {
	r.role.Lock()
	defer r.role.Unlock()
	if err := r.checkAnswer(&a); err != nil {
		return err
	}
	return r.restartAt(a.Start)
}

func (r *Replica) restartAt(offset int64) error {
	if err := r.log.Reset(offset); err != nil {
		return err
	}
	r.mu.Lock()
	r.core.Restarted(offset)
	r.mu.Unlock()
	return nil
}
