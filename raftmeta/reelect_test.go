package raftmeta

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// inVirtualCluster runs test on three nodes with the default timeouts.
func inVirtualCluster(t *testing.T, test func(t *testing.T, c *cluster, leader *Node)) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, func(o *Options) { o.Timeouts = clusterTimeouts })
		c.propose(t, &InitCluster{ClusterID: testID(1)})
		time.Sleep(time.Second)
		test(t, c, c.leader(t))
	})
}

// loseLease delays the responses to the leader until it steps down. Its requests still arrive.
func loseLease(t *testing.T, leader *Node) (resume func()) {
	resumed, release := context.WithCancel(t.Context())
	leader.transport.(*delayingTransport).delay.Store(new(func() { <-resumed.Done() }))
	for ctx := testContext(t); leader.IsLeader() && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	synctest.Wait()
	return func() { release(); synctest.Wait() }
}

func TestLeaderIsReelectedAtOnceAfterAShortPause(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		for i, round := range []struct {
			after     time.Duration
			reelected bool
		}{{0, true}, {reelectionWindow, true}, {time.Second, false}} {
			time.Sleep(round.after)
			term := leader.Term()
			loseLease(t, leader)()
			if got := leader.IsLeader() && leader.Term() == term+1; got != round.reelected {
				t.Fatalf("pause %d: reelected is %t, want %t", i+1, got, round.reelected)
			}
		}
		c.catchUp(t)
	})
}

func TestPartitionedLeaderStartsNoElection(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		term := leader.Term()
		for _, transport := range c.transports {
			transport.Disconnect(raft.ServerAddress(leader.id))
		}
		c.transports[leader.ServerID()].DisconnectAll()
		time.Sleep(5 * time.Second)
		if leader.IsLeader() || leader.Term() != term {
			t.Errorf("leader: %t, in term %d; want a follower in term %d, which cannot depose its successor", leader.IsLeader(), leader.Term(), term)
		}
	})
}

// A quorum has accepted the heartbeat, but a successor is elected before the responses arrive.
func TestLateResponsesDoNotDeposeASuccessor(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		term := leader.Term()
		resume := loseLease(t, leader)
		successor := c.other(leader)
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
		successor.inbox.deliver(raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}, RespChan: make(chan raft.RPCResponse, 1)})
		synctest.Wait()
		resume()
		wantLeader(t, successor, term+1)
	})
}

func TestLeadershipTransferIsNotUndone(t *testing.T) {
	inVirtualCluster(t, func(t *testing.T, c *cluster, leader *Node) {
		for range 10 {
			successor, term := c.other(leader), leader.Term()
			if err := leader.TransferLeadership(testContext(t), &Server{ID: successor.ServerID(), Address: successor.ServerID()}); err != nil {
				t.Fatal(err)
			}
			wantLeader(t, successor, term+1)
			leader = successor
		}
	})
}

func (c *cluster) other(than *Node) *Node {
	for _, n := range c.nodes {
		if n != than {
			return n
		}
	}
	return nil
}

func wantLeader(t *testing.T, n *Node, term uint64) {
	t.Helper()
	time.Sleep(2 * time.Second)
	if !n.IsLeader() || n.Term() != term {
		t.Fatalf("%s: leader is %t in term %d, want it to lead term %d", n.id, n.IsLeader(), n.Term(), term)
	}
}
