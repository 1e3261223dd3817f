package groups

import (
	"bytes"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

const (
	// newMemberJoinTimeout limits how long a first join waits. Such a member has no session yet, so a client that gives
	// up and retries would otherwise leave one dead member per attempt in the rebalance, indistinguishable from a live
	// one.
	newMemberJoinTimeout = 5 * time.Minute
	// minRoundExtension keeps a round that waits for silent static members from spinning when every
	// member asked for a rebalance timeout of 0.
	minRoundExtension = time.Second
	// maxPending bounds the member ids of one group that were given out and not used yet.
	maxPending = 16 << 10
)

// group is the state machine of one group. Its methods take an event and the time, and return their side effects in an
// effects value. It is not safe for concurrent use.
type group struct {
	tenant, id string

	state        State
	generation   int32
	protocolType string // outlives the members; "" if there never were any
	protocol     string // chosen for the generation
	leader       string // member id
	emptySince   int64  // ms since the epoch; 0 with members, and if there never were any

	members  map[string]*member
	order    []*member            // the members in join order; a replaced static member keeps its place
	statics  map[string]*member   // static members, by instance ID
	support  map[string]int       // protocol name -> how many members offer it
	pending  map[string]time.Time // unused member IDs (KIP-394), with their expiry times
	awaiting int                  // members with a pending join

	// consumers is set while the group uses the consumer protocol. The group then has no classic members, generation is
	// the group epoch, and state only shows whether it has members: Empty or Stable.
	consumers *consumerGroup

	round  round     // while PreparingRebalance
	syncBy time.Time // when members that did not sync are removed; zero if all did

	saved   int32      // generation that the Store has; -1 if it has no such group
	witness string     // a member of the saved generation; "" if it has none
	floor   int32      // a save of this generation may yet reach the Store; 0 for none
	retryAt time.Time  // when to save an emptied group again; zero if not needed
	op      *operation // in flight on the Store, or nil
	queued  []event    // events that arrived while op was in flight, in order; at most maxQueued
	commits int        // offset commits in flight on the Store
}

// round is one PreparingRebalance.
type round struct {
	deadline time.Time
	// An initial rebalance, the first of an empty group, does not end when all known members have joined. It ends after
	// a delay, which is repeated if a member joined in the meantime, until remaining is used up. Members that start
	// together therefore end up in one generation.
	initial   bool
	grew      bool
	delay     time.Duration
	remaining time.Duration
}

// member is one member of a group.
type member struct {
	id         string
	instanceID string // "" for a dynamic member
	clientID   string
	clientHost string
	session    time.Duration
	rebalance  time.Duration
	protocols  []raftmeta.GroupProtocol // by preference, names unique
	assignment []byte

	expires time.Time // when the session ends; see expirable
	fresh   bool      // its first join is still pending
	synced  bool      // asked for its assignment in this generation

	join func(JoinReply) // replies to the pending join, or nil
	sync func(SyncReply) // replies to the pending sync, or nil
}

func newGroup(tenant, id string) *group {
	return &group{
		tenant: tenant, id: id, saved: -1,
		members: map[string]*member{}, support: map[string]int{},
	}
}

// expirable reports whether m's session timer is running. The timer is paused while m waits for a response, because the
// client cannot send heartbeats until then; but see newMemberJoinTimeout.
func (m *member) expirable() bool { return m.fresh || m.join == nil && m.sync == nil }

func (m *member) renew(now time.Time) {
	if !m.fresh {
		m.expires = now.Add(m.session)
	}
}

func (m *member) metadata(protocol string) []byte {
	for _, p := range m.protocols {
		if p.Name == protocol {
			return p.Metadata
		}
	}
	return nil
}

// offers reports whether these protocols equal the ones that m already offers.
func (m *member) offers(protocols []raftmeta.GroupProtocol) bool {
	return sameProtocols(m.protocols, protocols)
}

func sameProtocols(these, those []raftmeta.GroupProtocol) bool {
	return slices.EqualFunc(these, those, func(a, b raftmeta.GroupProtocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// check validates a member's identity. It returns nil, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member has
// taken its instance ID (KIP-345).
func (g *group) check(memberID, instanceID string) error {
	if instanceID != "" {
		owner := g.statics[instanceID]
		if owner == nil {
			return errUnknownMemberID
		}
		if owner.id != memberID {
			return errFencedInstanceID
		}
	}
	if g.members[memberID] == nil {
		return errUnknownMemberID
	}
	return nil
}

// checkGeneration is check, then ILLEGAL_GENERATION unless the member is in the current one.
func (g *group) checkGeneration(memberID, instanceID string, generation int32) error {
	if g.state == Dead {
		return errCoordinatorNotAvailable
	}
	if err := g.check(memberID, instanceID); err != nil {
		return err
	}
	if generation != g.generation {
		return errIllegalGeneration
	}
	return nil
}

// heartbeat renews a session. REBALANCE_IN_PROGRESS renews it as well: the member is alive, and has
// until the round's end to join.
func (g *group) heartbeat(now time.Time, memberID, instanceID string, generation int32) error {
	if err := g.checkGeneration(memberID, instanceID, generation); err != nil {
		return err
	}
	g.members[memberID].renew(now)
	if g.state == PreparingRebalance {
		return errRebalanceInProgress
	}
	return nil
}

// supports reports whether a member with these protocols can join: the protocol type must match the group's, and all
// members must have a protocol in common. The first member determines both.
func (g *group) supports(protocolType string, protocols []raftmeta.GroupProtocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(protocols) > 0
	}
	return protocolType == g.protocolType && slices.ContainsFunc(protocols, func(p raftmeta.GroupProtocol) bool {
		return g.support[p.Name] == len(g.members)
	})
}

// vote chooses the protocol of the next generation. Each member votes for its favorite among the protocols that all
// members support, and the oldest member breaks a tie. supports has ensured that there is such a protocol.
func (g *group) vote() string {
	votes := make(map[string]int, 1)
	for _, m := range g.order {
		for _, p := range m.protocols {
			if g.support[p.Name] == len(g.members) {
				votes[p.Name]++
				break
			}
		}
	}
	best := ""
	for _, p := range g.order[0].protocols {
		if votes[p.Name] > votes[best] {
			best = p.Name
		}
	}
	return best
}

func (g *group) setProtocols(m *member, protocols []raftmeta.GroupProtocol) {
	for _, p := range m.protocols {
		g.support[p.Name]--
		if g.support[p.Name] == 0 {
			delete(g.support, p.Name)
		}
	}
	for _, p := range protocols {
		g.support[p.Name]++
	}
	m.protocols = protocols
}

// insert adds m, which must not be a member yet.
func (g *group) insert(m *member) {
	protocols := m.protocols
	m.protocols = nil
	g.members[m.id] = m
	g.order = append(g.order, m)
	if m.instanceID != "" {
		if g.statics == nil {
			g.statics = map[string]*member{}
		}
		g.statics[m.instanceID] = m
	}
	if m.join != nil {
		g.awaiting++
	}
	g.setProtocols(m, protocols)
}

// forget removes m from all of the group's indexes. Its pending requests must already have been completed.
func (g *group) forget(m *member) {
	g.setProtocols(m, nil)
	delete(g.members, m.id)
	g.order = slices.DeleteFunc(g.order, func(o *member) bool { return o == m })
	if m.instanceID != "" {
		delete(g.statics, m.instanceID)
	}
	if g.leader == m.id {
		g.leader = ""
		if len(g.order) > 0 {
			g.leader = g.order[0].id
		}
	}
}

// remove removes m from the group for the given cause and notifies the other members. Any request that m is waiting on
// fails with UNKNOWN_MEMBER_ID, which makes a live client rejoin.
func (g *group) remove(now time.Time, m *member, why cause, fx *effects) {
	g.answerJoin(now, m, joinError(errUnknownMemberID, ""), fx)
	g.answerSync(now, m, SyncReply{Err: errUnknownMemberID}, fx)
	g.forget(m)
	switch g.state {
	case Stable, CompletingRebalance:
		g.prepareRebalance(now, 0, why, fx)
	case PreparingRebalance:
		g.advanceRound(now, fx)
	}
}

// rebalanceTimeout returns the largest rebalance timeout of any member.
func (g *group) rebalanceTimeout() time.Duration {
	var longest time.Duration
	for _, m := range g.order {
		longest = max(longest, m.rebalance)
	}
	return longest
}

// setJoin makes reply m's pending join. An earlier pending join, whose connection is most likely closed, gets a
// response that asks it to rejoin.
func (g *group) setJoin(now time.Time, m *member, reply func(JoinReply), fx *effects) {
	g.answerJoin(now, m, joinError(errRebalanceInProgress, m.id), fx)
	m.join = reply
	g.awaiting++
}

// answerJoin responds to m's pending join, if there is one, and restarts its session timer with a full session.
func (g *group) answerJoin(now time.Time, m *member, r JoinReply, fx *effects) {
	if m.join == nil {
		return
	}
	fx.join(m.join, r)
	m.join = nil
	g.awaiting--
	m.renew(now)
}

// answerSync does the same for a sync.
func (g *group) answerSync(now time.Time, m *member, r SyncReply, fx *effects) {
	if m.sync == nil {
		return
	}
	fx.sync(m.sync, r)
	m.sync = nil
	m.renew(now)
}

func joinError(err error, memberID string) JoinReply {
	return JoinReply{Err: err, Generation: -1, MemberID: memberID}
}

// joined is the reply that lets m into the current generation.
func (g *group) joined(m *member) JoinReply {
	r := JoinReply{
		Generation:   g.generation,
		ProtocolType: g.protocolType,
		Protocol:     g.protocol,
		Leader:       g.leader,
		MemberID:     m.id,
	}
	if m.id == g.leader {
		r.Members = g.joinMembers()
	}
	return r
}

func (g *group) joinMembers() []JoinMember {
	list := make([]JoinMember, 0, len(g.order))
	for _, m := range g.order {
		list = append(list, JoinMember{MemberID: m.id, InstanceID: m.instanceID, Metadata: m.metadata(g.protocol)})
	}
	return list
}

func (g *group) listing() Listing {
	l := Listing{Group: g.id, ProtocolType: g.protocolType, State: g.state, Type: ClassicType}
	if g.consumers != nil && g.state != Dead {
		l.State, l.Type = g.consumers.state(), g.consumers.kind()
	}
	return l
}

// size is the number of members.
func (g *group) size() int {
	if g.consumers != nil {
		return len(g.consumers.members)
	}
	return len(g.members)
}

// describe returns the group's description for DescribeGroups. It includes the protocol, metadata and assignments only
// in Stable, where they are consistent.
func (g *group) describe(encoded bool) Description {
	if g.consumers != nil {
		return g.consumers.describe(encoded)
	}
	d := Description{Type: ClassicType, State: g.state, ProtocolType: g.protocolType, Members: make([]MemberDescription, 0, len(g.order))}
	if g.state == Stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.order {
		md := MemberDescription{MemberID: m.id, InstanceID: m.instanceID, ClientID: m.clientID, ClientHost: m.clientHost}
		if g.state == Stable {
			md.Metadata, md.Assignment = m.metadata(g.protocol), m.assignment
		}
		d.Members = append(d.Members, md)
	}
	return d
}
