package raftmeta

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// announcer holds a leader's pending commit announcements.
//
// A follower learns of a commit with the next entry. If none comes, it needs an empty request, and a new partition
// leader cannot serve until then. The library sends those on a timer, whether or not anything was committed, so a short
// timer would be most of an idle cluster's work. The inbox sends one only to a follower that waits for it.
type announcer struct {
	after time.Duration // without another entry

	mu      sync.Mutex // guards the fields below
	pending map[raft.ServerID]*time.Timer
	stopped bool
}

// announceLater is called with each request that a follower has accepted. If the follower now has entries that it does
// not know to be committed, it schedules an announcement, which the next request replaces.
func (in *inbox) announceLater(id raft.ServerID, target raft.ServerAddress, accepted *raft.AppendEntriesRequest) {
	empty := raft.AppendEntriesRequest{
		RPCHeader: accepted.RPCHeader, Term: accepted.Term, LeaderCommitIndex: accepted.LeaderCommitIndex,
		PrevLogEntry: accepted.PrevLogEntry, PrevLogTerm: accepted.PrevLogTerm,
	}
	if n := len(accepted.Entries); n > 0 {
		empty.PrevLogEntry, empty.PrevLogTerm = accepted.Entries[n-1].Index, accepted.Entries[n-1].Term
	}
	if empty.PrevLogEntry > empty.LeaderCommitIndex {
		in.schedule(id, target, empty, nil)
	}
}

// schedule replaces a follower's pending announcement. If previous is set, it replaces only that one.
func (in *inbox) schedule(id raft.ServerID, target raft.ServerAddress, empty raft.AppendEntriesRequest, previous *time.Timer) {
	a := &in.announcer
	a.mu.Lock()
	defer a.mu.Unlock()
	pending := a.pending[id]
	if a.stopped || previous != nil && previous != pending {
		return
	}
	if pending != nil {
		pending.Stop()
	}
	if a.pending == nil {
		a.pending = map[raft.ServerID]*time.Timer{}
	}
	var timer *time.Timer
	timer = time.AfterFunc(a.after, func() {
		a.mu.Lock()
		self := timer
		a.mu.Unlock()
		if in.announce(id, target, &empty) {
			in.schedule(id, target, empty, self)
		}
	})
	a.pending[id] = timer
}

// announce sends the commit index if it has risen, and reports whether the follower still waits for a higher one. After
// a failure it leaves the follower to the library.
func (in *inbox) announce(id raft.ServerID, target raft.ServerAddress, empty *raft.AppendEntriesRequest) (again bool) {
	r := in.raft.Load()
	if r == nil {
		return false
	}
	committed := min(r.CommitIndex(), empty.PrevLogEntry)
	if r.CurrentTerm() != empty.Term || r.State() != raft.Leader { // checked last: another leader may commit other entries
		return false
	}
	if committed > empty.LeaderCommitIndex {
		empty.LeaderCommitIndex = committed
		var response raft.AppendEntriesResponse
		if err := in.transport.AppendEntries(id, target, new(*empty), &response); err != nil || !response.Success {
			return false
		}
	}
	return committed < empty.PrevLogEntry
}

// stop cancels the pending announcements. One that is being sent ends when the transport is closed.
func (a *announcer) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = true
	for _, timer := range a.pending {
		timer.Stop()
	}
}
