package raftmeta

import (
	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/internal/base/invariant"
)

// A candidate and its voter each sync three writes. If that takes longer than the election timeout, every election is replaced by the
// next. So the timeout doubles for each term that has ended without a leader.

// maxDoublings bounds the election timeout at 32 times the configured one, which is 12.8 s by default.
const maxDoublings = 5

// noteLeader restores the election timeout once there is a leader. It is the filter of an observer, and lets nothing pass.
func (in *inbox) noteLeader(o *raft.Observation) bool {
	if seen, is := o.Data.(raft.LeaderObservation); is && seen.LeaderID != "" {
		in.lastWithLeader.Store(o.Raft.CurrentTerm())
		in.reconfigure(func(c *raft.ReloadableConfig) { c.ElectionTimeout = in.electionTimeout })
	}
	return false
}

// RequestVote implements raft.Transport. The library applies a new timeout from the next election on.
func (in *inbox) RequestVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	in.reconfigure(func(c *raft.ReloadableConfig) {
		if last := in.lastWithLeader.Load(); request.Term > last+1 {
			c.ElectionTimeout = in.electionTimeout << min(request.Term-last-1, maxDoublings)
		}
	})
	return in.transport.RequestVote(id, target, request, response)
}

// reconfigure changes the library's config, unless that is still starting.
func (in *inbox) reconfigure(change func(*raft.ReloadableConfig)) {
	r := in.raft.Load()
	if r == nil {
		return
	}
	in.reconfiguring.Lock()
	defer in.reconfiguring.Unlock()
	config := r.ReloadableConfig()
	change(&config)
	err := r.ReloadConfig(config)
	invariant.Check(err == nil, "the Raft library rejects its own config: %v", err)
}
