package raftmeta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Forward sends an entry to the server that leads the group, which is to answer with what its ApplyEntry
// returns. An error that wraps ErrNotLeader says that the entry was not proposed; after any other its
// outcome is unknown.
type Forward func(ctx context.Context, leader Server, entry []byte) (Committed, error)

// Committed names an entry that the group committed. Term is 0 if the leader's changed meanwhile.
type Committed struct{ Index, Term uint64 }

const (
	// leaderPatience is how long an entry waits for a leader that would take it. An election takes a second.
	leaderPatience = 5 * time.Second
	leaderPoll     = 10 * time.Millisecond
	// forwardWait bounds one attempt to have the leader commit an entry, and the wait to apply it here.
	forwardWait = 10 * time.Second
	// forwardPatience is how long an attempt runs before a new leader ends it. A leader that hands over responds sooner.
	forwardPatience = 500 * time.Millisecond
	// maxCommitted is how many entries can wait for tell. It does nothing for those that are known by their turn.
	maxCommitted = 64
	// farBehind is more entries than can be on their way into the log of a server that keeps up.
	farBehind = 64
	// entryWait is how long the leader takes at most to say by itself what is committed.
	entryWait = 20 * time.Millisecond
	// outcomesKept is how many entries back a forwarded one can be before what it came to is forgotten.
	outcomesKept = 4096
)

// ApplyEntry commits an entry that another server forwards, and says where it is. It fails with
// ErrNotLeader if this server does not lead, ErrCorrupt or ErrUnsupportedCommand if the entry holds what
// no server of this release sends, and else with ErrOutcomeUnknown.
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

// committedBy is an entry that the leader committed for this server, which may have to apply it yet.
type committedBy struct {
	leader Server
	entry  Committed
}

// apply commits an entry and returns what the fsm of this node made of it.
func (n *Node) apply(entry []byte) (any, error) {
	response, err := n.commit(entry)
	if by, far := response.(committedBy); far {
		return n.appliedHere(by)
	}
	return response, err
}

// commit commits an entry, and returns what the fsm made of it, or committedBy if that happened through the leader. An entry
// that was not proposed is tried again until a leader takes it.
func (n *Node) commit(entry []byte) (any, error) {
	patience := time.NewTimer(leaderPatience)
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
	defer time.AfterFunc(forwardPatience, func() { n.awaitSuccessor(ctx, leader); cancel() }).Stop()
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

// appliedHere waits until this node has applied an entry, and returns what its fsm made of it.
func (n *Node) appliedHere(by committedBy) (any, error) {
	n.tellSoon(by)
	ctx, cancel := context.WithTimeout(n.life, forwardWait)
	defer cancel()
	return n.outcomes.wait(ctx, by.entry.Index)
}

func (n *Node) tellSoon(by committedBy) {
	select {
	case n.committed <- by:
	default: // the leader will say it
	}
}

// tellAll tells what appliedHere and Reach wait for. It is a goroutine of its own, as a server may not reach the address that others
// know it by, and then what it sends itself is under way until transportTimeout.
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

// tell lets the library of this server know what its leader would tell it 10 to 20 ms later (CommitTimeout): that an entry
// is committed. The message is the leader's own, with the entry's true term, by which a server that holds another
// entry there, or none yet, knows to ignore it.
//
// The library also takes it for a sign of life of the leader, which LastContact tells and cluster.Node's Isolated and
// OutOfTouch go by. That is true: the leader has answered this node, or sent it the entry, a moment ago.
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
	var future raft.ApplyFuture // written before the answer comes, read only after
	err := n.await(context.Background(), func() raft.Future {
		future = n.raft.Apply(entry, 0) // the senders' contexts bound the waiting, the library none (4.3)
		return future
	})
	if err != nil {
		return nil, err
	}
	return future.Response(), nil
}

// outcomes remembers what the newest entries came to on this node. Every node computes the same from the
// same log, so a proposer that went through the leader needs to learn nothing but the entry's index.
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

// next is closed when more is applied. Without outcomes it never is.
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
