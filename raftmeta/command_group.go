package raftmeta

import (
	"math"
	"slices"

	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Every command of a coordinator carries CoordEpoch, the epoch of its shard, so that an old owner cannot write after a
// new one has started (replication.md 18.1, I43).

// checkCoordinator rejects a command from another epoch, for a shard without an owner, or with an invalid tenant or
// group name.
func (e *edit) checkCoordinator(tenant, group string, epoch int32) error {
	switch shard := e.base.shards[ShardOf(tenant, group)]; {
	case (shard.Owner == NoLeader || shard.Epoch != epoch) && !mutant.On(mutant.ShardEpochNotChecked):
		return ErrStaleCoordinator
	case !validTenant(tenant) || len(group) > maxName:
		return ErrInvalidRequest
	}
	return nil
}

// PutGroup stores a classic group as a completed rebalance left it (replication.md 18.2). Its generation may
// not be lower than the stored one (I44).
type PutGroup struct {
	CoordEpoch int32
	Group      Group
}

func (*PutGroup) kind() kind { return kindPutGroup }

func (x *PutGroup) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	groupFields(c, &x.Group)
}

func (x *PutGroup) apply(e *edit) (Result, error) {
	if err := e.checkCoordinator(x.Group.Tenant, x.Group.ID, x.CoordEpoch); err != nil {
		return Result{}, err
	}
	if err := e.checkTenant(x.Group.Tenant); err != nil {
		return Result{}, err
	}
	switch old, ok := e.group(x.Group.Tenant, x.Group.ID); {
	case old.IsShare():
		return Result{}, ErrGroupType
	case ok && old.Generation > x.Group.Generation:
		return Result{}, ErrIllegalGeneration
	}
	g := x.Group // no copy is needed, because the decoded command is not shared
	e.putGroup(&g)
	return Result{}, nil
}

// DeleteGroup removes a group without members, and its offsets.
type DeleteGroup struct {
	CoordEpoch int32
	Tenant     string
	ID         string
	// IfNoOffsets makes the command fail with ErrGroupHasOffsets if the group has offsets. It keeps an expiry from
	// removing a concurrent commit.
	IfNoOffsets bool
}

func (*DeleteGroup) kind() kind { return kindDeleteGroup }

func (x *DeleteGroup) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.ID)
	c.bool(&x.IfNoOffsets)
}

func (x *DeleteGroup) apply(e *edit) (Result, error) {
	if err := e.checkCoordinator(x.Tenant, x.ID, x.CoordEpoch); err != nil {
		return Result{}, err
	}
	g, ok := e.group(x.Tenant, x.ID)
	switch {
	case !ok:
		return Result{}, ErrUnknownGroup
	case g.HasMembers():
		return Result{}, ErrNonEmptyGroup
	case e.owesDeadLetters(x.Tenant, x.ID):
		return Result{}, ErrOwesDeadLetters
	}
	prefix := appendOffsetPrefix(nil, x.Tenant, x.ID)
	if x.IfNoOffsets && (hasPrefix(e.offsets.root(), prefix) || hasPrefix(e.staged.root(), prefix) || hasPrefix(e.shares.root(), prefix)) {
		return Result{}, ErrGroupHasOffsets
	}
	e.deleteGroup(g)
	return Result{}, nil
}

func (e *edit) deleteGroup(g *Group) {
	e.removeOffsets(g.Tenant, g.ID, uuid.ID{})
	e.dropStaged(g.Tenant, appendOffsetPrefix(nil, g.Tenant, g.ID), func(o StagedOffset) bool { return o.Group == g.ID })
	e.removeGroup(g)
}

// CommitOffsets stores positions of a group. The coordinator has checked member and generation; they
// are checked again here against the stored group, because that check may be outdated (replication.md
// 18.3, I43). A Generation below 0 is a commit without membership, allowed while the group has no
// members; it creates a group that does not exist, empty since the commit.
//
// Each offset is judged on its own: see Result.OffsetErrors.
type CommitOffsets struct {
	CoordEpoch int32
	Tenant     string
	Group      string
	MemberID   string
	Generation int32
	Offsets    []CommittedOffset
}

func (*CommitOffsets) kind() kind { return kindCommitOffsets }

func (x *CommitOffsets) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.Group)
	c.name(&x.MemberID)
	c.int32(&x.Generation)
	list(c, &x.Offsets, 16+6, offsetFields)
}

func (x *CommitOffsets) apply(e *edit) (Result, error) {
	if err := e.checkCoordinator(x.Tenant, x.Group, x.CoordEpoch); err != nil {
		return Result{}, err
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return Result{}, err
	}
	if err := x.checkMember(e.group(x.Tenant, x.Group)); err != nil {
		return Result{}, err
	}
	return x.store(e, e.base.index), nil
}

// store commits the offsets. sent is the log index at which the client sent them.
func (x *CommitOffsets) store(e *edit, sent uint64) Result {
	offsets, result := x.known(e)
	for _, o := range offsets {
		e.putOffset(x.Tenant, x.Group, o)
	}
	e.keepGroup(x.Tenant, x.Group, offsets)
	e.overtakeStaged(x.Tenant, x.Group, offsets, sent)
	return result
}

// known returns the offsets whose partitions exist, and an error for each of the others.
func (x *CommitOffsets) known(e *edit) (offsets []CommittedOffset, result Result) {
	offsets = make([]CommittedOffset, 0, len(x.Offsets))
	for i, o := range x.Offsets {
		if _, _, err := e.partition(o.TopicID, o.Partition); err != nil {
			if result.OffsetErrors == nil {
				result.OffsetErrors = make([]error, len(x.Offsets))
			}
			result.OffsetErrors[i] = err
			continue
		}
		offsets = append(offsets, o)
	}
	return offsets, result
}

// keepGroup creates an empty group for these offsets, if it does not exist.
func (e *edit) keepGroup(tenant, id string, offsets []CommittedOffset) {
	if _, exists := e.group(tenant, id); exists || len(offsets) == 0 {
		return
	}
	g := &Group{Tenant: tenant, ID: id}
	for _, o := range offsets {
		g.EmptySince = max(g.EmptySince, o.CommittedAt)
	}
	e.putGroup(g)
}

func (x *CommitOffsets) checkMember(g *Group, exists bool) error {
	if g.IsShare() {
		return ErrGroupType
	}
	if x.Generation < 0 {
		if exists && g.HasMembers() {
			return ErrUnknownMember
		}
		return nil
	}
	if !exists {
		return ErrIllegalGeneration
	}
	if g.Consumer != nil {
		return g.Consumer.checkCommit(x)
	}
	if !slices.ContainsFunc(g.Members, func(m GroupMember) bool { return m.ID == x.MemberID }) {
		return ErrUnknownMember
	}
	if x.Generation != g.Generation {
		return ErrIllegalGeneration
	}
	return nil
}

// DeleteOffsets removes committed offsets of a group. It keeps an offset that is newer than the time in its key, so that
// an expiry cannot remove a concurrent commit. Missing offsets are ignored.
type DeleteOffsets struct {
	CoordEpoch int32
	Tenant     string
	Group      string
	IfEmpty    bool // refuse with ErrNonEmptyGroup if the group has members
	Offsets    []OffsetKey
}

// OffsetKey selects a committed offset if it was committed no later than CommittedAt, in ms since the epoch. The maximum
// value selects it at any time, along with staged offsets.
type OffsetKey struct {
	TopicID     uuid.ID
	Partition   int32
	CommittedAt int64
}

func (*DeleteOffsets) kind() kind { return kindDeleteOffsets }

func (x *DeleteOffsets) fields(c *coder) {
	c.int32(&x.CoordEpoch)
	c.string(&x.Tenant, maxTenant)
	c.name(&x.Group)
	c.bool(&x.IfEmpty)
	list(c, &x.Offsets, 16+2, func(c *coder, k *OffsetKey) {
		c.id(&k.TopicID)
		c.int32(&k.Partition)
		c.int64(&k.CommittedAt)
	})
}

func (x *DeleteOffsets) apply(e *edit) (Result, error) {
	if err := e.checkCoordinator(x.Tenant, x.Group, x.CoordEpoch); err != nil {
		return Result{}, err
	}
	if g, ok := e.group(x.Tenant, x.Group); x.IfEmpty && ok && g.HasMembers() {
		return Result{}, ErrNonEmptyGroup
	}
	deleted := map[TopicPartition]bool{} // deleted by a client; an expiry keeps staged offsets, because they are in use
	for _, k := range x.Offsets {
		if o, ok := e.offset(x.Tenant, x.Group, k.TopicID, k.Partition); ok && o.CommittedAt <= k.CommittedAt {
			e.removeOffset(x.Tenant, x.Group, o)
		}
		if k.CommittedAt == math.MaxInt64 {
			deleted[TopicPartition{k.TopicID, k.Partition}] = true
		}
	}
	e.dropStaged(x.Tenant, appendOffsetPrefix(nil, x.Tenant, x.Group), func(o StagedOffset) bool {
		return o.Group == x.Group && deleted[TopicPartition{o.TopicID, o.Partition}]
	})
	return Result{}, nil
}
