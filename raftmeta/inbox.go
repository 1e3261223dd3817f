package raftmeta

import (
	"io"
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
	requests chan raft.RPC               // to the library's main loop
	answered atomic.Pointer[time.Time]   // time of the last heartbeat that the inbox handled without the library
	term     atomic.Uint64               // the highest term of a heartbeat that had to wait for the main loop
	seen     atomic.Uint64               // the highest term of another server's request or response
	led      atomic.Uint64               // the last term in which this node was the leader
	resigned atomic.Pointer[resignation] // see Node.Resign; nil for never
	raft     atomic.Pointer[raft.Raft]   // nil while the library starts

	electionTimeout time.Duration // as configured; see RequestVote
	lastWithLeader  atomic.Uint64 // the last term whose leader this node has known
	reconfiguring   sync.Mutex

	confirmed confirmations
	announcer announcer
	absences  absences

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
func (in *inbox) start(r *raft.Raft, config *raft.Config) {
	in.electionTimeout = config.ElectionTimeout
	in.lastWithLeader.Store(r.CurrentTerm())
	in.raft.Store(r)
	r.RegisterObserver(raft.NewObserver(nil, false, in.noteLeader))
	in.transport.SetHeartbeatHandler(in.heartbeat)
	in.running.Go(func() { in.reelect(config) })
	in.running.Go(func() {
		for {
			select {
			case rpc := <-in.transport.Consumer():
				in.receive(rpc)
			case <-in.closed:
				return
			}
		}
	})
}

func (in *inbox) receive(rpc raft.RPC) {
	r := in.raft.Load()
	// The log may lack the entries up to this index. They are committed, so they match those of every later leader.
	covered := min(in.base.index.Load(), r.AppliedIndex())
	switch request := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		raiseTo(&in.seen, request.Term)
	case *raft.AppendEntriesRequest:
		raiseTo(&in.seen, request.Term)
		rpc.Command = correctAppend(*request, covered)
	case *raft.InstallSnapshotRequest:
		raiseTo(&in.seen, request.Term)
		if request.LastLogIndex < covered { // the library would restart from that index, and miss the later entries
			_, err := io.Copy(io.Discard, rpc.Reader)
			term := r.CurrentTerm()
			rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: request.Term == term}, err)
			return
		}
	}
	in.deliver(rpc)
}

func correctAppend(request raft.AppendEntriesRequest, covered uint64) *raft.AppendEntriesRequest {
	// The library would commit up to the end of its own log, where a deposed leader's entries may still be.
	last := request.PrevLogEntry + uint64(len(request.Entries))
	request.LeaderCommitIndex = min(request.LeaderCommitIndex, last)
	// The library would look for covered entries in the log, reject the request, and receive snapshots endlessly.
	if request.PrevLogEntry <= covered {
		request.Entries = request.Entries[min(covered, last)-request.PrevLogEntry:]
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
	return &request
}

func (in *inbox) deliver(rpc raft.RPC) {
	select {
	case in.requests <- rpc:
	case <-in.closed:
	}
}

// heartbeat responds in place of a busy main loop if the term stays the same. Otherwise a slow sync on the followers
// would cost the leader its lease.
func (in *inbox) heartbeat(rpc raft.RPC) {
	r, request := in.raft.Load(), rpc.Command.(*raft.AppendEntriesRequest)
	raiseTo(&in.seen, request.Term)
	select {
	case in.requests <- rpc:
		return
	default:
	}
	if request.Term != r.CurrentTerm() || r.State() != raft.Follower {
		raiseTo(&in.term, request.Term)
		in.deliver(rpc)
		return
	}
	in.answered.Store(new(time.Now()))
	rpc.Respond(&raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      request.Term, LastLog: r.LastIndex(), Success: true,
	}, nil)
}

// lastContact is when the library or the inbox last heard from a leader.
func (in *inbox) lastContact() time.Time {
	last := in.raft.Load().LastContact()
	if answered := in.answered.Load(); answered != nil && answered.After(last) {
		return *answered
	}
	return last
}

// superseded reports whether a newer leader exists than the main loop knows of. A stalled disk can block that loop for a
// long time.
func (in *inbox) superseded() bool { return in.term.Load() > in.raft.Load().CurrentTerm() }

// AppendEntries sends nothing for a past term. The library may have read the request's entries while a new leader
// replaced them, so they could be a mix of two logs.
func (in *inbox) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	if r := in.raft.Load(); r != nil && request.Term < r.CurrentTerm() {
		*response = raft.AppendEntriesResponse{Term: r.CurrentTerm()} // which ends the replication
		return nil
	}
	if in.hasResigned(request.Term) {
		return errResigned
	}
	sent := time.Now()
	if err := in.transport.AppendEntries(id, target, request, response); err != nil {
		if request.PrevLogEntry > 0 || len(request.Entries) > 0 { // not a heartbeat
			in.awaitReturn(id, target, request.Term)
		}
		return err
	}
	in.absences.reached(id)
	raiseTo(&in.seen, response.Term)
	if response.Term == request.Term {
		in.confirmed.add(id, sent)
	}
	if response.Success {
		in.announceLater(id, target, request)
	}
	return nil
}

// Close is called by the library's shutdown.
func (in *inbox) Close() error {
	in.closing.Do(func() { close(in.closed) })
	in.announcer.stop()
	in.running.Wait()
	return in.transport.Close()
}

func raiseTo(value *atomic.Uint64, least uint64) {
	for old := value.Load(); old < least && !value.CompareAndSwap(old, least); {
		old = value.Load()
	}
}
