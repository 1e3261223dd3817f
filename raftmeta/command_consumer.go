package raftmeta

import "slices"

// ConsumerProtocolType is the protocol type of consumer groups, with both the classic and the consumer protocol.
const ConsumerProtocolType = "consumer"

// AlterConsumerGroup changes a group of the consumer protocol. It holds only the differences from the state with the
// given Revision, and fails with ErrIllegalGeneration if the group has another revision or a higher epoch (I44).
// Revision 0 creates the group or replaces a classic one. PutGroup converts it back.
type AlterConsumerGroup struct {
	CoordEpoch int32
	Tenant     string
	ID         string
	Revision   uint64

	Epoch       int32
	TargetEpoch int32
	TopicsHash  uint64
	Assignor    string
	EmptySince  int64
	SetPatterns bool
	Patterns    []Pattern // the complete list; used only with SetPatterns

	Remove []string // IDs of members to remove first; unknown ones are ignored
	Put    []ConsumerChange

	Share bool // it is a share group; a group never changes to or from that type
}

// ConsumerChange replaces parts of a member. A new member needs all of them.
type ConsumerChange struct {
	Parts ConsumerParts
	Consumer
}

// ConsumerParts is a set of the parts of a Consumer.
type ConsumerParts byte

// The parts of a Consumer.
const (
	ProfilePart ConsumerParts = 1 << iota
	StatePart
	TargetPart
	AllParts = ProfilePart | StatePart | TargetPart
)

func (*AlterConsumerGroup) kind() kind { return kindAlterConsumerGroup }

func (x *AlterConsumerGroup) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.ID)
	c.uint64(&x.Revision)
	c.int32(&x.Epoch)
	c.int32(&x.TargetEpoch)
	c.uint64(&x.TopicsHash)
	c.name(&x.Assignor)
	c.int64(&x.EmptySince)
	c.bool(&x.SetPatterns)
	if x.SetPatterns {
		list(c, &x.Patterns, 2, patternFields)
	}
	list(c, &x.Remove, 1, (*coder).name)
	list(c, &x.Put, 2, func(c *coder, m *ConsumerChange) {
		c.byte((*byte)(&m.Parts))
		if m.Parts > AllParts {
			c.corrupt("parts %d of a member", m.Parts)
		}
		consumerFields(c, &m.Consumer, m.Parts)
	})
	if c.decoding {
		x.Share = c.version == 2
	}
}

func (x *AlterConsumerGroup) apply(e *edit) (Result, error) {
	if err := e.checkCoordinator(x.Tenant, x.ID, x.CoordEpoch); err != nil {
		return Result{}, err
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return Result{}, err
	}
	var next ConsumerGroup
	old, exists := e.group(x.Tenant, x.ID)
	if exists && old.IsShare() != x.Share {
		return Result{}, ErrGroupType
	}
	if exists && old.Consumer != nil {
		next = *old.Consumer
	}
	if next.Revision != x.Revision || exists && old.Generation > x.Epoch {
		return Result{}, ErrIllegalGeneration
	}
	next.Revision++
	next.TargetEpoch, next.TopicsHash = x.TargetEpoch, x.TopicsHash
	if x.SetPatterns {
		next.Patterns = x.Patterns
	}
	if !x.changeMembers(&next) {
		return Result{}, ErrInvalidRequest
	}
	protocolType := ConsumerProtocolType
	if x.Share {
		protocolType = ShareProtocolType
	}
	e.putGroup(&Group{
		Tenant: x.Tenant, ID: x.ID, Generation: x.Epoch, ProtocolType: protocolType, Protocol: x.Assignor,
		EmptySince: x.EmptySince, Consumer: &next,
	})
	return Result{}, nil
}

// changeMembers sets the new members of g, and reports whether the result is valid.
func (x *AlterConsumerGroup) changeMembers(g *ConsumerGroup) bool {
	g.Members = slices.Clone(g.Members)
	for _, id := range x.Remove {
		if i, ok := g.find(id); ok {
			g.Members = slices.Delete(g.Members, i, i+1)
		}
	}
	for _, change := range x.Put {
		m := change.Consumer
		i, known := g.find(m.ID)
		if !known {
			if change.Parts != AllParts || m.ID == "" {
				return false
			}
			g.Members = slices.Insert(g.Members, i, &m)
			continue
		}
		if change.Parts&ProfilePart == 0 {
			m.ConsumerProfile = g.Members[i].ConsumerProfile
		}
		if change.Parts&StatePart == 0 {
			m.ConsumerState = g.Members[i].ConsumerState
		}
		if change.Parts&TargetPart == 0 {
			m.Target = g.Members[i].Target
		}
		g.Members[i] = &m
	}
	if len(g.Members) == 0 {
		g.Members = nil // nil instead of empty, to match a decoded group
	}
	return len(g.Members) <= maxItems
}
