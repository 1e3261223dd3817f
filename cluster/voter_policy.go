package cluster

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// voterPolicy decides who votes in the Raft group (replication.md 4.7). It has no clock and no goroutine.
//
// hashicorp's raft-autopilot is not used for this: it has no bound for the number of voters, removes a
// server the moment it looks dead, wants the raft.Raft that raftmeta keeps to itself, and keeps goroutines
// that outlive a term. Its hook for another policy is all of what is here.
//
//   - The number of voters aimed at is odd: 1, 3 or 5, as many as there are servers that keep up. A second
//     or fourth vote would make the majority larger and survive no more failures.
//   - While the number is odd, a further vote makes the majority larger. A server gets it after it has kept up
//     for some time: should it fail the next moment, the group would be worse off than without it.
//   - While the number is even, a voter is missing, and a further vote leaves the majority as it is. The first
//     server that has caught up gets it at once, for until then one more failure may stop the cluster for good.
//   - A dead voter keeps its vote for three days: it may be a machine in repair, and each removal takes the
//     group closer to losing its majority. An operator can remove it any time. It goes at once when its node
//     is back on another directory and has caught up, for then it never comes back (its node id is taken), and
//     when its broker is removed: its vote only makes majorities harder, and another server may be waiting for it.
//   - Nobody is removed unless most of the remaining voters keep up.
//
// One change at a time: what follows is decided on what the group has become. A node that lost its directory so
// takes its seat again in two steps, whoever is the controller by then:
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
	// registered tells whether the table knows a broker; nil takes all for registered.
	registered func(broker int32) bool
}

type serverRecord struct {
	well  bool
	since time.Time // when well became what it is, as far as this leader has seen
	known bool      // the table has had its broker since this leader looks
}

// deadAfter is how long a server must have been away before it is removed without being asked.
const deadAfter = 72 * time.Hour

// removedAfter is how long a server whose broker nobody has seen registered must have been away: one that joins is in
// the group a moment before it registers.
const removedAfter = 30 * time.Second

type voterChange struct {
	server raftmeta.Server
	remove bool // else promote
	reason string
}

func newVoterPolicy(self string, voters int, promoteAfter time.Duration) *voterPolicy {
	return &voterPolicy{self: self, voters: voters, promoteAfter: promoteAfter, servers: map[string]*serverRecord{}}
}

// observe takes one round of questions.
func (s *voterPolicy) observe(members []raftmeta.Member, well map[string]bool, now time.Time) {
	s.now, s.members = now, members
	for _, m := range members {
		r := s.servers[m.ID]
		if r == nil || r.well != well[m.ID] {
			r = &serverRecord{well: well[m.ID], since: now, known: r != nil && r.known}
			s.servers[m.ID] = r
		}
		r.known = r.known || s.isRegistered(m)
	}
	for id := range s.servers {
		if !slices.ContainsFunc(members, func(m raftmeta.Member) bool { return m.ID == id }) {
			delete(s.servers, id)
		}
	}
}

// next is the one change that is due, if any.
func (s *voterPolicy) next() (voterChange, bool) {
	votes, well := 0, 0
	for _, m := range s.members {
		if m.Voter {
			votes++
		}
		if m.Voter && s.servers[m.ID].well || s.stable(m) {
			well++
		}
	}
	if votes%2 == 0 && votes < s.voters {
		if m, ok := s.candidate(func(m raftmeta.Member) bool { return s.servers[m.ID].well }); ok {
			return voterChange{m.Server, false, "a voter is missing, and it has caught up"}, true
		}
	}
	for _, voter := range []bool{true, false} { // dead voters first: they cost the group its safety, the others only tidiness
		for _, m := range s.members {
			if m.Voter != voter {
				continue
			}
			if reason := s.superfluous(m); reason != "" && s.mayRemove(m) {
				return voterChange{m.Server, true, reason}, true
			}
		}
	}
	if votes < odd(min(s.voters, well)) {
		if m, ok := s.candidate(s.stable); ok {
			return voterChange{m.Server, false, "it keeps up"}, true
		}
	}
	return voterChange{}, false
}

// candidate is the server with the lowest node id of those that have no vote and are fit for one.
func (s *voterPolicy) candidate(fit func(raftmeta.Member) bool) (first raftmeta.Member, ok bool) {
	for _, m := range s.members {
		if !m.Voter && fit(m) && (!ok || brokerOf(m.ID) < brokerOf(first.ID)) {
			first, ok = m, true
		}
	}
	return first, ok
}

// odd is the largest odd number up to n, at least 1.
func odd(n int) int { return max(1, n-1+n%2) }

func (s *voterPolicy) stable(m raftmeta.Member) bool {
	r := s.servers[m.ID]
	return r.well && s.now.Sub(r.since) >= s.promoteAfter
}

func (s *voterPolicy) isRegistered(m raftmeta.Member) bool {
	return s.registered == nil || s.registered(brokerOf(m.ID))
}

// superfluous says why a server should go, "" if it should not.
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

// safeWithout tells whether most of the voters that remain without one keep up.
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
