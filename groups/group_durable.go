package groups

import (
	"errors"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// emptySaveRetry is the pause before an emptied group is saved again after a failure. Until then the
// Store still has its last members, which costs no more than their sessions after a restart.
const emptySaveRetry = time.Second

// restoreGroup rebuilds a group from the Store. A group with members is Stable, because a rebalance in progress is
// never saved. Each member gets a full session (replication.md 18.2), since it may have been sending heartbeats while
// there was no coordinator. The Store has no record of a rebalance that did not end in a save, so the members of such a
// generation are rejected and rejoin.
func restoreGroup(s *raftmeta.Group, now time.Time) *group {
	g := newGroup(s.Tenant, s.ID)
	g.generation = s.Generation
	g.noteSaved(s)
	g.protocolType, g.protocol, g.leader = s.ProtocolType, s.Protocol, s.Leader
	g.emptySince = s.EmptySince
	for i := range s.Members {
		d := &s.Members[i]
		g.insert(&member{
			id: d.ID, instanceID: d.InstanceID, clientID: d.ClientID, clientHost: d.ClientHost,
			session:    time.Duration(d.SessionTimeout) * time.Millisecond,
			rebalance:  time.Duration(d.RebalanceTimeout) * time.Millisecond,
			protocols:  d.Protocols,
			assignment: d.Assignment,
			expires:    now.Add(time.Duration(d.SessionTimeout) * time.Millisecond),
			synced:     true,
		})
	}
	switch {
	case s.Consumer != nil:
		g.consumers, g.protocol = restoreConsumers(s, now), ""
	case len(g.order) > 0 && s.Protocol == "": // see downgrade
		g.state, g.leader, g.round = PreparingRebalance, g.order[0].id, round{deadline: now.Add(g.rebalanceTimeout())}
		return g
	}
	if s.HasMembers() {
		g.state = Stable
	}
	return g
}

// noteSaved remembers what the Store has.
func (g *group) noteSaved(s *raftmeta.Group) {
	g.saved, g.witness = s.Generation, ""
	if len(s.Members) > 0 {
		g.witness = s.Members[0].ID
	}
}

// snapshot is the group as the Store should have it.
func (g *group) snapshot() *raftmeta.Group {
	s := &raftmeta.Group{
		Tenant: g.tenant, ID: g.id, Generation: g.generation,
		ProtocolType: g.protocolType, Protocol: g.protocol, Leader: g.leader,
		EmptySince: g.emptySince,
	}
	for _, m := range g.order {
		s.Members = append(s.Members, raftmeta.GroupMember{
			ID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost,
			SessionTimeout:   int32(m.session / time.Millisecond),
			RebalanceTimeout: int32(m.rebalance / time.Millisecond),
			Protocols:        m.protocols,
			Assignment:       m.assignment,
		})
	}
	return s
}

// replaceDurable is the version of takeOver for the saved form of a member.
func replaceDurable(d *raftmeta.GroupMember, e *joinEvent) {
	d.ID, d.ClientID, d.ClientHost = e.newID, e.ClientID, e.ClientHost
	d.SessionTimeout = e.SessionTimeout
	d.RebalanceTimeout = int32(e.rebalance() / time.Millisecond)
	d.Protocols = e.Protocols
}

// becomeEmpty ends a rebalance that has no members left. The group becomes empty even if that cannot be saved now,
// because there is no request to reject.
func (g *group) becomeEmpty(now time.Time, fx *effects) {
	g.state = Empty
	g.protocol, g.leader = "", ""
	g.emptySince = now.UnixMilli()
	g.saveEmpty(fx)
}

func (g *group) saveEmpty(fx *effects) {
	g.retryAt = time.Time{}
	next := g.snapshot()
	g.start(&operation{kind: opSave, group: next, repeats: true, finish: func(now time.Time, err error, _ *effects) {
		if err != nil {
			g.retryAt = now.Add(emptySaveRetry)
			g.floor = g.generation
			return
		}
		g.noteSaved(next)
	}}, fx)
}

// uncertainGeneration is the highest generation that a save may still write to the Store after g has left memory; 0 if no
// save can.
func (g *group) uncertainGeneration() int32 {
	switch {
	case g.op == nil:
	case g.op.group != nil:
		return max(g.floor, g.op.group.Generation)
	case g.op.change != nil:
		return max(g.floor, g.op.change.Epoch)
	}
	return g.floor
}

// unused reports whether g can be dropped without losing anything. That is so if it was deleted, or never had more than
// member IDs that have since expired.
func (g *group) unused() bool {
	return g.state == Dead || g.saved < 0 && g.generation == 0 && g.idle()
}

// idle reports whether g is Empty and has nothing pending, so that the copy in the Store, if there is one, is
// equivalent.
func (g *group) idle() bool {
	return g.state == Empty && g.op == nil && len(g.pending) == 0 && g.commits == 0 && g.retryAt.IsZero()
}

// clientError maps a Store error to the error for clients. A rejection of the request itself is passed through. Any
// other error becomes COORDINATOR_NOT_AVAILABLE, which makes clients look up the coordinator and retry.
func clientError(err error) error {
	switch {
	case err == nil:
		return nil
	case deposed(err):
		return errNotCoordinator
	}
	if no, ok := errors.AsType[raftmeta.Rejection](err); ok {
		switch no {
		case raftmeta.ErrUnknownMember, raftmeta.ErrIllegalGeneration, raftmeta.ErrUnknownGroup, raftmeta.ErrNonEmptyGroup,
			raftmeta.ErrUnknownTopic, raftmeta.ErrUnknownPartition, raftmeta.ErrGroupType, raftmeta.ErrOwesDeadLetters:
			return no
		}
	}
	return errCoordinatorNotAvailable
}
