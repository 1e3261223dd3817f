package core

import "github.com/chronik-stream/chronik/internal/base/mutant"

// EpochEnd is the end offset of a leader epoch, exclusive.
type EpochEnd struct {
	Epoch LeaderEpoch
	End   int64
}

// History looks up a log's leader epochs. It returns the largest epoch that is not above epoch, and its end: the start
// of the next epoch, or the log end for the newest. For an epoch before all history, it returns that epoch and the
// start of the oldest. Without history it returns (-1, -1).
type History func(epoch LeaderEpoch) EpochEnd

// Diverges checks a fetch from offset by a reader whose last record has lastEpoch. If the leader's log does not contain
// that history, it returns the point to go back to (replication.md 10.2). The response to such a fetch contains only
// that point, and the fetch does not change the leader's state.
func Diverges(leader History, lastEpoch LeaderEpoch, offset int64) (EpochEnd, bool) {
	if mutant.On(mutant.NoDivergenceCheck) {
		return EpochEnd{}, false
	}
	last := leader(lastEpoch)
	return last, last.Epoch < lastEpoch || last.End < offset
}

// TruncateTo returns the offset to which a follower truncates its log when the leader has responded with diverging
// (replication.md 10.3). The follower fetches again from there until the logs no longer diverge.
func TruncateTo(own History, diverging EpochEnd, hw int64) int64 {
	if mutant.On(mutant.TruncateToHW) {
		return hw
	}
	return min(max(own(diverging.Epoch).End, 0), diverging.End)
}
