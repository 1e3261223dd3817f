package core

import "github.com/chronik-stream/chronik/internal/mutant"

// Purge describes how far compaction had removed tombstones and transaction markers from a leader's log when the leader
// read the batches of a response (replication.md 10.9).
type Purge struct {
	Below int64 // the log is complete from this offset on
	Count int64 // of the compactions that have removed some; comparable within one leader epoch only
}

// copySource is the state of the leader's log from which an empty replica began to copy.
type copySource struct {
	epoch  LeaderEpoch
	purges int64
}

// AcceptPurge decides whether a follower may append a response that has checked out. own is the purged offset of its
// log; before it appends, the shell durably replaces that by the result. ErrOutdated means that the log holds records
// whose tombstone or marker the leader no longer has, or may hold some, and must be rebuilt.
//
// An empty replica has to pass through the purged part, too. That is safe while the leader purges nothing more:
// compaction removes a record before it removes the tombstone, so the replica gets both or neither.
func (r *Replica[W]) AcceptPurge(leader Purge, own int64) (purgedBelow int64, _ error) {
	end := r.log.EndOffset()
	if end >= leader.Below {
		return min(own, end), nil // what it took over from an earlier leader does not apply to the batches to come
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
