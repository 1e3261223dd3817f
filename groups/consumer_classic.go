package groups

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// A classic member in a group of the consumer protocol acts as a follower whose leader is the coordinator. Its
// generation is its member epoch. A heartbeat response asks it to rejoin. The join reports what it owns, moves it
// toward its target, and completes without waiting for other members. The sync then fetches its partitions.

// joinConsumers handles a JoinGroup.
func (g *group) joinConsumers(now time.Time, e *joinEvent, fx *effects) {
	c := g.consumers
	if c.share {
		e.refuse(errInconsistentGroupProtocol, fx)
		return
	}
	if len(c.members) == 0 && e.MemberID == "" {
		g.downgrade(e, fx)
		return
	}
	_, pending := g.pending[e.MemberID]
	p, owned, err := c.checkJoin(e, pending)
	if err != nil {
		e.refuse(err, fx)
		return
	}
	if e.MemberID == "" && e.InstanceID == "" && e.Version >= 4 {
		g.requireMemberID(now, e, fx)
		return
	}
	delete(g.pending, e.MemberID)
	m, err := c.admit(now, cmp.Or(e.MemberID, e.newID), p, fx)
	if err != nil {
		e.refuse(err, fx)
		return
	}
	c.retarget(now, fx)
	c.reconcile(now, m, joinEpoch, owned)
	m.heard = now
	if !m.revoking() {
		c.demand(now, m) // the member must now send SyncGroup
	}
	r := JoinReply{Generation: m.Epoch, ProtocolType: consumerProtocolType, Protocol: p.Protocols[0].Name, MemberID: m.ID}
	c.answerOnceSaved(e, func() { e.reply(r) })
}

// checkJoin decodes and validates a member's join. The classic members must have a protocol in common, in case they
// become the only members.
func (c *consumerGroup) checkJoin(e *joinEvent, pending bool) (p raftmeta.ConsumerProfile, owned claim, err error) {
	if e.MemberID != "" && (!pending || e.InstanceID != "") {
		if _, err := c.findClassic(e.MemberID, e.InstanceID); err != nil {
			return p, nil, err
		}
	} else if !c.config.Upgrade && !c.config.Downgrade {
		return p, nil, errInconsistentGroupProtocol
	}
	if e.ProtocolType != consumerProtocolType || !slices.ContainsFunc(e.Protocols, c.allOffer) {
		return p, nil, errInconsistentGroupProtocol
	}
	p, owned, err = c.classicProfile(&member{
		instanceID: e.InstanceID, clientID: e.ClientID, clientHost: e.ClientHost, session: e.session(), rebalance: e.rebalance(), protocols: e.Protocols,
	})
	if err != nil {
		return p, nil, errInconsistentGroupProtocol
	}
	return p, owned, nil
}

func (c *consumerGroup) allOffer(p raftmeta.GroupProtocol) bool {
	for _, m := range c.members {
		if m.Classic() && !m.offers(p.Name) {
			return false
		}
	}
	return true
}

func (m *reader) offers(protocol string) bool {
	return slices.ContainsFunc(m.Protocols, func(p raftmeta.GroupProtocol) bool { return p.Name == protocol })
}

func (c *consumerGroup) findClassic(memberID, instanceID string) (*reader, error) {
	m, err := c.find(memberID, instanceID)
	if err == nil && !m.Classic() {
		return nil, errUnknownMemberID
	}
	return m, err
}

// hearClassic checks a classic member's generation, and renews its session.
func (c *consumerGroup) hearClassic(now time.Time, memberID, instanceID string, generation int32) (*reader, error) {
	m, err := c.findClassic(memberID, instanceID)
	switch {
	case err != nil:
		return nil, err
	case generation > m.Epoch:
		return nil, errIllegalGeneration
	case generation < m.Epoch: // it missed its join response, and can rejoin without losing its partitions
		return nil, errRebalanceInProgress
	}
	m.heard = now
	return m, nil
}

// sync handles a SyncGroup.
func (c *consumerGroup) sync(now time.Time, e *syncEvent) SyncReply {
	m, err := c.hearClassic(now, e.MemberID, e.InstanceID, e.Generation)
	switch {
	case err != nil:
		return SyncReply{Err: err}
	case e.Version >= 5 && (e.ProtocolType != consumerProtocolType || !m.offers(e.Protocol)):
		return SyncReply{Err: errInconsistentGroupProtocol}
	}
	if !m.revoking() {
		m.owes = time.Time{}
	}
	return SyncReply{ProtocolType: consumerProtocolType, Protocol: e.Protocol, Assignment: encodeAssignment(c.named(m.assigned()))}
}

// classicBeat handles a Heartbeat. It asks the member to rejoin only if its assignment would change.
func (g *group) classicBeat(now time.Time, req HeartbeatRequest, fx *effects) error {
	c := g.consumers
	m, err := c.hearClassic(now, req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	if g.op == nil {
		c.retarget(now, fx)
		g.saveConsumers(now, fx)
	}
	loses := slices.ContainsFunc(m.Held, func(h raftmeta.HeldPartition) bool { return h.Revoking || !has(m.Target, h.TopicPartition) })
	if loses || slices.ContainsFunc(m.Target, c.isFree) || c.onlyClassics() && m.Epoch < c.targetEpoch {
		c.demand(now, m)
		return errRebalanceInProgress
	}
	return nil
}

// leave handles one member of a LeaveGroup, by which administrators remove members of either protocol.
func (c *consumerGroup) leave(who LeaveMember, fx *effects) error {
	if c.share { // as in Kafka, its members leave only by a heartbeat
		return errUnknownMemberID
	}
	if m := c.statics[who.InstanceID]; m != nil && who.MemberID == "" {
		who.MemberID = m.ID
	}
	m, err := c.find(who.MemberID, who.InstanceID)
	if err == nil {
		c.remove(m, m.because("a member left", who.Reason), fx)
	}
	return err
}
