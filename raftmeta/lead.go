package raftmeta

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// ProposeAsLeader is Propose for the controller. It uses this node's own Raft leadership or fails with ErrNotLeader,
// and is never forwarded. A deposed leader's decision must not reach the log through its successor, which makes its own
// decisions (replication.md 4.4, I23).
func (n *Node) ProposeAsLeader(ctx context.Context, cmd Command) (Result, error) {
	command, err := n.Image().prepare(cmd)
	if err != nil {
		return Result{}, fmt.Errorf("propose: %w", err)
	}
	var future raft.ApplyFuture // read only after the result has been received
	err = n.ask(ctx, func() raft.Future {
		future = n.raft.Apply(appendToEntry(beginEntry(stamp{}), command), 0)
		return future
	})
	var response any
	if err == nil {
		response = future.Response()
	}
	outcomes, err := entryOutcomes(response, err, 1)
	if err != nil {
		return Result{}, err
	}
	return outcomes[0].result, outcomes[0].err
}

// ServerID is this node's Raft identity.
func (n *Node) ServerID() string { return string(n.id) }

// LastContact is when this node last heard from a leader of the group: now if it leads, zero if never.
func (n *Node) LastContact() time.Time {
	if n.IsLeader() {
		return time.Now()
	}
	return n.inbox.lastContact()
}

// Progress describes the end of a server's log.
type Progress struct {
	Term         uint64 // Raft's current term
	LastIndex    uint64 // of its log, committed or not
	AppliedIndex uint64
}

// Progress reads a few counters; unlike Stats it touches no disk.
func (n *Node) Progress() Progress {
	return Progress{Term: n.raft.CurrentTerm(), LastIndex: n.raft.LastIndex(), AppliedIndex: n.raft.AppliedIndex()}
}

// Writing returns how long the current write of the metadata log has been running, or 0 if none is.
func (n *Node) Writing() time.Duration { return n.store.Writing() }
