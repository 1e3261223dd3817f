package core

import "github.com/chronik-stream/chronik/internal/base/mutant"

// Purge describes how far compaction had removed tombstones and transaction markers from a leader's log when the leader
// read the batches of a response (replication.md 10.9).
type Purge struct {
	Below int64 // the log is complete from this offset on
	Count int64 // number of compactions that purged something; comparable only within one leader epoch
}

// copySource is the state of the leader's log from which an empty replica began to copy.
type copySource struct {
	epoch  LeaderEpoch
	purges int64
}

// AcceptPurge decides whether a follower may append a validated response. own is its log's purged offset, which the
// shell must durably replace by the result before appending. ErrOutdated means that the log may hold records whose
// tombstone or marker the leader has purged, so it must be rebuilt.
//
// An empty replica must also copy the purged part. That is safe as long as the leader purges nothing more meanwhile.
// Compaction removes a record before its tombstone, so the replica cannot get the record alone.
func (r *Replica[W]) AcceptPurge(leader Purge, own int64) (purgedBelow int64, _ error) {
	end := r.log.EndOffset()
	if end >= leader.Below {
		return min(own, end), nil // a value inherited from an earlier leader does not apply to future batches
	}
	source := copySource{r.epoch, leader.Count}
	if end == r.log.StartOffset() {
		r.source = &source
	}
	if (r.source == nil || *r.source != source) && !mutant.On(mutant.PurgeIgnored) {
		return own, ErrOutdated
	}
	if mutant.On(mutant.PurgeNotInherited) {
		return own, nil
	}
	return max(own, leader.Below), nil
}
