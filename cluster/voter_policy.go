package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// voterPolicy decides which servers are voters in the Raft group (replication.md 4.7). It has no clock and no
// goroutine.
//
// This does not use HashiCorp's raft-autopilot, which has no limit on the number of voters, removes a server as soon as
// it looks dead, needs the raft.Raft that raftmeta keeps private, and runs goroutines that outlive a term. Its hook for
// a custom policy would need all of this code anyway.
//
//   - One, three or five servers vote, spread over the racks; see chooseVoters. A second or fourth vote would make
//     the majority larger and survive no more failures.
//   - A vote moves to another rack only while all voters keep up. The new voter is promoted before the old one is
//     demoted, so the group never tolerates fewer failures in between.
//   - A draining broker loses its vote in the same way, as long as three servers remain, or one of two. A draining
//     leader resigns first.
//   - Any other surplus voter is demoted only after no server has joined or left for some time, because the gap that a
//     removal leaves is often filled soon.
//   - While the number is odd, another voter makes the majority larger. So a server is promoted only after it has
//     kept up for some time, because a voter that fails at once would leave the group worse off.
//   - While the number of voters is even, one is missing, and adding it does not change the size of the majority. The
//     first server that has caught up is promoted immediately, because until then one more failure could stop the
//     cluster permanently.
//   - A dead voter is kept for three days, because its machine may be under repair. It is removed at once if an
//     operator removes its broker, or if its node is back with another directory and has caught up.
//   - No server is removed unless a majority of the remaining voters is keeping up.
//
// Only one change is made at a time, and the next one is based on the resulting configuration. A node that lost its
// directory therefore becomes a voter again in two steps, even if the controller changes in between:
//
//	1v- 2v+ 3v+ 1bn+   remove 1: the majority was 2 of the 2 that are left, and still is
//	2v+ 3v+ 1bn+       promote 1b: the majority is 2 of 3
type voterPolicy struct {
	self         string
	voters       int
	promoteAfter time.Duration
	now          time.Time
	members      []raftmeta.Member
	servers      map[string]*serverRecord
	// registered reports whether a broker is in the metadata image. If it is nil, all brokers count as registered.
	registered func(broker int32) bool
	racks      map[int32]string // by broker
	draining   map[int32]bool   // by broker
	changed    time.Time        // when a server last joined or left, as far as this leader has seen
}

type serverRecord struct {
	well  bool
	since time.Time // when well last changed, as far as this leader has seen
	known bool      // this leader has seen its broker in the metadata image
}

// deadAfter is how long a server must be unreachable before it is removed automatically.
const deadAfter = 72 * time.Hour

// removedAfter is how long a server must be absent before it is removed if its broker was never seen registered. A
// joining server enters the Raft group shortly before it registers.
const removedAfter = 30 * time.Second

type voterChange struct {
	server raftmeta.Server
	act    string // promote, demote, remove or resign; the label of a metric
	reason string
}

const (
	promote = "promote"
	demote  = "demote"
	remove  = "remove"
	resign  = "resign" // the leader hands its role to the server
)

func newVoterPolicy(self string, voters int, promoteAfter time.Duration) *voterPolicy {
	return &voterPolicy{self: self, voters: voters, promoteAfter: promoteAfter, servers: map[string]*serverRecord{}}
}

// observe records the results of one round of health checks.
func (s *voterPolicy) observe(members []raftmeta.Member, well map[string]bool, now time.Time) {
	s.now, s.members = now, members
	for _, m := range members {
		r := s.servers[m.ID]
		if r == nil {
			s.changed = now
		}
		if r == nil || r.well != well[m.ID] {
			r = &serverRecord{well: well[m.ID], since: now, known: r != nil && r.known}
			s.servers[m.ID] = r
		}
		r.known = r.known || s.isRegistered(m)
	}
	for id := range s.servers {
		if !slices.ContainsFunc(members, func(m raftmeta.Member) bool { return m.ID == id }) {
			delete(s.servers, id)
			s.changed = now
		}
	}
}

// next is the one change that is due, if any.
func (s *voterPolicy) next() (voterChange, bool) {
	votes, well, allWell := 0, 0, true
	for _, m := range s.members {
		if m.Voter {
			votes++
			allWell = allWell && (s.isWell(m) || s.drains(m))
		}
		if m.Voter && s.isWell(m) || s.stable(m) {
			well++
		}
	}
	if votes%2 == 0 {
		size, missing, _ := s.compare(s.isWell)
		if size > votes {
			return voterChange{missing[0].Server, promote, "a voter is missing, and it has caught up"}, true
		}
	}
	for _, voter := range []bool{true, false} { // dead voters first, because only they endanger the quorum
		for _, m := range s.members {
			if m.Voter != voter {
				continue
			}
			if reason := s.superfluous(m); reason != "" && s.mayRemove(m) {
				return voterChange{m.Server, remove, reason}, true
			}
		}
	}
	size, missing, surplus := s.compare(s.stable)
	switch {
	case size > votes && size <= well:
		return voterChange{missing[0].Server, promote, "it keeps up"}, true
	case size == votes && len(missing) > 0 && allWell:
		return voterChange{missing[0].Server, promote, "it replaces a draining voter, or its rack has too few"}, true
	case size >= votes || s.now.Sub(s.changed) < s.promoteAfter && !s.drains(surplus[0]):
	case votes == 2 && len(s.members) > 2: // the third is expected back, and one voter would keep only one copy of the log
	case surplus[0].ID == s.self:
		i := slices.IndexFunc(s.members, func(m raftmeta.Member) bool { return m.Voter && s.isWell(m) && !s.drains(m) })
		if i >= 0 {
			return voterChange{s.members[i].Server, resign, "this broker is draining"}, true
		}
	case (allWell || !s.isWell(surplus[0])) && s.mayRemove(surplus[0]):
		return voterChange{surplus[0].Server, demote, "it is draining, or the group or its rack has too many voters"}, true
	}
	return voterChange{}, false
}

