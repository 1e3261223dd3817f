package raftmeta

import (
	"context"
	"time"
)

// Await waits until wanted accepts this node's image, and reports whether it did. It gives up at until, or when ctx
// ends.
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
			return wanted(n.Image()) // on a busy machine, the change may have arrived together with the deadline
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// reachPoll is how often Reach checks for the entry.
const reachPoll = 500 * time.Microsecond

// Reach waits until this node has applied an entry that another node has seen committed. It does not wait for the
// leader's commit notification; see tell.
func (n *Node) Reach(ctx context.Context, entry Committed) error {
	for told, pause := false, reachPoll; ; pause = min(pause+pause/4, leaderPoll) {
		moved := n.outcomes.next()
		if n.Image().Index() >= entry.Index {
			return nil
		}
		if !told && n.raft.CurrentTerm() == entry.Term && n.raft.LastIndex() >= entry.Index {
			if leader, known := n.Leader(); known && leader.ID != string(n.id) { // a leader of a later term makes the library ignore the message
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
