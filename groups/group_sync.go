package groups

import "time"

// syncEvent is a SyncGroup.
type syncEvent struct {
	SyncRequest
	reply func(SyncReply)
}

// refuse never returns COORDINATOR_LOAD_IN_PROGRESS, because old clients do not expect it here.
func (e *syncEvent) refuse(err error, fx *effects) {
	if err == errCoordinatorLoadInProgress {
		err = errRebalanceInProgress
	}
	fx.sync(e.reply, SyncReply{Err: err})
}

func (e *syncEvent) apply(g *group, now time.Time, fx *effects) {
	if g.consumers != nil {
		fx.sync(e.reply, g.consumers.sync(now, e))
		return
	}
	if err := g.checkSync(e); err != nil {
		e.refuse(err, fx)
		return
	}
	m := g.members[e.MemberID]
	m.synced = true
	m.renew(now)
	g.endSyncWait()
	if g.state == Stable {
		fx.sync(e.reply, g.synced(m))
		return
	}
	g.answerSync(now, m, SyncReply{Err: errRebalanceInProgress}, fx) // the member sent SyncGroup twice
	m.sync = e.reply
	if m.id == g.leader {
		g.saveAssignment(e.Assignments, fx)
	}
}

func (g *group) checkSync(e *syncEvent) error {
	if err := g.checkGeneration(e.MemberID, e.InstanceID, e.Generation); err != nil {
		return err
	}
	// KIP-559: reject a sync for another protocol, whose assignment the member would misread. A group that has just
	// converted from the consumer protocol has no protocol until its rebalance ends.
	if e.Version >= 5 && g.protocol != "" && (e.ProtocolType != g.protocolType || e.Protocol != g.protocol) {
		return errInconsistentGroupProtocol
	}
	if g.state == PreparingRebalance {
		return errRebalanceInProgress
	}
	return nil
}

// endSyncWait cancels the sync timeout once all members have synced.
func (g *group) endSyncWait() {
	for _, m := range g.order {
		if !m.synced {
			return
		}
	}
	g.syncBy = time.Time{}
}

func (g *group) synced(m *member) SyncReply {
	return SyncReply{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// saveAssignment makes the leader's assignment durable, then moves the group to Stable, and only then sends the
// assignment to the members. Members that the leader omitted get an empty one. If the save fails, no member sees the
// assignment: waiting members must rejoin, and the group starts a rebalance whose generation cannot be confused with a
// saved one.
func (g *group) saveAssignment(list []MemberAssignment, fx *effects) {
	assigned := make(map[string][]byte, len(list))
	for _, a := range list {
		assigned[a.MemberID] = a.Assignment
	}
	next := g.snapshot()
	for i := range next.Members {
		next.Members[i].Assignment = assigned[next.Members[i].ID]
	}
	leader := g.members[g.leader]
	g.start(&operation{kind: opSave, group: next, finish: func(now time.Time, err error, fx *effects) {
		if err != nil {
			for _, m := range g.order {
				g.answerSync(now, m, SyncReply{Err: clientError(err)}, fx)
			}
			g.prepareRebalance(now, 0, leader.because("the leader's assignment could not be saved", ""), fx)
			return
		}
		g.noteSaved(next)
		g.state = Stable
		for _, m := range g.order {
			m.assignment = assigned[m.id]
			g.answerSync(now, m, g.synced(m), fx)
		}
	}}, fx)
}
