package groups

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// surroundings is the cluster state that a group of the consumer protocol depends on.
type surroundings struct {
	topics raftmeta.Catalog
	config config.ConsumerGroup
}

// consumerGroup is the state machine of a group while it is of the consumer protocol (KIP-848). Three epochs order it:
//
//	a member's epoch <= targetEpoch <= epoch
//
// epoch increases when members, subscriptions or topics change. targetEpoch catches up when the assignor has run. Each
// member catches up through its own heartbeats, once it has revoked the partitions that are no longer in its target.
//
// It changes in memory first, and holds back its responses until the Store has the change: see saveConsumers.
type consumerGroup struct {
	surroundings
	share bool // it is a share group; see share.go

	epoch, targetEpoch int32
	assignor           string // that computed the targets
	topicsHash         uint64
	hashed             bool      // topicsHash is up to date
	assignedAt         time.Time // zero if the next assignment need not wait

	members  map[string]*reader
	statics  map[string]*reader     // static members, by instance ID
	classics int                    // number of members that use the classic protocol
	patterns map[string]*pattern    // that members subscribe to, by expression
	held     map[partition]struct{} // partitions that any member holds

	due     time.Time // the earliest deadline of any member; zero if there is none
	unsaved unsaved
}

// reader is a member of a consumerGroup. The slices of its durable part are shared: they are replaced, never modified.
type reader struct {
	raftmeta.Consumer
	unsaved raftmeta.ConsumerParts

	heard time.Time // when its session was last renewed
	owes  time.Time // deadline for its pending revocation, join or sync; zero if none is pending
	told  bool      // this coordinator has sent the member its current assignment

	claimed claim     // the partitions that it last reported; nil if it has not reported to this coordinator
	asked   time.Time // when it was last sent partitions, or asked for its own
}

func newConsumerGroup() *consumerGroup {
	return &consumerGroup{
		members: map[string]*reader{}, statics: map[string]*reader{}, patterns: map[string]*pattern{}, held: map[partition]struct{}{},
	}
}

// kind returns the group's type, which is also its protocol type and a part of the names of its configs.
func (c *consumerGroup) kind() string {
	if c.share {
		return ShareType
	}
	return ConsumerType
}

// see updates the group's view of the cluster. Call it before every step.
func (c *consumerGroup) see(now time.Time, s surroundings) {
	if s.config.SessionTimeout < c.config.SessionTimeout {
		c.lookBy(now)
	}
	c.hashed = c.hashed && s.topics == c.topics
	c.surroundings = s
}

// insert adds a member whose ID, instance ID and partitions no other member has.
func (c *consumerGroup) insert(now time.Time, d raftmeta.Consumer) *reader {
	m := &reader{Consumer: d, heard: now}
	c.members[m.ID] = m
	if m.InstanceID != "" {
		c.statics[m.InstanceID] = m
	}
	c.count(&m.ConsumerProfile, +1)
	for _, h := range m.Held {
		c.held[h.TopicPartition] = struct{}{}
	}
	if m.revoking() {
		c.demand(now, m)
	}
	c.lookBy(c.sessionEnd(m))
	c.changed(m, raftmeta.AllParts)
	return m
}

// forget takes m out of every table, which frees its partitions.
func (c *consumerGroup) forget(m *reader) {
	delete(c.members, m.ID)
	delete(c.statics, m.InstanceID)
	c.count(&m.ConsumerProfile, -1)
	for _, h := range m.Held {
		delete(c.held, h.TopicPartition)
	}
	c.unsaved.removed = append(c.unsaved.removed, m.ID)
}

// count adds a member's profile to the group's totals, or subtracts it.
func (c *consumerGroup) count(p *raftmeta.ConsumerProfile, delta int) {
	if p.Classic() {
		c.classics += delta
	}
	if p.Regex != "" {
		if c.patterns[p.Regex] == nil {
			c.patterns[p.Regex] = &pattern{}
		}
		c.patterns[p.Regex].subscribers += delta
	}
}

// admit returns the member for an ID. That is the existing member with this ID, the replacement of a static member,
// which inherits its partitions without a rebalance, or a new member.
func (c *consumerGroup) admit(now time.Time, id string, p raftmeta.ConsumerProfile, fx *effects) (*reader, error) {
	m, former := c.members[id], c.statics[p.InstanceID]
	switch {
	case m != nil && m.InstanceID != p.InstanceID:
		return nil, refuse(errFencedInstanceID, "the member has joined with another instance id")
	case m != nil:
	case former != nil:
		c.forget(former)
		inherited := former.Consumer
		inherited.ID = id
		m = c.insert(now, inherited)
	case len(c.members) >= c.config.MaxSize:
		return nil, refuse(errGroupMaxSizeReached, "the group has %d members, as many as group.%s.max.size allows", len(c.members), c.kind())
	default:
		m = c.insert(now, raftmeta.Consumer{ID: id, ConsumerProfile: p})
		c.nextEpoch(m.because("a new member joined", ""), fx)
	}
	c.setProfile(m, p, fx)
	return m, nil
}

