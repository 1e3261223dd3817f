package indexer

import (
	"testing"

	"github.com/chronik-stream/chronik/index/chunk"
)

func TestIdleShardsOfALargeNodeAreVisitedInTurn(t *testing.T) {
	for count, idleVisits := range map[int32]int{100: maxStride, 5000: 1} {
		k := &Keeper{shards: map[ID]*Shard{}}
		for i := range count {
			k.shards[ID{Partition: i}] = &Shard{keeper: k, serial: int64(i), set: &chunk.Set{}}
		}
		active := k.shards[ID{}]
		active.stir()
		visits := map[*Shard]int{}
		for range maxStride {
			for _, s := range k.toVisit(k.round.Add(1)) {
				visits[s]++
			}
		}
		for _, s := range k.shards {
			if s == active && visits[s] != maxStride || s != active && visits[s] != idleVisits {
				t.Fatalf("shard %d of %d has %d visits in %d rounds", s.serial, count, visits[s], maxStride)
			}
		}
	}
}
