package raftmeta

import (
	"time"

	"github.com/hashicorp/raft"
)

// A node starts at most one reelection within reelectionWindow, so that another soon replaces a leader that keeps losing its lease.
const reelectionWindow = 5 * time.Second

// reelect runs until Close. When this node has lost its lease but a quorum still follows it, it starts the next election
// at once. The library would wait for a follower's timeout, so a pause of 300 ms would cost a second without a leader
// (replication.md 4.10).
func (in *inbox) reelect(config *raft.Config) {
	r := in.raft.Load()
	steppedDown := make(chan raft.Observation, 1)
	r.RegisterObserver(raft.NewObserver(steppedDown, false, func(o *raft.Observation) bool {
		state, ok := o.Data.(raft.RaftState)
		if ok && state == raft.Leader {
			in.led.Store(r.CurrentTerm()) // the main loop calls the filter, so the term cannot change meanwhile
		}
		return ok && state == raft.Follower
	}))
	header := raft.RPCHeader{ProtocolVersion: config.ProtocolVersion, ID: []byte(config.LocalID), Addr: in.EncodePeer(config.LocalID, in.LocalAddr())}
	patience := 2 * config.HeartbeatTimeout // by then this node's own timeout has started an election
	var last time.Time
	for {
		select {
		case <-steppedDown:
		case <-in.closed:
			return
		}
		term := r.CurrentTerm()
		if time.Since(last) < reelectionWindow || !in.ledNewestTerm(term) {
			continue
		}
		if in.stillFollowed(raft.AppendEntriesRequest{RPCHeader: header, Term: term}, patience) && in.ledNewestTerm(term) {
			last = time.Now()
			config.Logger.Warn("a quorum responds again after the lease expired, starting an election", "term", term+1)
			in.deliver(raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}, RespChan: make(chan raft.RPCResponse, 1)})
		}
	}
}

// ledNewestTerm reports whether this node has stepped down as the leader of term, and knows of no later term. An election
// at any other time would depose a successor.
func (in *inbox) ledNewestTerm(term uint64) bool {
	r := in.raft.Load()
	return in.led.Load() == term && in.seen.Load() <= term && r.CurrentTerm() == term && r.State() == raft.Follower
}

// stillFollowed sends one more heartbeat, and reports whether most voters accept it in time. It takes the place of a
// pre-vote, and also restarts their timeouts, so that they do not split the vote.
func (in *inbox) stillFollowed(heartbeat raft.AppendEntriesRequest, timeout time.Duration) bool {
	self, isVoter := raft.ServerID(heartbeat.ID), false
	var others []raft.Server
	for _, s := range in.raft.Load().GetConfiguration().Configuration().Servers {
		switch {
		case s.Suffrage != raft.Voter:
		case s.ID == self:
			isVoter = true
		default:
			others = append(others, s)
		}
	}
	if !isVoter || len(others) == 0 { // the only voter cannot have lost its lease
		return false
	}
	accepted := make(chan struct{}, len(others))
	for _, s := range others {
		in.running.Go(func() {
			var response raft.AppendEntriesResponse
			if err := in.AppendEntries(s.ID, s.Address, new(heartbeat), &response); err == nil && response.Success {
				accepted <- struct{}{}
			}
		})
	}
	expired := time.After(timeout)
	for range (len(others) + 1) / 2 { // with this node, a majority
		select {
		case <-accepted:
		case <-expired:
			return false
		case <-in.closed:
			return false
		}
	}
	return true
}
