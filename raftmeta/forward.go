package raftmeta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Forward sends an entry to the Raft leader, and returns the result of its ApplyEntry. If the error wraps ErrNotLeader,
// the entry was not proposed. After any other error, the outcome is unknown.
type Forward func(ctx context.Context, leader Server, entry []byte) (Committed, error)

// Committed identifies a committed entry. Term is 0 if the leader's term changed during the commit.
type Committed struct{ Index, Term uint64 }

const (
	// leaderTimeout is how long a proposal waits for a leader. An election takes about a second.
	leaderTimeout = 5 * time.Second
	leaderPoll    = 10 * time.Millisecond
	// forwardWait bounds one attempt to have the leader commit an entry, and the wait to apply it here.
	forwardWait = 10 * time.Second
	// forwardTimeout is how long an attempt may run before a change of leader cancels it. A leader that hands over
	// gracefully responds within that time.
	forwardTimeout = 500 * time.Millisecond
	// maxCommitted is the capacity of the queue for tell, which skips entries that are already known to be committed.
	maxCommitted = 64
	// farBehind is a lag, in entries, that a healthy follower never has.
	farBehind = 64
	// entryWait is the longest that the leader takes to send its own commit notification.
	entryWait = 20 * time.Millisecond
	// outcomesKept is how many recent entries have their outcomes remembered.
	outcomesKept = 4096
)

// ApplyEntry commits an entry that another server has forwarded, and returns its position. It fails with ErrNotLeader if
// this server is not the leader, and with ErrCorrupt or ErrUnsupportedCommand if it cannot decode the entry. Any other
// failure is ErrOutcomeUnknown.
func (n *Node) ApplyEntry(ctx context.Context, entry []byte) (Committed, error) {
	if _, _, err := decodeEntry(entry); err != nil {
		return Committed{}, err
	}
	var future raft.ApplyFuture
	term := n.raft.CurrentTerm()
	err := n.ask(ctx, func() raft.Future {
		future = n.raft.Apply(entry, 0)
		return future
	})
	if err != nil {
		_, err = entryOutcomes(nil, err, 0)
		return Committed{}, err
	}
	if term != n.raft.CurrentTerm() {
		term = 0
	}
	return Committed{future.Index(), term}, nil
}

// committedBy is an entry that the leader has committed for this server, which may not have applied it yet.
type committedBy struct {
	leader Server
	entry  Committed
}

// apply commits an entry and returns the local state machine's response.
func (n *Node) apply(entry []byte) (any, error) {
	response, err := n.commit(entry)
	if by, far := response.(committedBy); far {
		return n.appliedHere(by)
	}
	return response, err
}

// commit commits an entry. It returns the state machine's response, or a committedBy if the entry was forwarded. It
// retries until a leader accepts the entry.
func (n *Node) commit(entry []byte) (any, error) {
	patience := time.NewTimer(leaderTimeout)
	defer patience.Stop()
	for {
		response, err := n.commitOnce(entry)
		if !notProposed(err) || n.forward == nil {
			return response, err
		}
		select {
		case <-patience.C:
			return nil, err
		case <-n.closed:
			return nil, err
		case <-time.After(leaderPoll):
		}
	}
}

