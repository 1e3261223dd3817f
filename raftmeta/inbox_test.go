package raftmeta

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-stream/chronik/raftmeta/raftstore"
)

type loopbackStream struct{ net.Listener }

func (loopbackStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(address), timeout)
}

func listenOnLoopback(t *testing.T) loopbackStream {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return loopbackStream{l}
}

// follower is a nonvoting node. The test acts as its leaders over TCP.
type follower struct {
	*Node
	t      *testing.T
	leader *raft.NetworkTransport
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}

func openFollower(t *testing.T, o Options) *follower {
	t.Helper()
	o.Bootstrap, o.Stream = nil, listenOnLoopback(t)
	n, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	f := &follower{n, t, raft.NewNetworkTransport(listenOnLoopback(t), 0, time.Minute, io.Discard)}
	t.Cleanup(func() {
		if err := errors.Join(n.Close(), f.leader.Close()); err != nil {
			t.Error(err)
		}
	})
	return f
}

// send adds count entries of its term to the request, and expects the follower to accept it.
func (f *follower) send(request raft.AppendEntriesRequest, count uint64) {
	f.t.Helper()
	request.RPCHeader = leaderHeader
	for i := range count {
		request.Entries = append(request.Entries, &raft.Log{Index: request.PrevLogEntry + 1 + i, Term: request.Term, Type: raft.LogBarrier})
	}
	var response raft.AppendEntriesResponse
	if err := f.leader.AppendEntries(f.id, f.transport.LocalAddr(), &request, &response); err != nil || !response.Success {
		f.t.Errorf("the follower rejected %d entries after %d in term %d (error: %v)", count, request.PrevLogEntry, request.Term, err)
	}
}

// install sends a snapshot that ends at last.
func (f *follower) install(term uint64, last Committed) {
	f.t.Helper()
	var data bytes.Buffer
	if err := writeSnapshot(&data, f.Image()); err != nil {
		f.t.Fatal(err)
	}
	request := &raft.InstallSnapshotRequest{
		RPCHeader: leaderHeader, SnapshotVersion: raft.SnapshotVersionMax, Term: term, Size: int64(data.Len()),
		LastLogIndex: last.Index, LastLogTerm: last.Term, Configuration: raft.EncodeConfiguration(raft.Configuration{}),
	}
	var response raft.InstallSnapshotResponse
	if err := f.leader.InstallSnapshot(f.id, f.transport.LocalAddr(), request, &response, &data); err != nil || !response.Success {
		f.t.Fatalf("the follower rejected the snapshot (error: %v)", err)
	}
}

// wantLog compares the terms of the first entries, by index, as fmt prints a map.
func (f *follower) wantLog(want string) {
	f.t.Helper()
	terms := map[uint64]uint64{}
	for index := range uint64(20) {
		if entry := (raft.Log{}); f.store.GetLog(index, &entry) == nil {
			terms[index] = entry.Term
		}
	}
	if got := fmt.Sprint(terms); got != want {
		f.t.Errorf("the log has %s, want %s", got, want)
	}
}

// hookedStore calls a function before each append.
type hookedStore struct {
	raftstore.Store
	before func()
}

func (s hookedStore) StoreLogs(logs []*raft.Log) error {
	s.before()
	return s.Store.StoreLogs(logs)
}

func TestHeartbeatsDuringASlowSync(t *testing.T) {
	syncing, synced := make(chan struct{}), make(chan struct{})
	o := aloneOptions(t, t.TempDir())
	o.wrapStore = func(s raftstore.Store) raftstore.Store { return hookedStore{s, func() { close(syncing); <-synced }} }
	f := openFollower(t, o)
	var requests sync.WaitGroup
	requests.Go(func() { f.send(raft.AppendEntriesRequest{Term: 1}, 1) })
	<-syncing

	before := time.Now()
	f.send(raft.AppendEntriesRequest{Term: 1}, 0)
	if f.LastContact().Before(before) {
		t.Error("a heartbeat of the current term did not count as contact")
	}

	responded := make(chan struct{})
	requests.Go(func() { f.send(raft.AppendEntriesRequest{Term: 2}, 0); close(responded) })
	select {
	case <-responded:
		t.Errorf("a heartbeat of a new term bypassed the main loop; the term is %d", f.Term())
	case <-time.After(300 * time.Millisecond):
	}
	close(synced)
	requests.Wait()
	if f.Term() != 2 {
		t.Errorf("the term is %d, want 2", f.Term())
	}
}

