package cluster

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// QuorumServer is a server of the Raft group of the metadata log.
type QuorumServer struct {
	Broker    int32
	Directory uuid.ID
	Voter     bool
	LastIndex int64 // of its log; -1: it did not respond
}

// Quorum lists the servers of the Raft group, and asks each for its last index. It works on any node, even without a
// leader.
func (n *Node) Quorum(ctx context.Context) ([]QuorumServer, error) {
	meta := n.metadata()
	members, err := meta.Members()
	if err != nil {
		return nil, err
	}
	servers := make([]QuorumServer, len(members))
	var asking errgroup.Group
	asking.SetLimit(8)
	for i, m := range members {
		asking.Go(func() error {
			servers[i] = n.quorumServer(ctx, meta, m)
			return nil
		})
	}
	_ = asking.Wait() // the goroutines never return an error
	return servers, nil
}

func (n *Node) quorumServer(ctx context.Context, meta *raftmeta.Node, m raftmeta.Member) QuorumServer {
	s := QuorumServer{Broker: -1, Voter: m.Voter, LastIndex: -1}
	if id, err := parseServerID(m.ID); err == nil {
		s.Broker, s.Directory = id.node, id.directory
	}
	if m.ID == meta.ServerID() {
		s.LastIndex = int64(meta.Progress().LastIndex)
	} else if p, err := n.progressOf(ctx, m.Server); err == nil {
		s.LastIndex = int64(p.LastIndex)
	}
	return s
}
