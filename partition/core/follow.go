package core

import (
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/mutant"
)

// FetchPosition is the position of a follower's next fetch.
type FetchPosition struct {
	Epoch     LeaderEpoch // the leader epoch that it follows
	From      int64       // its log end
	LastEpoch LeaderEpoch // epoch of its last record; AnyEpoch if it has none
	Start     int64
}

// FetchPosition returns the position for the next fetch. ok is false while the replica is not a follower, or while
// appended data is not yet as durable as the flush mode requires, because a fetch reports what is safely stored here.
func (r *Replica[W]) FetchPosition() (p FetchPosition, ok bool) {
	end := r.log.EndOffset()
	if !r.following || r.log.DurableOffset() < end {
		return FetchPosition{}, false
	}
	return FetchPosition{Epoch: r.epoch, From: end, LastEpoch: r.log.LatestEpoch(), Start: r.log.StartOffset()}, true
}

// CheckAnswer checks that the fetch from an offset in a leader epoch is still current (KAFKA-13207). The role must not
// change until the response is in the log.
func (r *Replica[W]) CheckAnswer(epoch LeaderEpoch, from int64) error {
	stale := r.epoch != epoch || r.log.EndOffset() != from
	if !r.following || stale && !mutant.On(mutant.StaleAnswerAppended) {
		return ErrNotFollower
	}
	return nil
}

// Truncation returns the offset to which the shell truncates the log after a valid, diverging response. The shell then
// calls Truncated. ErrWouldLoseCommitted forbids the truncation.
func (r *Replica[W]) Truncation(diverging EpochEnd) (to int64, _ error) {
	to = max(TruncateTo(r.log.EpochEnd, diverging, r.hw), r.log.StartOffset())
	if to < r.hw && !r.MayLoseAcknowledged() {
		return 0, fmt.Errorf("%w: high watermark %d, the leader's epoch %d ends at %d", ErrWouldLoseCommitted, r.hw, diverging.Epoch, diverging.End)
	}
	if mutant.On(mutant.NoTruncation) {
		return r.log.EndOffset(), nil
	}
	return to, nil
}

// Diverged is Truncation for a whole response. It ignores the leader's high watermark, which says nothing about records that
// the leader does not have (I12).
func (r *Replica[W]) Diverged(diverging EpochEnd, leaderHW int64) (to int64, _ error) {
	if mutant.On(mutant.HWBeforeTruncation) {
		r.FollowHW(leaderHW)
	}
	return r.Truncation(diverging)
}

// MayLoseAcknowledged reports whether there was an unclean election that this log has not seen yet. A truncation may
// then cut acknowledged records, also above the high watermark, which lags.
func (r *Replica[W]) MayLoseAcknowledged() bool { return r.uncleanEpoch > r.log.LatestEpoch() }

// Truncated records that the log was truncated.
func (r *Replica[W]) Truncated() { r.hw = min(r.hw, r.log.EndOffset()) }

// Restarts reports whether this replica must restart at the leader's log start offset after the fetch at asked was out
// of range. Either retention has overtaken the replica, or it is empty and an uncleanly elected leader's log ends
// before it (10.6). Any other log that is too long is truncated by comparing epochs.
func (r *Replica[W]) Restarts(asked FetchPosition, leaderStart int64) bool {
	return leaderStart > asked.From || r.log.StartOffset() == asked.From
}

// Restarted records that the log was emptied, and now begins at start.
func (r *Replica[W]) Restarted(start int64) { r.hw = start }

// FollowHW adopts the leader's high watermark after a response that was appended normally (8.4), and reports whether
// the high watermark rose.
func (r *Replica[W]) FollowHW(leader int64) bool {
	hw := min(leader, r.log.EndOffset())
	if mutant.On(mutant.FollowerHWPastEnd) {
		hw = leader
	}
	if hw <= r.hw {
		return false
	}
	r.hw = hw
	return true
}