// setProfile stores the profile that a member reported. A new address alone does not cause a write.
func (c *consumerGroup) setProfile(m *reader, p raftmeta.ConsumerProfile, fx *effects) {
	sameSize := len(p.ClientID) <= max(len(m.ClientID), usualClientID) // a longer client ID must be saved, so that the Store accounts for it
	m.ClientID, m.ClientHost = p.ClientID, p.ClientHost
	sameWishes := slices.Equal(m.Topics, p.Topics) && m.Regex == p.Regex
	if sameWishes && sameSize && m.Assignor == p.Assignor && m.Rack == p.Rack && m.RebalanceTimeout == p.RebalanceTimeout &&
		m.SessionTimeout == p.SessionTimeout && sameProtocols(m.Protocols, p.Protocols) {
		return
	}
	c.count(&m.ConsumerProfile, -1)
	m.ConsumerProfile = p
	c.count(&m.ConsumerProfile, +1)
	c.changed(m, raftmeta.ProfilePart)
	c.lookBy(c.sessionEnd(m))
	switch {
	case !sameWishes:
		c.nextEpoch(m.because("a member subscribes to other topics", ""), fx)
		c.assignedAt = time.Time{} // clients reject partitions of topics that they do not subscribe to
	case c.epoch == c.targetEpoch && c.vote() != c.assignor:
		c.nextEpoch(m.because("most members want another assignor", ""), fx)
	}
}

// remove takes m out of the group, and the others get its partitions.
func (c *consumerGroup) remove(m *reader, why cause, fx *effects) {
	c.nextEpoch(why, fx)
	c.forget(m)
	if len(c.members) == 0 {
		c.targetEpoch, c.assignedAt = c.epoch, time.Time{}
	}
}

// nextEpoch notes that the targets are outdated. The first cause of each assignment is logged.
func (c *consumerGroup) nextEpoch(why cause, fx *effects) {
	if c.epoch == c.targetEpoch {
		fx.begun = append(fx.begun, rebalance{cause: why, from: c.state(), generation: c.epoch})
	}
	c.epoch++
	c.hashed, c.unsaved.head = false, true
}

// find returns the member that sent a request, or an error if it is unknown or fenced.
func (c *consumerGroup) find(memberID, instanceID string) (*reader, error) {
	m := c.members[memberID]
	if instanceID != "" {
		m = c.statics[instanceID]
		if m != nil && m.ID != memberID {
			return nil, errFencedInstanceID
		}
	}
	if m == nil {
		return nil, errUnknownMemberID
	}
	return m, nil
}

// sorted returns the static members by instance ID, then the others by member ID. This order changes least when members
// restart.
func (c *consumerGroup) sorted() []*reader {
	return slices.SortedFunc(maps.Values(c.members), func(a, b *reader) int {
		if (a.InstanceID == "") != (b.InstanceID == "") {
			return cmp.Compare(b.InstanceID, a.InstanceID)
		}
		return cmp.Or(cmp.Compare(a.InstanceID, b.InstanceID), cmp.Compare(a.ID, b.ID))
	})
}

func (c *consumerGroup) state() State {
	switch {
	case len(c.members) == 0:
		return Empty
	case c.share:
		return Stable
	case c.epoch > c.targetEpoch:
		return Assigning
	}
	for _, m := range c.members {
		if m.Away || !m.hasTarget() {
			return Reconciling
		}
	}
	return Stable
}

func (c *consumerGroup) sessionEnd(m *reader) time.Time {
	if m.Classic() {
		return m.heard.Add(time.Duration(m.SessionTimeout) * time.Millisecond)
	}
	return m.heard.Add(c.config.SessionTimeout)
}

// demand starts the rebalance timeout of m, unless it is already running.
func (c *consumerGroup) demand(now time.Time, m *reader) {
	if m.owes.IsZero() {
		m.owes = now.Add(max(time.Duration(m.RebalanceTimeout)*time.Millisecond, minRoundExtension))
		c.lookBy(m.owes)
	}
}

func (c *consumerGroup) lookBy(t time.Time) {
	if !t.IsZero() && (c.due.IsZero() || t.Before(c.due)) {
		c.due = t
	}
}

// expire removes the members that are overdue.
func (c *consumerGroup) expire(now time.Time, fx *effects) {
	if c.due.IsZero() || now.Before(c.due) {
		return
	}
	c.due = time.Time{}
	for _, m := range c.sorted() {
		switch {
		case !now.Before(c.sessionEnd(m)):
			fx.expired++
			c.remove(m, m.because("a member's session ended", ""), fx)
		case !m.owes.IsZero() && !now.Before(m.owes):
			fx.expired++
			c.remove(m, m.because("a member did not follow a new assignment within its rebalance timeout", ""), fx)
		default:
			c.lookBy(c.sessionEnd(m))
			c.lookBy(m.owes)
		}
	}
}

func (m *reader) because(what, reason string) cause {
	return cause{what: what, memberID: m.ID, instanceID: m.InstanceID, clientID: m.ClientID, clientHost: m.ClientHost, reason: reason}
}

// checkCommit checks whether a member may commit. The Store runs the same check on the saved state.
func (c *consumerGroup) checkCommit(e *commitEvent) error {
	m, err := c.find(e.memberID, e.instanceID)
	switch {
	case err != nil:
		return err
	case !m.Classic() && e.beforeEpochs:
		return errUnsupportedVersion
	case e.generation >= 0 && m.MayCommit(e.generation, e.offsets, c.targetEpoch):
		return nil
	case m.Classic():
		return errIllegalGeneration
	}
	return errStaleMemberEpoch
}

// checkFetch checks that a member that fetches offsets knows its current assignment.
func (c *consumerGroup) checkFetch(memberID string, epoch int32) error {
	if c.share { // it has no offsets, like a group that does not exist
		return nil
	}
	m, err := c.find(memberID, "")
	if err == nil && !m.Classic() && !c.isCurrent(m, epoch) {
		return errStaleMemberEpoch
	}
	return err
}

func (c *consumerGroup) isCurrent(m *reader, epoch int32) bool {
	return !m.Away && m.Epoch <= epoch && epoch <= c.targetEpoch
}
