package raftmeta

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// confirmations records when each server last accepted this node as its leader. It keeps the time at which the request
// was sent, because a response can wait in a socket for as long as this process is paused.
type confirmations struct {
	mu   sync.Mutex
	sent map[raft.ServerID]time.Time
}

func (c *confirmations) add(id raft.ServerID, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent == nil {
		c.sent = map[raft.ServerID]time.Time{}
	}
	if sent.After(c.sent[id]) { // heartbeats and entries overtake each other
		c.sent[id] = sent
	}
}

// quorumSince reports whether most voters, self included, have accepted a request that was sent at since or later.
func (c *confirmations) quorumSince(since time.Time, self raft.ServerID, servers []raft.Server) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	voters, confirmed := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ID == self || !c.sent[s.ID].Before(since) {
			confirmed++
		}
	}
	return 2*confirmed > voters
}

// ConfirmLead returns once most voters have accepted this node as their leader, in response to requests sent after the
// call. IsLeader alone stays true on a paused node until it hears of its successor.
func (n *Node) ConfirmLead(ctx context.Context) error {
	// VerifyLeader sends a round of heartbeats, but also counts nonvoters and responses that were already in flight.
	// It can succeed without any round trip, so a retry waits a moment.
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		if err := n.ask(ctx, func() raft.Future { return n.raft.VerifyLeader() }); err != nil {
			return fmt.Errorf("confirm the lead: %w", err)
		}
		if n.confirmedSince(began) {
			return nil
		}
	}
}

// LedWithin reports whether this node is the leader, and had no successor yet at some time within the last d.
func (n *Node) LedWithin(d time.Duration) bool {
	return n.IsLeader() && n.confirmedSince(time.Now().Add(-d))
}

func (n *Node) confirmedSince(since time.Time) bool {
	members := n.raft.GetConfiguration()
	return members.Error() == nil && n.inbox.confirmed.quorumSince(since, n.id, members.Configuration().Servers)
}
