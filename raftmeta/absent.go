package raftmeta

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// After each failed request to a follower the library doubles its pause, up to 10 s, and sleeps it out even if the follower has
// returned. Its heartbeats have a pause of their own, which stays short. So the inbox withholds the failure of a request until a
// heartbeat has reached the follower. The library then counts one failure for an absence of any length.

// absencePoll is how often a withheld failure checks whether it is due.
const absencePoll = 50 * time.Millisecond

// absences is ready for use as the zero value.
type absences struct {
	// transferTerm is the last term in which a leadership transfer began. No failure is withheld for the rest of that term: a
	// transfer queues behind the request to its target, and blocks all proposals meanwhile.
	transferTerm atomic.Uint64
	// returned has a *atomic.Bool for each follower with a withheld failure. A heartbeat that succeeds sets it.
	returned sync.Map
}

func (a *absences) reached(id raft.ServerID) {
	if returned, ok := a.returned.Load(id); ok {
		returned.(*atomic.Bool).Store(true)
	}
}

// awaitReturn waits until a follower responds, or the library no longer replicates to that server and address in that term.
func (in *inbox) awaitReturn(id raft.ServerID, target raft.ServerAddress, term uint64) {
	returned := new(atomic.Bool)
	in.absences.returned.Store(id, returned)
	defer in.absences.returned.CompareAndDelete(id, returned)
	ticker := time.NewTicker(absencePoll)
	defer ticker.Stop()
	for !returned.Load() && in.absences.transferTerm.Load() < term && in.replicatesTo(id, target, term) {
		<-ticker.C
	}
}

func (in *inbox) replicatesTo(id raft.ServerID, target raft.ServerAddress, term uint64) bool {
	r := in.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id && s.Address == target })
}

// InstallSnapshot implements raft.Transport.
func (in *inbox) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader,
) error {
	err := in.transport.InstallSnapshot(id, target, request, response, data)
	if err != nil {
		in.awaitReturn(id, target, request.Term)
	}
	return err
}
