package raftmeta

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// errResigned fails the requests with which this server would stay or become the leader.
var errResigned = errors.New("this server has resigned as the leader")

// resignation is the last time that a server gave up leading.
type resignation struct {
	term  uint64
	until time.Time // when it may stand for election again
}

// Resign gives up the leadership of a term, and does not stand for election during pause. Unlike a transfer, it needs neither the
// disk nor the library's main loop, which may be blocked on the disk: the server stops sending heartbeats, and the others elect
// a successor. It keeps voting and following. The pause is bounded, so the group recovers even if no other server can win.
func (n *Node) Resign(term uint64, pause time.Duration) {
	n.inbox.resigned.Store(&resignation{term, time.Now().Add(pause)})
}

// hasResigned reports whether this server has given up leading a term.
func (in *inbox) hasResigned(term uint64) bool {
	r := in.resigned.Load()
	return r != nil && r.term == term
}

// RequestPreVote implements raft.WithPreVote. Every election but that of a transfer begins with it.
func (in *inbox) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse,
) error {
	if r := in.resigned.Load(); r != nil && time.Now().Before(r.until) {
		return errResigned
	}
	return in.transport.RequestPreVote(id, target, request, response)
}
