package raftmeta

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// ConsumerGroup is what a group of the consumer protocol (KIP-848) has instead of Group.Members. Its group epoch
// is Group.Generation, and its assignor Group.Protocol.
type ConsumerGroup struct {
	Revision    uint64      // number of commands that have changed it
	TargetEpoch int32       // the group epoch for which the members' targets were computed
	TopicsHash  uint64      // hash of the subscribed topics in the group epoch
	Patterns    []Pattern   // by expression
	Members     []*Consumer // by id
}

// Pattern is a regular expression that members subscribe to, and the topics that it matches.
type Pattern struct {
	Regex  string
	Topics []string // ascending
}

// Consumer is a member of a ConsumerGroup. Its three parts change at different times, so each is written alone.
type Consumer struct {
	ID string
	ConsumerProfile
	ConsumerState
	Target []TopicPartition // its target assignment, ascending
}

// ConsumerProfile is what a member has reported about itself.
type ConsumerProfile struct {
	InstanceID       string // "" for a dynamic member
	Rack             string
	ClientID         string
	ClientHost       string
	RebalanceTimeout int32    // ms
	Topics           []string // ascending
	Regex            string   // "" for none
	Assignor         string   // "" for any
	// These two are set only for members that use the classic protocol.
	SessionTimeout int32 // ms
	Protocols      []GroupProtocol
}

// Classic reports whether the member uses the classic protocol.
func (p *ConsumerProfile) Classic() bool { return len(p.Protocols) > 0 }

// ConsumerState is a member's epoch and current assignment.
type ConsumerState struct {
	// Epoch is the member epoch in which its partitions last changed. Later epochs with the same partitions are not
	// saved, so every epoch from this one to the group's TargetEpoch is valid.
	Epoch         int32
	PreviousEpoch int32           // the epoch that the member uses if it missed the response with Epoch
	Away          bool            // a static member that has left and will come back
	Held          []HeldPartition // ascending
}

// HeldPartition is a partition that no other member of the group may have.
type HeldPartition struct {
	TopicPartition
	Since    int32 // the member epoch in which it was given
	Revoking bool  // the member must release it, and has not confirmed that yet
}

// Compare orders by topic id, then by number.
func (p TopicPartition) Compare(q TopicPartition) int {
	return cmp.Or(bytes.Compare(p.TopicID[:], q.TopicID[:]), cmp.Compare(p.Partition, q.Partition))
}

// Holds finds a partition of the member.
func (s *ConsumerState) Holds(p TopicPartition) (HeldPartition, bool) {
	if i, ok := slices.BinarySearchFunc(s.Held, p, HeldPartition.Compare); ok {
		return s.Held[i], true
	}
	return HeldPartition{}, false
}

// MayCommit reports whether the member may commit offsets with the given epoch. An earlier epoch is still valid for the
// partitions that the member has held ever since (KIP-1251), because no other member can have consumed them.
func (s *ConsumerState) MayCommit(epoch int32, offsets []CommittedOffset, targetEpoch int32) bool {
	if s.Away || epoch > targetEpoch {
		return false
	}
	return epoch >= s.Epoch || !slices.ContainsFunc(offsets, func(o CommittedOffset) bool {
		held, ok := s.Holds(TopicPartition{o.TopicID, o.Partition})
		return !ok || held.Since > epoch
	})
}

// HasMembers reports whether the group has members of either protocol.
func (g *Group) HasMembers() bool { return len(g.Members) > 0 || len(g.consumers()) > 0 }

func (g *Group) consumers() []*Consumer {
	if g == nil || g.Consumer == nil {
		return nil
	}
	return g.Consumer.Members
}

func (g *ConsumerGroup) find(id string) (int, bool) {
	return slices.BinarySearchFunc(g.Members, id, func(m *Consumer, id string) int { return strings.Compare(m.ID, id) })
}

func (g *ConsumerGroup) checkCommit(x *CommitOffsets) error {
	i, ok := g.find(x.MemberID)
	switch {
	case !ok:
		return ErrUnknownMember
	case !g.Members[i].MayCommit(x.Generation, x.Offsets, g.TargetEpoch):
		return ErrIllegalGeneration
	}
	return nil
}

