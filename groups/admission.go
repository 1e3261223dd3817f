package groups

import (
	"slices"

	"github.com/chronik-stream/chronik/raftmeta"
)

// Two budgets bound members. The Store limits what it saves, and Options.Admit asks it before a member joins, so that
// the client at fault gets the error. Options.Memory covers what the Store does not see: a classic group is saved only
// when its rebalance ends, and member ids that were given out are never saved.

// Approximate bytes of heap.
const (
	groupWeight   = 1024
	memberWeight  = 384
	pendingWeight = 128
	usualClientID = 128
)

// maxMatches bounds, for one group, the sum over its members of the topics that their regular expressions match. The
// assignor needs memory for each, although the Store has each expression once.
const maxMatches = 2 << 20

// maxForeignClaims bounds the partitions that a member is remembered to have claimed without holding them.
const maxForeignClaims = 16

// admitLocked reserves memory for what an event may add to its group, or returns the error for the client.
func (c *Coordinator) admitLocked(e *entry, ev event) error {
	switch ev := ev.(type) {
	case *joinEvent:
		return c.admitJoinLocked(e, ev)
	case *beatEvent:
		return c.admitBeatLocked(e, ev)
	}
	return nil
}

func (c *Coordinator) admitJoinLocked(e *entry, ev *joinEvent) error {
	had, known := e.g.weightOfMember(ev.MemberID, ev.InstanceID)
	if !known {
		if err := c.admitMember(e.key, int(ev.weight()-memberWeight)); err != nil {
			return err
		}
	}
	more := ev.weight() - had
	if !known && e.memory.Size() == 0 {
		more += e.g.ownWeight()
	}
	err := e.memory.Grow(more)
	switch {
	case err == nil:
		return nil
	case known: // GROUP_MAX_SIZE_REACHED would be fatal to a running consumer
		return errCoordinatorLoadInProgress
	}
	return refuse(errGroupMaxSizeReached, "%v", err)
}

func (c *Coordinator) admitBeatLocked(e *entry, ev *beatEvent) error {
	if g := e.g.consumers; g != nil && g.matchesWith(ev) > maxMatches {
		return refuse(errGroupMaxSizeReached,
			"the regular expressions of the group's members would match more than %d topics in all: narrow them", maxMatches)
	}
	if ev.Epoch != joinEpoch {
		return nil
	}
	p := ev.profile(raftmeta.ConsumerProfile{})
	setIfSaid(&p.InstanceID, ev.InstanceID)
	if _, known := e.g.weightOfMember(ev.MemberID, p.InstanceID); known {
		return nil
	}
	return c.admitMember(e.key, bytesOf(ev.MemberID, p.InstanceID, p.Rack, p.ClientID, p.ClientHost, p.Regex)+
		bytesOf(p.Topics...)+16*len(p.Topics))
}

func (c *Coordinator) admitMember(key groupKey, bytes int) error {
	if err := c.opts.Admit(key.tenant, key.id, bytes); err != nil {
		return refuse(errGroupMaxSizeReached, "%v", err)
	}
	return nil
}

// settleLocked returns to the budget what a group no longer needs. Members that were loaded from the Store have no
// reservation, so the reservation may be less than the weight.
func (c *Coordinator) settleLocked(e *entry) {
	if held := e.memory.Size(); held > 0 {
		e.memory.Shrink(held - e.g.weight())
	}
}

func weightOf(protocols []raftmeta.GroupProtocol, texts ...string) int64 {
	n := memberWeight + bytesOf(texts...)
	for _, p := range protocols {
		n += 96 + len(p.Name) + len(p.Metadata) // with its entry in group.support
	}
	return int64(n)
}

func (e *joinEvent) weight() int64 {
	return weightOf(e.Protocols, e.MemberID, e.newID, e.InstanceID, e.ClientID, e.ClientHost, e.ProtocolType)
}

func (g *group) weightOfClassic(m *member) int64 {
	return weightOf(m.protocols, m.id, "", m.instanceID, m.clientID, m.clientHost, g.protocolType)
}

// weightOfMember returns the weight of the member that a join is from or replaces.
func (g *group) weightOfMember(id, instanceID string) (weight int64, known bool) {
	if c := g.consumers; c != nil {
		return 0, c.members[id] != nil || c.statics[instanceID] != nil
	}
	for _, m := range []*member{g.members[id], g.statics[instanceID]} {
		if m != nil {
			return g.weightOfClassic(m), true
		}
	}
	return 0, false
}

// ownWeight is the weight of a group without members. The Store counts it once the group is saved.
func (g *group) ownWeight() int64 {
	if g.saved >= 0 {
		return 0
	}
	return groupWeight + int64(len(g.id))
}

// weight is an upper bound for a group's use of Options.Memory.
func (g *group) weight() int64 {
	n := g.ownWeight()
	for _, m := range g.order {
		n += g.weightOfClassic(m)
	}
	for id := range g.pending {
		n += pendingWeight + int64(len(id))
	}
	for _, ev := range g.queued {
		if join, ok := ev.(*joinEvent); ok {
			n += join.weight()
		}
	}
	return n
}

// matchesWith returns the count that maxMatches limits, as it would be after this heartbeat. It returns 0 unless the
// heartbeat subscribes to an expression, so that new topics never evict an existing member.
func (c *consumerGroup) matchesWith(ev *beatEvent) (n int) {
	if m := c.members[ev.MemberID]; ev.Regex == nil || *ev.Regex == "" || m != nil && m.Regex == *ev.Regex {
		return 0
	}
	if ev.match != nil {
		n = len(ev.match.topics)
	}
	for _, p := range c.patterns {
		n += p.subscribers * len(p.topics)
	}
	return n
}

// bounded limits a claim to the number of partitions that m holds plus a few, which is enough to show that the two
// differ.
func (owned claim) bounded(m *reader) claim {
	if len(owned) <= len(m.Held)+maxForeignClaims {
		return owned
	}
	foreign := 0
	return slices.Clone(slices.DeleteFunc(slices.Compact(slices.Clone(owned)), func(p partition) bool {
		if _, held := m.Holds(p); held {
			return false
		}
		foreign++
		return foreign > maxForeignClaims
	}))
}

// DescriptionBytes estimates the memory of the result of Describe, including shared data.
func (c *Coordinator) DescriptionBytes(tenant, group string) int64 {
	e := c.inMemory(groupKey{tenant, group})
	if e == nil {
		return 0 // a group with members is in memory
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var n int64
	for _, m := range e.g.order {
		n += e.g.weightOfClassic(m) + int64(len(m.assignment))
	}
	if g := e.g.consumers; g != nil {
		for _, m := range g.members {
			n += weightOf(nil, m.ID, m.InstanceID, m.Rack, m.ClientID, m.ClientHost, m.Regex)
			n += int64(bytesOf(m.Topics...) + 64*(len(m.Held)+len(m.Target)))
		}
		for _, p := range g.patterns {
			n += int64(p.subscribers * bytesOf(p.topics...))
		}
	}
	return n
}
