package raftmeta

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// delayingTransport calls a function, if one is set, between a heartbeat's response and its return to the library.
type delayingTransport struct {
	*raft.InmemTransport
	delay atomic.Pointer[func()]
}

func (d *delayingTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	err := d.InmemTransport.AppendEntries(id, target, request, response)
	if delay := d.delay.Load(); delay != nil && err == nil {
		(*delay)()
	}
	return err
}

// AppendEntriesPipeline offers none, like the network transport. A pipeline would bypass the delay.
func (*delayingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// When a paused leader resumes, it finds old responses in its sockets. They must not confirm its leadership.
func TestAResponseInFlightDoesNotConfirmTheLeader(t *testing.T) {
	c := newCluster(t)
	leader := c.leader(t)
	if err := leader.ConfirmLead(testContext(t)); err != nil || !leader.LedWithin(testDeadline) {
		t.Fatalf("a connected leader is not confirmed: %v", err)
	}
	held, hold := context.WithCancel(testContext(t))
	resumed, resume := context.WithCancel(testContext(t))
	defer resume()
	leader.transport.(*delayingTransport).delay.Store(new(func() { hold(); <-resumed.Done() }))
	<-held.Done()
	for _, transport := range c.transports {
		transport.DisconnectAll()
	}
	const pause = 100 * time.Millisecond
	time.Sleep(pause)
	time.AfterFunc(pause, resume) // once the library waits for responses
	ctx, cancel := context.WithTimeout(t.Context(), 4*pause)
	defer cancel()
	if leader.ConfirmLead(ctx) == nil {
		t.Error("an old response confirms the leader")
	}
	if leader.LedWithin(pause) {
		t.Error("an old response counts as recent")
	}
}

func TestOnlyRecentResponsesOfVotersMakeAQuorum(t *testing.T) {
	now := time.Now()
	servers := []raft.Server{{ID: "self"}, {ID: "a"}, {ID: "b"}, {ID: "learner", Suffrage: raft.Nonvoter}}
	var c confirmations
	if !c.quorumSince(now, "self", servers[:1]) {
		t.Error("the only voter is not a quorum")
	}
	for _, step := range []struct {
		id     raft.ServerID
		age    time.Duration
		quorum bool
	}{{"learner", 0, false}, {"removed", 0, false}, {"a", time.Second, false}, {"a", 0, true}, {"a", time.Second, true}} {
		c.add(step.id, now.Add(-step.age))
		if got := c.quorumSince(now, "self", servers); got != step.quorum {
			t.Errorf("after a response of %s to a request %v old: quorum = %v", step.id, step.age, got)
		}
	}
}
