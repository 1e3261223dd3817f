package raftmeta

import (
	"context"
	"time"
)

// Await waits until the metadata of this node are as wanted, and reports whether they are. It gives up at a time, and with ctx.
func (n *Node) Await(ctx context.Context, until time.Time, wanted func(*Image) bool) bool {
	if wanted(n.Image()) {
		return true
	}
	changes := n.Subscribe()
	defer changes.Close()
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	for !wanted(n.Image()) {
		select {
		case <-changes.Changed():
			changes.Take()
		case <-timer.C:
			return wanted(n.Image()) // on a busy machine the change and the time may both have come
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// reachPoll is how often Reach looks whether an entry has come.
const reachPoll = 500 * time.Microsecond

// Reach returns once this node has applied an entry that another has. It does not wait for the leader to say that the entry is committed; see tell.
func (n *Node) Reach(ctx context.Context, entry Committed) error {
	for told, pause := false, reachPoll; ; pause = min(pause+pause/4, leaderPoll) {
		moved := n.outcomes.next()
		if n.Image().Index() >= entry.Index {
			return nil
		}
		if !told && n.raft.CurrentTerm() == entry.Term && n.raft.LastIndex() >= entry.Index {
			if leader, known := n.Leader(); known && leader.ID != string(n.id) { // of that term or a later one, which makes the message void
				n.tellSoon(committedBy{leader, entry})
				told = true
			}
		}
		select {
		case <-moved:
		case <-time.After(pause):
		case <-n.closed:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
