package cluster

import (
	"cmp"
	"slices"

	"github.com/chronik-stream/chronik/cluster/placement"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The functions below propose optional balancing changes. They are pure functions of the metadata image, evaluated
// every BalanceInterval. Each returns a bounded number of commands, and the next round finds the rest.
const (
	maxElections = 50 // leaders moved per round; each move makes clients refresh their metadata
	maxMoves     = 8  // coordinator shards with groups moved per round; each move makes clients find the new coordinator
)

// move is a command, and the thing that it moves.
type move struct {
	about   any
	command raftmeta.Command
}

// partitionKey names a partition in a move.
type partitionKey struct {
	topic     uuid.ID
	partition int32
}

// balance proposes one round of balancing moves.
func (t *term) balance(im *raftmeta.Image) {
	if t.over() {
		return
	}
	moves := evenShards(im)
	if !t.c.n.o.KeepLeaders {
		moves = append(moves, preferredLeaders(im)...)
	}
	t.wish(moves)
}

// wish proposes moves, and reports whether all of them were newly submitted.
func (t *term) wish(moves []move) (all bool) {
	all = true
	for _, m := range moves {
		all = t.propose(m.about, m.command, nil) && all
	}
	return all
}

// takesOn reports whether a broker is eligible for new leaderships.
func takesOn(im *raftmeta.Image, id int32) bool {
	b, ok := im.Broker(id)
	return ok && b.State == raftmeta.Active && !b.Draining && !placement.HasFullDisk(im, id)
}

// preferredLeaders lists the partitions whose first replica could lead and does not.
func preferredLeaders(im *raftmeta.Image) []move {
	var moves []move
	for t := range im.AllTopics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			preferred := p.Replicas[0]
			if p.Leader == raftmeta.NoLeader || p.Leader == preferred || p.Recovering ||
				!slices.Contains(p.ISR, preferred) || !takesOn(im, preferred) {
				continue
			}
			moves = append(moves, move{
				partitionKey{t.ID, int32(i)},
				&raftmeta.ElectLeader{TopicID: t.ID, Partition: int32(i)},
			})
			if len(moves) == maxElections {
				return moves
			}
		}
	}
	return moves
}

// evenShards moves coordinator shards until the counts of the eligible brokers differ by at most one and the other
// brokers have none. Shards without groups move first and all at once, since no client is affected, so a new cluster is
// balanced before its first clients arrive.
func evenShards(im *raftmeta.Image) []move {
	owned := map[int32][]int32{}
	var able []int32
	for b := range im.Brokers() {
		if takesOn(im, b.ID) {
			able = append(able, b.ID)
		}
	}
	if len(able) == 0 {
		return nil
	}
	for i := range int32(raftmeta.GroupShards) {
		owner := im.Shard(i).Owner
		owned[owner] = append(owned[owner], i)
	}
	var moves []move
	var used map[int32]bool
	for noticed := 0; noticed < maxMoves; {
		to := slices.MinFunc(able, func(a, b int32) int {
			return cmp.Or(cmp.Compare(len(owned[a]), len(owned[b])), cmp.Compare(a, b))
		})
		from, found := overloaded(im, owned, len(owned[to]))
		if !found {
			break
		}
		if used == nil {
			used = shardsWithGroups(im)
		}
		at := slices.IndexFunc(owned[from], func(shard int32) bool { return !used[shard] })
		if at < 0 {
			at = len(owned[from]) - 1
			noticed++
		}
		shard := owned[from][at]
		owned[from], owned[to] = slices.Delete(owned[from], at, at+1), append(owned[to], shard)
		moves = append(moves, move{
			shardKey(shard),
			&raftmeta.MoveShard{Shard: shard, Epoch: im.Shard(shard).Epoch, To: to},
		})
	}
	return moves
}

func shardsWithGroups(im *raftmeta.Image) map[int32]bool {
	used := map[int32]bool{}
	for g := range im.AllGroups() {
		used[raftmeta.ShardOf(g.Tenant, g.ID)] = true
	}
	return used
}

type shardKey int32

// overloaded finds the broker that should give up a shard: preferably an ineligible one, otherwise one that has at
// least two more than least. A shard without an owner gets one from the metadata state machine.
func overloaded(im *raftmeta.Image, owned map[int32][]int32, least int) (from int32, found bool) {
	for b := range im.Brokers() {
		switch have := len(owned[b.ID]); {
		case have == 0:
		case !takesOn(im, b.ID):
			return b.ID, true
		case have > least+1 && (!found || have > len(owned[from])):
			from, found = b.ID, true
		}
	}
	return from, found
}
