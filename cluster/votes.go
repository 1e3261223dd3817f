package cluster

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Votes are the voters of the Raft group, by node id, as far as this node knows the group and its brokers.
type Votes struct {
	Up      []int32 // vote, and their brokers are active
	Away    []int32 // voters whose broker is down, was removed, or runs on another directory
	Waiting []int32 // active brokers that are not voters
	Leaving []int32 // draining voters whose votes the controller will take away
	Wanted  int     // how many should vote in a cluster of this size, with these racks
	// CriticalRacks are those whose loss would leave no quorum. It is empty if all brokers are in one rack.
	CriticalRacks []string
}

// Votes returns the status of the Raft group's voters.
func (n *Node) Votes() Votes {
	meta := n.metadata()
	if meta == nil {
		return Votes{}
	}
	members, err := meta.Members()
	if err != nil {
		return Votes{}
	}
	return votesOf(members, meta.Image(), n.o.Voters)
}

func votesOf(members []raftmeta.Member, im *raftmeta.Image, limit int) Votes {
	var v Votes
	var racks, drainingRacks []string
	draining := drainingVoters(im)
	voting, votes := votingRacks(im), map[string]int{}
	for b := range im.Brokers() {
		if draining[b.ID] {
			drainingRacks = append(drainingRacks, voting[b.ID])
		} else {
			racks = append(racks, voting[b.ID])
		}
		votes[b.Rack] = 0
	}
	mustStay := min(max(0, fewestVoters(len(racks)+len(drainingRacks))-len(racks)), len(drainingRacks))
	racks = append(racks, drainingRacks[:mustStay]...)
	v.Wanted = max(1, len(chooseVoters(racks, limit)))
	for _, m := range members {
		id, err := parseServerID(m.ID)
		if err != nil {
			continue
		}
		b, known := im.Broker(id.node)
		here := known && b.State == raftmeta.Active && slices.Contains(b.StorageIDs, id.directory)
		if known && m.Voter {
			votes[b.Rack]++
		}
		if m.Voter && draining[id.node] && mustStay == 0 {
			v.Leaving = append(v.Leaving, id.node)
		}
		switch {
		case m.Voter && here:
			v.Up = append(v.Up, id.node)
		case m.Voter:
			v.Away = append(v.Away, id.node)
		case here:
			v.Waiting = append(v.Waiting, id.node)
		}
	}
	for _, list := range [][]int32{v.Up, v.Away, v.Waiting, v.Leaving} {
		slices.Sort(list)
	}
	for _, rack := range slices.Sorted(maps.Keys(votes)) {
		if len(votes) > 1 && 2*votes[rack] >= len(v.Up)+len(v.Away) {
			v.CriticalRacks = append(v.CriticalRacks, rack)
		}
	}
	return v
}

// Safe reports whether the group can lose as many voters as a cluster of its size should tolerate: one of three, or two
// of five.
func (v Votes) Safe() bool {
	majority := (len(v.Up)+len(v.Away))/2 + 1
	return len(v.Up)-majority >= v.Wanted/2
}

// voterWait limits how long a starting node waits to become a voter.
const voterWait = 20 * time.Second

// AwaitSeat waits, for at most voterWait, until this server is a voter or the Raft group does not need it as one. A
// node that returns with an empty directory is not ready before then. A rolling restart proceeds when a node is ready,
// and stopping the next node too early would leave the group without a majority, permanently so if that node's
// directory is lost too.
func (n *Node) AwaitSeat(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, voterWait)
	defer cancel()
	ticker := time.NewTicker(voterPoll)
	defer ticker.Stop()
	for {
		members, err := n.metadata().Members()
		if err != nil || !promotionDue(members, n.self) {
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			n.log.Warn("this node is not a Raft voter yet, and the quorum is one voter short: do not stop another node until `chronik status --check` passes",
				"voters", voterIDs(members))
			return
		}
	}
}

// voterPoll is how often a start looks whether this node has its vote.
const voterPoll = 20 * time.Millisecond

// promotionDue reports whether a nonvoter is about to be promoted, because a voter is missing or because this server's
// node is a voter with a directory that it has lost. See voterPolicy.
func promotionDue(members []raftmeta.Member, self identity) bool {
	votes, due := 0, false
	for _, m := range members {
		switch id, err := parseServerID(m.ID); {
		case !m.Voter || err != nil:
			continue
		case id == self:
			return false
		case id.node == self.node:
			due = true
		}
		votes++
	}
	return due || votes > 0 && votes%2 == 0
}

// voterIDs lists the nodes that have a vote.
func voterIDs(members []raftmeta.Member) []int32 {
	var list []int32
	for _, m := range members {
		if m.Voter {
			list = append(list, brokerOf(m.ID))
		}
	}
	slices.Sort(list)
	return list
}
