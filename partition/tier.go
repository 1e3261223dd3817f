package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/epochs"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/partition/log"
)

// With tiered storage, a partition begins before its log does (replication.md 22):
//
//	Tier.Start          log start     Tier.End          high watermark
//	    |-- only in the store --|-- in both --|-- only in the log --|
//
// Clients see Tier.Start as the log start offset. Replicas tell each other the start of their logs, so a follower
// copies and deletes as it does without tiered storage.

// ErrTiered means that the records exist, but only in the object store.
var ErrTiered = errors.New("the offset is in tiered storage")

// Tier says that the object store has the records in [Start, End), and that those below Start are deleted.
type Tier struct {
	Start, End int64
	Epochs     epochs.History
}

// SetTier sets the tiered range from the metadata, or nil if the partition was never tiered. A leader applies it in the
// next call of Lead.
func (r *Replica) SetTier(t *Tier) { r.tier.Store(t) }

// IsTiered reports whether SetTier has set a Tier.
func (r *Replica) IsTiered() bool { return r.tier.Load() != nil }

// History is the offsets and leader epochs of a whole partition, in its log and in tiered storage.
type History struct{ r *Replica }

// History returns the replica's History.
func (r *Replica) History() History { return History{r} }

// StartOffset is the first offset that a client can read.
func (h History) StartOffset() int64 {
	t, local := h.r.tier.Load(), h.r.log.StartOffset()
	if t == nil {
		return local
	}
	start := min(t.Start, h.r.log.HighWatermark()) // a follower can be behind
	if t.Start < t.End {
		return start
	}
	return max(start, local)
}

// EndOffset is the end of the log.
func (h History) EndOffset() int64 { return h.r.log.EndOffset() }

// EpochAt is the leader epoch in which offset was or would be written, or -1.
func (h History) EpochAt(offset int64) int32 {
	epoch := h.r.log.EpochAt(offset)
	if t := h.r.tier.Load(); epoch < 0 && t != nil && offset < t.End {
		return t.Epochs.At(offset)
	}
	return epoch
}

// EpochEnd is log.Log.EpochEnd for the whole partition.
func (h History) EpochEnd(epoch int32) (int32, int64) {
	l := h.r.log
	if t := h.r.tier.Load(); t != nil && len(t.Epochs) > 0 && epoch >= 0 {
		if first := l.EpochAt(l.StartOffset()); first < 0 || epoch < first {
			known, end := t.Epochs.End(epoch, t.End)
			return known, min(end, l.EndOffset())
		}
	}
	return l.EpochEnd(epoch)
}

// ContinuedBy reports whether a log has the same records as the store where they overlap, and ends no earlier.
func (t *Tier) ContinuedBy(l *log.Log) bool {
	if l.EndOffset() < t.End {
		return false
	}
	return t.Start == t.End || l.StartOffset() >= t.End || l.EpochAt(t.End-1) == t.Epochs.At(t.End-1)
}

// continueTier prepares a replica that is about to lead. After an unclean election or a lost disk, its log may lack or
// contradict tiered records. The store wins, because it has only committed records.
func (r *Replica) continueTier() error {
	t := r.tier.Load()
	if t == nil || mutant.On(mutant.TierLeaderKeepsLog) {
		return nil
	}
	if t.ContinuedBy(r.log) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.core.StartAt(max(r.core.HighWatermark(), t.End))
		r.log.SetHighWatermark(r.core.HighWatermark())
		return nil
	}
	if agreed := t.divergence(r.log); agreed < r.log.EndOffset() {
		r.log.SaveTail(agreed)
	}
	return r.restartAt(t.End)
}

// divergence returns the offset from which a log differs from the store.
func (t *Tier) divergence(l *log.Log) int64 {
	for i, end := len(t.Epochs)-1, t.End; i >= 0; i, end = i-1, t.Epochs[i].Start {
		if known, own := l.EpochEnd(t.Epochs[i].Epoch); known == t.Epochs[i].Epoch {
			return max(min(own, end), l.StartOffset())
		}
	}
	return min(max(l.StartOffset(), t.Start), l.EndOffset())
}

// applyTier applies the tiered range to a leader's log. Followers follow their leader instead, because their logs may
// contradict the store until they have fetched.
func (r *Replica) applyTier() error {
	t := r.tier.Load()
	if t == nil {
		return nil
	}
	r.log.SetTieredEnd(t.End)
	if start := min(t.Start, r.log.HighWatermark()); start > r.log.StartOffset() {
		return r.log.DeleteBefore(start)
	}
	return nil
}

// belowLog returns the error for a read that the log has found out of range.
func (r *Replica) belowLog(from int64, err error) error {
	if r.tier.Load() == nil || !errors.Is(err, log.ErrOffsetOutOfRange) || from >= r.log.StartOffset() {
		return err
	}
	if _, leads := r.Leading(); !leads { // a follower may learn of a local deletion before it learns of the upload
		return ErrNotLeader
	}
	if from < r.History().StartOffset() {
		return err
	}
	return fmt.Errorf("%w: %d", ErrTiered, from)
}

// ProducersFor returns the state of the producers for a follower whose empty log begins at offset, or nil if the
// partition has no earlier records. Without it, the follower would not recognize a retry of a batch that is only in the
// store.
func (r *Replica) ProducersFor(offset int64) ([]byte, error) {
	if t := r.tier.Load(); t == nil || t.Start == t.End || offset <= t.Start {
		return nil, nil
	}
	return r.log.ProducerSnapshot(offset)
}
