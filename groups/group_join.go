package groups

import (
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// joinEvent is a JoinGroup whose session timeout has been validated.
type joinEvent struct {
	JoinRequest
	newID        string // the id for a member that has none yet
	maxSize      int
	initialDelay time.Duration
	reply        func(JoinReply)
}

func (e *joinEvent) session() time.Duration {
	return time.Duration(e.SessionTimeout) * time.Millisecond
}

func (e *joinEvent) rebalance() time.Duration {
	if e.RebalanceTimeout < 0 {
		return e.session()
	}
	return time.Duration(e.RebalanceTimeout) * time.Millisecond
}

func (e *joinEvent) refuse(err error, fx *effects) { fx.join(e.reply, joinError(err, e.MemberID)) }

func (e *joinEvent) apply(g *group, now time.Time, fx *effects) {
	switch {
	case g.consumers != nil:
		g.joinConsumers(now, e, fx)
	case !g.admits(e.MemberID, e.maxSize):
		delete(g.pending, e.MemberID)
		if m := g.members[e.MemberID]; m != nil {
			g.forget(m)
		}
		e.refuse(errGroupMaxSizeReached, fx)
	case !g.supports(e.ProtocolType, e.Protocols):
		e.refuse(errInconsistentGroupProtocol, fx)
	case e.MemberID == "":
		g.joinNew(now, e, fx)
	default:
		g.joinKnown(now, e, fx)
	}
	g.advanceRound(now, fx)
}

// admits reports whether there is room for the joining member. During a rebalance only the members that have rejoined
// count, so if the limit was lowered below the group's size, the last to rejoin are removed.
func (g *group) admits(memberID string, maxSize int) bool {
	m := g.members[memberID]
	switch g.state {
	case Empty:
		return true
	case PreparingRebalance:
		return m != nil && m.join != nil || g.awaiting < maxSize
	default:
		return m != nil || len(g.members) < maxSize
	}
}

// joinNew handles a member without an ID. From version 4 on, a dynamic member gets an ID and must rejoin with it, so
// that a join whose response was lost leaves no member behind (KIP-394).
func (g *group) joinNew(now time.Time, e *joinEvent, fx *effects) {
	switch old := g.statics[e.InstanceID]; {
	case old != nil:
		g.replaceStatic(now, e, old, fx)
	case e.InstanceID != "" || e.Version < 4:
		g.addMember(now, e, e.newID, fx)
	default:
		g.requireMemberID(now, e, fx)
	}
}

func (g *group) requireMemberID(now time.Time, e *joinEvent, fx *effects) {
	if len(g.pending) >= maxPending {
		e.refuse(errCoordinatorLoadInProgress, fx)
		return
	}
	if g.pending == nil {
		g.pending = map[string]time.Time{}
	}
	g.pending[e.newID] = now.Add(e.session())
	fx.join(e.reply, joinError(errMemberIDRequired, e.newID))
}

// joinKnown handles a join that has a member ID.
func (g *group) joinKnown(now time.Time, e *joinEvent, fx *effects) {
	if _, ok := g.pending[e.MemberID]; ok && e.InstanceID == "" {
		g.addMember(now, e, e.MemberID, fx)
		return
	}
	if err := g.check(e.MemberID, e.InstanceID); err != nil {
		e.refuse(err, fx)
		return
	}
	m := g.members[e.MemberID]
	// An unchanged member that repeats its join, perhaps because the response was lost, gets the same response without
	// a rebalance. The leader of a Stable group is the exception: it rejoins to request a new assignment, for example
	// after seeing new partitions.
	if m.offers(e.Protocols) && (g.state == CompletingRebalance || g.state == Stable && m.id != g.leader) {
		m.renew(now)
		fx.join(e.reply, g.joined(m))
		return
	}
	what := "a member joined with other protocols or topics"
	if m.offers(e.Protocols) {
		what = "the group's leader asked for a new assignment"
	}
	g.update(m, e)
	g.setJoin(now, m, e.reply, fx)
	g.prepareRebalance(now, e.initialDelay, m.because(what, e.Reason), fx)
}

func (g *group) addMember(now time.Time, e *joinEvent, id string, fx *effects) {
	m := &member{
		id: id, instanceID: e.InstanceID,
		fresh: true, expires: now.Add(newMemberJoinTimeout),
		join: e.reply,
	}
	if len(g.members) == 0 {
		g.protocolType = e.ProtocolType
	}
	if g.leader == "" {
		g.leader = id
	}
	delete(g.pending, id)
	g.insert(m)
	g.update(m, e)
	g.round.grew = true
	g.prepareRebalance(now, e.initialDelay, m.because("a new member joined", e.Reason), fx)
}

// update stores the member's details from a join.
func (g *group) update(m *member, e *joinEvent) {
	m.clientID, m.clientHost = e.ClientID, e.ClientHost
	m.session, m.rebalance = e.session(), e.rebalance()
	g.setProtocols(m, e.Protocols)
}

// replaceStatic lets a restarted static member replace its previous instance (KIP-345). In Stable, the other members
// are unaffected as long as the same protocol is selected. The new ID must be durable before the member learns it, or
// it would be unknown after a coordinator restart. A delayed save of this generation could overwrite it, so if one is
// possible the next generation begins.
func (g *group) replaceStatic(now time.Time, e *joinEvent, old *member, fx *effects) {
	if g.state != Stable || g.generation <= g.floor || g.voteWith(old, e.Protocols) != g.protocol {
		m := g.takeOver(now, e, old, fx)
		g.setJoin(now, m, e.reply, fx)
		g.prepareRebalance(now, e.initialDelay, m.because("a static member came back", e.Reason), fx)
		return
	}
	next := g.snapshot()
	for i := range next.Members {
		if next.Members[i].ID == old.id {
			replaceDurable(&next.Members[i], e)
		}
	}
	if next.Leader == old.id {
		next.Leader = e.newID
	}
	g.start(&operation{kind: opSave, group: next, finish: func(now time.Time, err error, fx *effects) {
		if err != nil { // the previous instance remains the member
			e.refuse(clientError(err), fx)
			return
		}
		g.noteSaved(next)
		formerLeader := g.leader
		m := g.takeOver(now, e, old, fx)
		fx.join(e.reply, g.returned(m, formerLeader, e.Version))
	}}, fx)
}

// returned builds the reply to a static member that rejoined a Stable group. If it is the leader it must not compute a
// new assignment, which would never be distributed. Version 9 has a flag for that (KIP-814). Older versions get the
// leader's former ID, so that the member considers itself a follower.
func (g *group) returned(m *member, formerLeader string, version int16) JoinReply {
	r := g.joined(m)
	if version >= 9 {
		r.SkipAssignment = m.id == g.leader
		return r
	}
	r.Leader, r.Members = formerLeader, nil
	return r
}

// takeOver replaces old with the joining static member, which gets old's assignment. Requests still waiting under the
// old ID are fenced.
func (g *group) takeOver(now time.Time, e *joinEvent, old *member, fx *effects) *member {
	g.answerJoin(now, old, joinError(errFencedInstanceID, old.id), fx)
	g.answerSync(now, old, SyncReply{Err: errFencedInstanceID}, fx)
	m := old // same place in order, statics and support; only the id is new
	delete(g.members, old.id)
	if g.leader == old.id {
		g.leader = e.newID
	}
	m.id = e.newID
	g.members[m.id] = m
	g.update(m, e)
	if m.fresh {
		m.expires = now.Add(newMemberJoinTimeout)
	}
	m.renew(now)
	return m
}

// voteWith returns the result of vote if m offered these protocols.
func (g *group) voteWith(m *member, protocols []raftmeta.GroupProtocol) string {
	current := m.protocols
	g.setProtocols(m, protocols)
	defer g.setProtocols(m, current)
	return g.vote()
}

// prepareRebalance starts a rebalance, unless one is in progress, and records its cause for the log. Members that are
// waiting for an assignment, which will no longer come, are asked to rejoin.
func (g *group) prepareRebalance(now time.Time, initialDelay time.Duration, why cause, fx *effects) {
	if g.state == PreparingRebalance {
		return
	}
	fx.begun = append(fx.begun, rebalance{cause: why, from: g.state, generation: g.generation})
	for _, m := range g.order {
		g.answerSync(now, m, SyncReply{Err: errRebalanceInProgress}, fx)
	}
	timeout := g.rebalanceTimeout()
	g.round = round{deadline: now.Add(timeout)}
	if g.state == Empty {
		g.round = round{
			deadline: now.Add(initialDelay), initial: true, delay: initialDelay,
			remaining: max(timeout-initialDelay, 0),
		}
	}
	g.state = PreparingRebalance
	g.syncBy, g.retryAt = time.Time{}, time.Time{} // the rebalance supersedes any pending save
	g.advanceRound(now, fx)
}

// advanceRound ends the join phase if it is due. An initial rebalance ends after its delays. Any other ends when all
// members have joined and no issued member ID is unused, or else at its deadline.
func (g *group) advanceRound(now time.Time, fx *effects) {
	if g.state != PreparingRebalance {
		return
	}
	r := &g.round
	due := !now.Before(r.deadline)
	if r.initial && due && r.grew && r.remaining > 0 {
		more := min(r.delay, r.remaining)
		r.deadline, r.remaining, r.grew = now.Add(more), r.remaining-more, false
		return
	}
	complete := !r.initial && g.awaiting == len(g.members) && len(g.pending) == 0
	if due || complete {
		g.completeJoin(now, fx)
	}
}

// completeJoin ends the join phase, and removes the dynamic members that did not join. Static members stay until their
// session expires. If only those are left, the join phase continues.
func (g *group) completeJoin(now time.Time, fx *effects) {
	for i := len(g.order) - 1; i >= 0; i-- {
		if m := g.order[i]; m.join == nil && m.instanceID == "" {
			g.forget(m)
		}
	}
	if len(g.members) > 0 && !g.electJoined() {
		g.round = round{deadline: now.Add(max(g.rebalanceTimeout(), minRoundExtension))}
		return
	}
	fx.rebalances++
	g.generation = max(g.generation, g.floor) + 1
	if len(g.members) == 0 {
		g.becomeEmpty(now, fx)
		return
	}
	g.state = CompletingRebalance
	g.emptySince = 0
	g.protocol = g.vote()
	g.syncBy = now.Add(g.rebalanceTimeout())
	for _, m := range g.order {
		m.synced, m.assignment = false, nil
		if m.join != nil {
			m.fresh = false
			g.answerJoin(now, m, g.joined(m), fx)
		}
	}
}

// electJoined ensures that the leader is a member that has joined, if there is one.
func (g *group) electJoined() bool {
	if g.members[g.leader].join != nil {
		return true
	}
	for _, m := range g.order {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}
