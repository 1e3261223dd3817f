package indexer

import "github.com/chronik-stream/chronik/partition"

// Commit holds what a replica knows about the end of its partition's committed records. A high watermark alone is only
// a lower bound: after a crash it restarts from a checkpoint, and on a follower it trails the leader's.
type Commit struct {
	ID
	LeaderEpoch int32
	LastStable  int64
	// Confirmed is true on a leader whose high watermark covers all that earlier leaders acknowledged.
	Confirmed bool
}

// Commits returns the Commit of every wanted replica that Keep was called for, whether or not its index is open.
func (k *Keeper) Commits(wanted func(ID) bool) (commits []Commit) {
	for _, s := range k.all() {
		if wanted(s.id) {
			commits = append(commits, s.Commit())
		}
	}
	return commits
}

// Commit returns the Commit of one of those replicas.
func (k *Keeper) Commit(id ID) (_ Commit, ok bool) {
	k.mu.Lock()
	s := k.shards[id]
	k.mu.Unlock()
	if s == nil {
		return Commit{}, false
	}
	return s.Commit(), true
}

// HidesPlainRecords is the method of the log of one of those replicas.
func (k *Keeper) HidesPlainRecords(id ID) bool {
	k.mu.Lock()
	s := k.shards[id]
	k.mu.Unlock()
	return s != nil && s.Partition().Replica.Log().HidesPlainRecords()
}

// Commit returns the Commit of the shard's replica.
func (s *Shard) Commit() Commit {
	replica := s.Partition().Replica
	offsets, err := replica.LeaderOffsets(partition.AnyEpoch)
	if err != nil {
		offsets = replica.Offsets()
	}
	return Commit{
		ID: s.id, LeaderEpoch: offsets.LeaderEpoch, LastStable: offsets.LastStable,
		Confirmed: err == nil && offsets.KnowsHW,
	}
}

// Recovered returns the end of the records that were above the high watermark when the shard was created, or 0. They
// may have been acknowledged long before a crash, so Status.Lag does not show how long they have been missing.
func (s *Shard) Recovered() int64 {
	if s.recovered == 0 {
		return 0
	}
	l := s.Partition().Replica.Log()
	return min(s.recovered, l.EndOffset(), l.FirstUnstableOffset())
}