func notProposed(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

func (n *Node) commitOnce(entry []byte) (any, error) {
	leader, known := n.Leader()
	switch {
	case n.forward == nil || n.IsLeader():
		return n.applyHere(entry)
	case !known || leader.ID == string(n.id):
		return nil, raft.ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(n.life, forwardWait)
	defer cancel()
	defer time.AfterFunc(forwardTimeout, func() { n.awaitSuccessor(ctx, leader); cancel() }).Stop()
	committed, err := n.forward(ctx, leader, entry)
	if err != nil {
		return nil, err
	}
	return committedBy{leader, committed}, nil
}

// awaitSuccessor returns when another server leads, or ctx ends. A leader that hangs or is partitioned away neither
// responds nor closes its connections, and all later proposals of this node wait behind the entry that was sent to it.
func (n *Node) awaitSuccessor(ctx context.Context, of Server) {
	for {
		if leader, known := n.Leader(); known && leader.ID != of.ID {
			return
		}
		select {
		case <-time.After(leaderPoll):
		case <-ctx.Done():
			return
		}
	}
}

// appliedHere waits until this node has applied an entry, and returns the state machine's response.
func (n *Node) appliedHere(by committedBy) (any, error) {
	n.tellSoon(by)
	ctx, cancel := context.WithTimeout(n.life, forwardWait)
	defer cancel()
	return n.outcomes.wait(ctx, by.entry.Index)
}

func (n *Node) tellSoon(by committedBy) {
	select {
	case n.committed <- by:
	default: // the queue is full, so wait for the leader's own notification
	}
}

// tellAll calls tell for the entries that appliedHere and Reach wait for. It runs in its own goroutine, because a server
// may be unable to reach its own advertised address, and a call then blocks until transportTimeout.
func (n *Node) tellAll() {
	for {
		select {
		case by := <-n.committed:
			if n.tell(by) && n.awaitEntry(by.entry.Index) {
				n.tell(by)
			}
		case <-n.closed:
			return
		}
	}
}

// awaitEntry waits for an entry whose commit notification arrived before the entry itself, unless a later notification
// comes. It polls, because the Raft library does not signal when its last index advances.
func (n *Node) awaitEntry(index uint64) (there bool) {
	for end := time.Now().Add(entryWait); n.raft.LastIndex() < index; time.Sleep(time.Millisecond) {
		if len(n.committed) > 0 || time.Now().After(end) {
			return false
		}
	}
	return true
}

// tell notifies the local Raft library that an entry is committed, 10 ms before the leader would announce it.
// It sends the same message as the leader, with the entry's term, so the library ignores it if its log has a different
// entry there.
//
// The library also counts the message as contact with the leader, which LastContact reports. That is accurate, because
// the leader has just responded to this node or sent it the entry.
func (n *Node) tell(by committedBy) (ignored bool) {
	behind := n.raft.LastIndex()+farBehind < by.entry.Index // it would ignore the message
	if by.entry.Term == 0 || behind || n.raft.CommitIndex() >= by.entry.Index {
		return false
	}
	id, at := raft.ServerID(by.leader.ID), raft.ServerAddress(by.leader.Address)
	request := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: n.transport.EncodePeer(id, at)},
		Term:      by.entry.Term, PrevLogEntry: by.entry.Index, PrevLogTerm: by.entry.Term, LeaderCommitIndex: by.entry.Index,
	}
	var response raft.AppendEntriesResponse
	if err := n.transport.AppendEntries(n.id, n.transport.LocalAddr(), request, &response); err != nil {
		n.log.Debug("the leader has to say itself what is committed", "err", err)
		return false
	}
	return !response.Success
}

// applyHere commits an entry as the leader.
func (n *Node) applyHere(entry []byte) (any, error) {
	var future raft.ApplyFuture // read only after the result has been received
	err := n.await(context.Background(), func() raft.Future {
		future = n.raft.Apply(entry, 0) // no timeout here, because the callers' contexts limit the wait (4.3)
		return future
	})
	if err != nil {
		return nil, err
	}
	return future.Response(), nil
}

// outcomes remembers the outcomes of the newest entries. All nodes compute the same ones, so a node that forwarded an
// entry needs only its index from the leader.
type outcomes struct {
	mu    sync.Mutex // guards the fields below
	ring  [outcomesKept]entryOutcome
	last  uint64        // index applied last
	moved chan struct{} // closed when last rises
}

type entryOutcome struct {
	index    uint64
	outcomes []outcome
}

func newOutcomes() *outcomes { return &outcomes{moved: make(chan struct{})} }

// note remembers entries that were applied, in order, up to last.
func (o *outcomes) note(entries []entryOutcome, last uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range entries {
		o.ring[e.index%outcomesKept] = e
	}
	o.last = max(o.last, last)
	close(o.moved)
	o.moved = make(chan struct{})
}

// next returns a channel that is closed when another entry is applied. For a nil outcomes, it is never closed.
func (o *outcomes) next() <-chan struct{} {
	if o == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.moved
}

// wait returns the outcomes of the entry at index once it is applied here.
func (o *outcomes) wait(ctx context.Context, index uint64) ([]outcome, error) {
	for {
		o.mu.Lock()
		kept, last, moved := o.ring[index%outcomesKept], o.last, o.moved
		o.mu.Unlock()
		switch {
		case kept.index == index:
			return kept.outcomes, nil
		case last >= index: // a snapshot took the place of the entry
			return nil, fmt.Errorf("entry %d was committed, but its result is not available on this node", index)
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for entry %d to be applied here: %w", index, ctx.Err())
		}
	}
}