// compare chooses the best voters among the present ones and the servers that are fit. It returns their number, those
// of them that have no vote yet, and the voters that were not chosen, the least useful first.
//
// Within the racks' shares, the order of preference is this node, present voters, servers that keep up, and low node
// ids, with all draining servers last. So the leader is surplus only if it drains, and no vote moves without a gain.
func (s *voterPolicy) compare(fit func(raftmeta.Member) bool) (size int, missing, surplus []raftmeta.Member) {
	pool := slices.DeleteFunc(slices.Clone(s.members), func(m raftmeta.Member) bool { return !m.Voter && !fit(m) })
	rank := func(m raftmeta.Member) int {
		order := []bool{m.ID == s.self, m.Voter && s.isWell(m), m.Voter, true}
		if s.drains(m) {
			return len(order) + slices.Index(order, true)
		}
		return slices.Index(order, true)
	}
	slices.SortStableFunc(pool, func(a, b raftmeta.Member) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(brokerOf(a.ID), brokerOf(b.ID)))
	})
	eligible := len(pool)
	for eligible > fewestVoters(len(s.members)) && s.drains(pool[eligible-1]) {
		eligible--
	}
	racks := make([]string, eligible)
	for i, m := range pool[:eligible] {
		racks[i] = s.racks[brokerOf(m.ID)]
	}
	chosen := chooseVoters(racks, s.voters)
	for _, i := range chosen {
		if !pool[i].Voter {
			missing = append(missing, pool[i])
		}
	}
	for i, m := range slices.Backward(pool) {
		if m.Voter && !slices.Contains(chosen, i) {
			surplus = append(surplus, m)
		}
	}
	return len(chosen), missing, surplus
}

// chooseVoters takes the racks of servers in order of preference, and returns the indexes of those that should vote:
// an odd number up to limit, each from the rack that has the fewest so far. It takes fewer if only then the quorum
// survives the loss of any rack:
//
//	a a b b c   five
//	a a a b c   three, because rack a would have three of five
//	a a a b b   five; two racks cannot survive the loss of either
func chooseVoters(racks []string, limit int) (chosen []int) {
	votes, most, safe := map[string]int{}, 0, 0
	for len(chosen) < min(odd(limit), odd(len(racks)), len(racks)) {
		next := -1
		for i, rack := range racks {
			if !slices.Contains(chosen, i) && (next < 0 || votes[rack] < votes[racks[next]]) {
				next = i
			}
		}
		chosen = append(chosen, next)
		votes[racks[next]]++
		most = max(most, votes[racks[next]])
		if len(chosen)%2 == 1 && 2*most < len(chosen) {
			safe = len(chosen)
		}
	}
	return chosen[:cmp.Or(safe, len(chosen))]
}

// votingRacks returns the racks of the brokers.
func votingRacks(im *raftmeta.Image) map[int32]string {
	racks := map[int32]string{}
	for b := range im.Brokers() {
		racks[b.ID] = b.Rack
	}
	return racks
}

// drainingVoters returns the brokers that should give up their votes.
func drainingVoters(im *raftmeta.Image) map[int32]bool {
	draining := map[int32]bool{}
	for b := range im.Brokers() {
		draining[b.ID] = b.Draining
	}
	return draining
}

// fewestVoters is how many of the servers must vote even if they are draining.
func fewestVoters(servers int) int { return min(3, odd(servers)) }

func (s *voterPolicy) drains(m raftmeta.Member) bool { return s.draining[brokerOf(m.ID)] }

// odd is the largest odd number up to n, at least 1.
func odd(n int) int { return max(1, n-1+n%2) }

func (s *voterPolicy) isWell(m raftmeta.Member) bool { return s.servers[m.ID].well }

func (s *voterPolicy) stable(m raftmeta.Member) bool {
	r := s.servers[m.ID]
	return r.well && s.now.Sub(r.since) >= s.promoteAfter
}

func (s *voterPolicy) isRegistered(m raftmeta.Member) bool {
	return s.registered == nil || s.registered(brokerOf(m.ID))
}

// superfluous returns the reason to remove a server, or "" if it should stay.
func (s *voterPolicy) superfluous(m raftmeta.Member) string {
	r := s.servers[m.ID]
	if r.well || m.ID == s.self {
		return ""
	}
	if s.now.Sub(r.since) >= deadAfter {
		return "it has been away for days"
	}
	if !s.isRegistered(m) && (r.known || s.now.Sub(r.since) >= removedAfter) {
		return "its broker was removed"
	}
	for _, other := range s.members {
		if other.ID != m.ID && brokerOf(other.ID) == brokerOf(m.ID) && brokerOf(m.ID) >= 0 && s.servers[other.ID].well {
			return "its node is back on another directory"
		}
	}
	return ""
}

func (s *voterPolicy) mayRemove(m raftmeta.Member) bool {
	well := map[string]bool{}
	for id, r := range s.servers {
		well[id] = r.well
	}
	return !m.Voter || safeWithout(s.members, well, m.ID)
}

// safeWithout reports whether a majority of the voters other than gone is keeping up.
func safeWithout(members []raftmeta.Member, well map[string]bool, gone string) bool {
	voters, reachable := 0, 0
	for _, m := range members {
		if !m.Voter || m.ID == gone {
			continue
		}
		voters++
		if well[m.ID] {
			reachable++
		}
	}
	return voters > 0 && 2*reachable > voters
}
