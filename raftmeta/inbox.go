package raftmeta

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// transport is what both the network and the in-memory transport of the library implement.
type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// inbox is the transport that the library sees. It delivers requests so that the library follows the Raft paper where
// it otherwise would not (replication.md 4.13).
type inbox struct {
	transport
	base     *logBase
	requests chan raft.RPC             // to the library's main loop
	answered atomic.Pointer[time.Time] // the last heartbeat that the library did not see

	closing sync.Once
	closed  chan struct{}
	running sync.WaitGroup
}

func newInbox(t transport, base *logBase) *inbox {
	return &inbox{transport: t, base: base, requests: make(chan raft.RPC), closed: make(chan struct{})}
}

// Consumer implements raft.Transport.
func (in *inbox) Consumer() <-chan raft.RPC { return in.requests }

// SetHeartbeatHandler ignores the library's handler, which changes the term while the main loop runs. A deposed leader
// could then append an entry in its successor's term, and would keep it in place of the successor's.
func (in *inbox) SetHeartbeatHandler(func(raft.RPC)) {}

// start delivers requests to r until Close.
func (in *inbox) start(r *raft.Raft) {
	in.transport.SetHeartbeatHandler(func(rpc raft.RPC) { in.heartbeat(rpc, r) })
	in.running.Go(func() {
		for {
			select {
			case rpc := <-in.transport.Consumer():
				if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
					rpc.Command = in.corrected(*request)
				}
				in.deliver(rpc)
			case <-in.closed:
				return
			}
		}
	})
}

func (in *inbox) deliver(rpc raft.RPC) {
	select {
	case in.requests <- rpc:
	case <-in.closed:
	}
}

// heartbeat responds in place of a busy main loop if the term stays the same. Otherwise a slow sync on the followers
// would cost the leader its lease.
func (in *inbox) heartbeat(rpc raft.RPC, r *raft.Raft) {
	select {
	case in.requests <- rpc:
		return
	default:
	}
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || request.Term != r.CurrentTerm() || r.State() != raft.Follower {
		in.deliver(rpc)
		return
	}
	in.answered.Store(new(time.Now()))
	rpc.Respond(&raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      request.Term, LastLog: r.LastIndex(), Success: true,
	}, nil)
}

// lastContact is when r or the inbox last heard from a leader.
func (in *inbox) lastContact(r *raft.Raft) time.Time {
	last := r.LastContact()
	if answered := in.answered.Load(); answered != nil && answered.After(last) {
		return *answered
	}
	return last
}

func (in *inbox) corrected(request raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	// The library would commit up to the end of its own log, where a deposed leader's entries may still be.
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, request.PrevLogEntry+uint64(len(request.Entries)))
	// If its log reaches the snapshot's last entry, the library looks for that entry only in the log. It would reject
	// the request, and receive the same snapshot again and again.
	if in.base.endsAt(request.PrevLogEntry, request.PrevLogTerm) {
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
	return &request
}

// Close is called by the library's shutdown.
func (in *inbox) Close() error {
	in.closing.Do(func() { close(in.closed) })
	in.running.Wait()
	return in.transport.Close()
}