// sumConsumers updates the state sum from the members of old to those of next, and returns the change in usage. Either
// may be nil. Members are summed individually, so changing one costs two digests in a group of any size.
func (e *edit) sumConsumers(old, next *Group) (change usage) {
	encoded := func(g *Group, m *Consumer) []byte {
		return e.encoded(recordConsumer, func(c *coder) {
			c.string(&g.Tenant, maxTenant)
			c.name(&g.ID)
			consumerFields(c, m, AllParts)
		})
	}
	for was, is := old.consumers(), next.consumers(); len(was)+len(is) > 0; {
		switch {
		case len(was) > 0 && len(is) > 0 && was[0] == is[0]:
			was, is = was[1:], is[1:]
		case len(is) == 0 || len(was) > 0 && was[0].ID <= is[0].ID:
			e.base.sum.subtract(encoded(old, was[0]))
			change[memberBytes] -= was[0].weight(AllParts)
			was = was[1:]
		default:
			e.base.sum.add(encoded(next, is[0]))
			change[memberBytes] += is[0].weight(AllParts)
			is = is[1:]
		}
	}
	return change
}

// groupHeadFields walks a group without its Consumers. For a classic group, it must be the last thing in the record.
func groupHeadFields(c *coder, g *Group) {
	groupFields(c, g)
	if c.decoding && len(c.buf) > 0 {
		g.Consumer = &ConsumerGroup{}
	}
	if x := g.Consumer; x != nil {
		c.uint64(&x.Revision)
		c.int32(&x.TargetEpoch)
		c.uint64(&x.TopicsHash)
		list(c, &x.Patterns, 2, patternFields)
	}
}

// storedGroupFields walks a whole group, as snapshots hold it.
func storedGroupFields(c *coder, g *Group) {
	groupHeadFields(c, g)
	if g.Consumer == nil {
		return
	}
	last := ""
	list(c, &g.Consumer.Members, 16, func(c *coder, m **Consumer) {
		if c.decoding {
			*m = &Consumer{}
		}
		consumerFields(c, *m, AllParts)
		if (*m).ID <= last {
			c.corrupt("members out of order")
		}
		last = (*m).ID
	})
}

func patternFields(c *coder, p *Pattern) {
	c.name(&p.Regex)
	list(c, &p.Topics, 1, (*coder).name)
}

func consumerFields(c *coder, m *Consumer, parts ConsumerParts) {
	c.name(&m.ID)
	if parts&ProfilePart != 0 {
		c.name(&m.InstanceID)
		c.name(&m.Rack)
		c.name(&m.ClientID)
		c.name(&m.ClientHost)
		c.int32(&m.RebalanceTimeout)
		list(c, &m.Topics, 1, (*coder).name)
		c.name(&m.Regex)
		c.name(&m.Assignor)
		c.int32(&m.SessionTimeout)
		list(c, &m.Protocols, 2, protocolFields)
	}
	var topic uuid.ID
	if parts&StatePart != 0 {
		c.int32(&m.Epoch)
		c.int32(&m.PreviousEpoch)
		c.bool(&m.Away)
		list(c, &m.Held, 4, func(c *coder, h *HeldPartition) {
			nextPartitionFields(c, &h.TopicPartition, &topic)
			c.int32(&h.Since)
			c.bool(&h.Revoking)
		})
	}
	if parts&TargetPart != 0 {
		list(c, &m.Target, 2, func(c *coder, p *TopicPartition) { nextPartitionFields(c, p, &topic) })
	}
}

// nextPartitionFields walks a partition whose topic id is written only if it differs from the last one.
func nextPartitionFields(c *coder, p *TopicPartition, last *uuid.ID) {
	another := p.TopicID != *last
	c.bool(&another)
	if another {
		c.id(&p.TopicID)
		if p.TopicID == *last {
			c.corrupt("topic id is repeated")
		}
		*last = p.TopicID
	} else if c.decoding {
		p.TopicID = *last
	}
	c.int32(&p.Partition)
}
