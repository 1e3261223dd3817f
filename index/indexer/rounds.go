package indexer

import "slices"

const (
	activeRounds = 15  // upkeep rounds after a shard's last activity; enough to close its index on time
	idlePerRound = 128 // a node with more shards visits only some of the idle ones in a round
	maxStride    = 10  // rounds between two visits of an idle shard
)

// stir keeps a shard in every round of upkeep for a while.
func (s *Shard) stir() { s.activeUntil.Store(s.keeper.round.Load() + activeRounds) }

// toVisit lists the open shards for one round of periodic work. The caller numbers its rounds. Most partitions of a
// large node are idle, and visiting each one every second would dominate their cost.
func (k *Keeper) toVisit(round int64) []*Shard {
	shards, now := k.all(), k.round.Load()
	stride := min(1+int64(len(shards))/idlePerRound, maxStride)
	return slices.DeleteFunc(shards, func(s *Shard) bool {
		return s.activeUntil.Load() < now && (s.serial+round)%stride != 0 || s.index() == nil
	})
}
