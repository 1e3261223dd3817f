package groups

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Member epochs with a special meaning.
const (
	joinEpoch  = 0
	leaveEpoch = -1
	awayEpoch  = -2 // a static member leaves and will come back
)

// waitingInterval is the heartbeat interval of a member that waits for partitions. With the usual interval, released
// partitions would go unread for seconds.
const waitingInterval = 500 * time.Millisecond

var (
	errNoConsumerGroup = refuse(errGroupIDNotFound, "there is no such group of the consumer protocol")
	errSayAll          = refuse(errCoordinatorNotAvailable, "the coordinator has to know which partitions the member has: send a full heartbeat")
)

// beatEvent is a validated ConsumerGroupHeartbeat with a member ID. It owns its lists, which are sorted.
type beatEvent struct {
	ConsumerHeartbeatRequest
	share  bool         // it is a ShareGroupHeartbeat
	around surroundings // needed if the heartbeat converts a classic group
	match  *match       // the topics that match the member's expression, if a match was due
	reply  func(ConsumerHeartbeatReply)
}

func (e *beatEvent) refuse(err error, fx *effects) {
	fx.replies = append(fx.replies, func() { e.reply(ConsumerHeartbeatReply{Err: err}) })
}

func (e *beatEvent) apply(g *group, now time.Time, fx *effects) {
	if err := g.settleType(now, e, fx); err != nil {
		e.refuse(err, fx)
		return
	}
	r := g.consumers.beat(now, e, fx)
	g.consumers.answerOnceSaved(e, func() { e.reply(r) })
}

func (c *consumerGroup) beat(now time.Time, e *beatEvent, fx *effects) ConsumerHeartbeatReply {
	m, err := c.sender(now, e, fx)
	if err != nil {
		return ConsumerHeartbeatReply{Err: err}
	}
	m.heard = now
	r := ConsumerHeartbeatReply{MemberID: m.ID, Epoch: e.Epoch}
	switch e.Epoch {
	case leaveEpoch:
		c.remove(m, m.because("a member left", ""), fx)
		return r
	case awayEpoch:
		next := m.ConsumerState
		next.Away, next.Held, m.owes = true, slices.DeleteFunc(slices.Clone(m.Held), isRevoking), time.Time{}
		c.setState(m, next)
		return r
	}
	c.setProfile(m, e.profile(m.ConsumerProfile), fx)
	c.noteMatch(now, m, e.match, fx)
	c.retarget(now, fx)
	c.reconcile(now, m, e.Epoch, e.Owned)
	if e.Owned != nil {
		m.claimed = claim(e.Owned).bounded(m)
	} else if m.told && m.hasNothingToConfirm() && now.Sub(m.asked) >= max(2*c.config.HeartbeatInterval, time.Second) {
		m.asked = now
		return ConsumerHeartbeatReply{Err: errSayAll}
	}

	r.Epoch, r.Interval = c.targetEpoch, c.config.HeartbeatInterval
	if m.revoking() {
		r.Epoch = max(e.Epoch, m.Epoch)
	} else if c.epoch > c.targetEpoch || !m.hasTarget() {
		r.Interval = min(r.Interval, waitingInterval)
	}
	if !m.told || e.Epoch < m.Epoch || e.full() {
		r.Assignment, m.told, m.asked = m.assigned(), true, now
	} else if !c.share && !m.holdsJust(m.claimed) && now.Sub(m.asked) >= r.Interval/2 {
		r.Assignment = m.assigned() // resent until confirmed: librdkafka does not report a missed response
	}
	return r
}

// hasNothingToConfirm reports whether m must revoke only partitions that it never reported owning. Clients report only
// changes, and a client that gained and lost a partition between two reports sees none, so the group would wait for it
// until its rebalance timeout. Its silence proves nothing, since it may be starting on the partition right now. After
// errSayAll, however, it reports everything that it owns.
func (m *reader) hasNothingToConfirm() bool {
	return m.revoking() && !slices.ContainsFunc(m.Held, func(h raftmeta.HeldPartition) bool { return h.Revoking && has(m.claimed, h.TopicPartition) })
}

// sender returns the member that sent a heartbeat, after checking its epoch. It admits a joining member.
func (c *consumerGroup) sender(now time.Time, e *beatEvent, fx *effects) (*reader, error) {
	var instanceID string
	setIfSaid(&instanceID, e.InstanceID)
	if e.Epoch == joinEpoch {
		// A static member of the classic protocol never announces that it is leaving.
		if former := c.statics[instanceID]; former != nil && former.ID != e.MemberID && !former.Away && !former.Classic() {
			return nil, refuse(errUnreleasedInstanceID, "another member has this instance id: close it, or wait for the end of its session")
		}
		return c.admit(now, e.MemberID, e.profile(raftmeta.ConsumerProfile{InstanceID: instanceID}), fx)
	}
	m, err := c.find(e.MemberID, instanceID)
	switch {
	case err != nil:
		return nil, err
	case m.Classic():
		return nil, errUnknownMemberID
	case e.Epoch < joinEpoch || c.isCurrent(m, e.Epoch) || m.missedAnswer(e):
		return m, nil
	}
	return nil, refuse(errFencedMemberEpoch, "the member is not in epoch %d: it must give up its partitions and join again", e.Epoch)
}

// missedAnswer reports whether the member has only missed the response with its new epoch, and consumes no partition
// that it does not own. A member that does not report its partitions has already confirmed every revocation, or its
// epoch would not have increased.
func (m *reader) missedAnswer(e *beatEvent) bool {
	return !m.Away && e.Epoch == m.PreviousEpoch && !slices.ContainsFunc(e.Owned, func(p partition) bool {
		_, held := m.Holds(p)
		return !held
	})
}

// profile returns p updated with the heartbeat's fields.
func (e *beatEvent) profile(p raftmeta.ConsumerProfile) raftmeta.ConsumerProfile {
	p.ClientID, p.ClientHost = e.ClientID, e.ClientHost
	setIfSaid(&p.Rack, e.Rack)
	setIfSaid(&p.Regex, e.Regex)
	setIfSaid(&p.Assignor, e.Assignor)
	if e.RebalanceTimeout >= 0 {
		p.RebalanceTimeout = e.RebalanceTimeout
	}
	if e.Topics != nil {
		p.Topics = e.Topics
	}
	return p
}

// full reports whether the request has all fields set, as a client sends it when joining and after any error.
func (r *ConsumerHeartbeatRequest) full() bool {
	return r.RebalanceTimeout >= 0 && (r.Topics != nil || r.Regex != nil) && r.Owned != nil
}

// setIfSaid sets a field unless the request has left it null.
func setIfSaid(field, said *string) {
	if said != nil {
		*field = *said
	}
}