func TestFollowerCommitsOnlyEntriesThatMatchTheLeader(t *testing.T) {
	f := openFollower(t, aloneOptions(t, t.TempDir()))
	f.send(raft.AppendEntriesRequest{Term: 1}, 5)
	for count := range uint64(3) {
		f.send(raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 2, PrevLogTerm: 1, LeaderCommitIndex: 4}, count)
		if got := f.raft.CommitIndex(); got != 2+count {
			t.Errorf("committed through entry %d, want %d", got, 2+count)
		}
	}
}

func TestSnapshotReplacesAConflictingLog(t *testing.T) {
	for _, stale := range []uint64{3, 5, 8} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("entries=%d,restart=%t", stale, restart), func(t *testing.T) {
				o := aloneOptions(t, t.TempDir())
				f := openFollower(t, o)
				f.send(raft.AppendEntriesRequest{Term: 1}, stale)
				f.install(2, Committed{Index: 5, Term: 2})
				if restart {
					if err := f.Close(); err != nil {
						t.Fatal(err)
					}
					f = openFollower(t, o)
				}
				f.send(raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 5, PrevLogTerm: 2}, 1)
				f.wantLog("map[6:2]")
			})
		}
	}
}

func TestSnapshotKeepsAMatchingLog(t *testing.T) {
	f := openFollower(t, aloneOptions(t, t.TempDir()))
	f.send(raft.AppendEntriesRequest{Term: 1}, 3)
	f.install(2, Committed{Index: 2, Term: 1})
	f.wantLog("map[1:1 2:1 3:1]")
}

// The transport's goroutines outlive Close. A write to the closed store would be fatal.
func TestHeartbeatAfterCloseIsNotFatal(t *testing.T) {
	o := aloneOptions(t, t.TempDir())
	o.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	f := openFollower(t, o)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	request := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: 2}
	f.inbox.heartbeat(raft.RPC{Command: request})
	if f.Term() != 0 {
		t.Errorf("the term of a closed node changed to %d", f.Term())
	}
}

// A leader that has lost a response repeats what the follower may have compacted since.
func TestFollowerSkipsWhatItsOwnSnapshotCovers(t *testing.T) {
	o := aloneOptions(t, t.TempDir())
	o.TrailingLogs = 1
	f := openFollower(t, o)
	f.send(raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: 4}, 6)
	for ctx := testContext(t); f.Stats().Snapshot.Index != 4; {
		if err := f.Snapshot(ctx); err != nil {
			t.Fatal(err)
		}
	}
	f.wantLog("map[5:1 6:1]")
	f.install(1, Committed{Index: 2, Term: 1})
	if f.raft.AppliedIndex() != 4 {
		t.Errorf("an old snapshot took the follower back to entry %d", f.raft.AppliedIndex())
	}
	for count := range uint64(6) {
		f.send(raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 2, PrevLogTerm: 1}, count)
	}
	f.wantLog("map[5:1 6:1 7:1]")
	f.send(raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 4, PrevLogTerm: 1}, 1)
	f.wantLog("map[5:2]")
}

func TestLeaderWithAStalledDiskLearnsOfItsSuccessor(t *testing.T) {
	var stall atomic.Bool
	syncing, synced := make(chan struct{}), make(chan struct{})
	o := aloneOptions(t, t.TempDir())
	o.wrapStore = func(s raftstore.Store) raftstore.Store {
		return hookedStore{s, func() {
			if stall.Swap(false) {
				close(syncing)
				<-synced
			}
		}}
	}
	n := openReady(t, o)
	stall.Store(true)
	n.raft.Barrier(0)
	<-syncing

	term, response := n.Term(), make(chan raft.RPCResponse, 1)
	go n.inbox.heartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: term + 1}, RespChan: response})
	for ctx := testContext(t); n.IsLeader() && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	if _, known := n.Leader(); known || n.IsLeader() {
		t.Error("the node still acts as the leader")
	}
	close(synced)
	<-response
	var rejected raft.AppendEntriesResponse
	err := n.inbox.AppendEntries("other", "other", &raft.AppendEntriesRequest{Term: term}, &rejected)
	if err != nil || rejected.Success || rejected.Term <= term {
		t.Errorf("replicating for a past term: got %+v and %v, want a rejection with the new term", rejected, err)
	}
}
