package raftmeta

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
)

// Member is a server of the group as committed.
type Member struct {
	Server
	Voter bool
}

// Members lists the group's servers as this node knows them.
func (n *Node) Members() ([]Member, error) {
	future := n.raft.GetConfiguration()
	if err := future.Error(); err != nil {
		return nil, fmt.Errorf("read Raft configuration: %w", err)
	}
	var list []Member
	for _, s := range future.Configuration().Servers {
		list = append(list, Member{Server{ID: string(s.ID), Address: string(s.Address)}, s.Suffrage == raft.Voter})
	}
	return list, nil
}

// AddNonvoter lets a server follow the log without a vote; a known one gets the new address. Like all
// changes of the group it can be made on the leader only (ErrNotLeader elsewhere).
func (n *Node) AddNonvoter(ctx context.Context, s Server) error {
	return n.change(ctx, "add a server", func() raft.Future {
		return n.raft.AddNonvoter(raft.ServerID(s.ID), raft.ServerAddress(s.Address), 0, 0)
	})
}

// Promote gives a server a vote. It counts for the quorum at once, so it must have caught up (4.7).
func (n *Node) Promote(ctx context.Context, s Server) error {
	return n.change(ctx, "promote a server", func() raft.Future {
		return n.raft.AddVoter(raft.ServerID(s.ID), raft.ServerAddress(s.Address), 0, 0)
	})
}

// Demote takes a server's vote. It goes on following the log.
func (n *Node) Demote(ctx context.Context, id string) error {
	return n.change(ctx, "demote a server", func() raft.Future {
		return n.raft.DemoteVoter(raft.ServerID(id), 0, 0)
	})
}

// RemoveServer takes a server out of the group.
func (n *Node) RemoveServer(ctx context.Context, id string) error {
	return n.change(ctx, "remove a server", func() raft.Future {
		return n.raft.RemoveServer(raft.ServerID(id), 0, 0)
	})
}

// TransferLeadership transfers Raft leadership to the given server, or if that is nil, to the one with the longest log.
func (n *Node) TransferLeadership(ctx context.Context, to *Server) error {
	return n.change(ctx, "transfer leadership", func() raft.Future {
		raiseTo(&n.inbox.absences.transferTerm, n.raft.CurrentTerm())
		if to == nil {
			return n.raft.LeadershipTransfer()
		}
		return n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Address))
	})
}

func (n *Node) change(ctx context.Context, what string, change func() raft.Future) error {
	err := n.ask(ctx, change)
	switch {
	case err == nil:
		return nil
	case notProposed(err):
		return fmt.Errorf("%s: %w: %w", what, ErrNotLeader, err)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// Term returns Raft's current term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }
