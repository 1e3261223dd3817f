package groups

import (
	"context"
	"iter"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Store holds the state that must survive the coordinator, in the metadata log. Reads return locally applied state from
// memory without blocking, and are called under locks. Writes return after the change is committed and applied locally,
// which may take a disk write and a round trip, and are never called under a lock. Arguments and results are shared and
// must not be modified.
//
// Every write carries the coordinator epoch of the tenure in which its group was loaded, and is validated when it is
// applied. If the error wraps raftmeta.ErrOutcomeUnknown, the write may still take effect. After any other error, it
// does not.
type Store interface {
	// Image returns the applied metadata, for topics, configs and the feature level.
	Image() *raftmeta.Image
	// Group returns the group as last saved.
	Group(tenant, id string) (*raftmeta.Group, bool)
	// Groups yields the saved groups of one tenant, in any order.
	Groups(tenant string) iter.Seq[*raftmeta.Group]
	// AllGroups yields the saved groups of all tenants, in any order.
	AllGroups() iter.Seq[*raftmeta.Group]
	// Offset returns the offset last committed for one partition.
	Offset(tenant, group string, topic uuid.ID, partition int32) (raftmeta.CommittedOffset, bool)
	// Offsets yields all offsets of a group, in any order.
	Offsets(tenant, group string) iter.Seq[raftmeta.CommittedOffset]

	// SaveGroup replaces or creates a group.
	SaveGroup(ctx context.Context, cmd raftmeta.PutGroup) error
	// AlterGroup changes or creates a group of the consumer protocol.
	AlterGroup(ctx context.Context, cmd raftmeta.AlterConsumerGroup) error
	// DeleteGroup removes a group and every offset that it committed.
	DeleteGroup(ctx context.Context, cmd raftmeta.DeleteGroup) error
	// CommitOffsets stores offsets. The second result is for the whole request. The first is aligned with
	// the offsets and may be nil when every one was stored.
	CommitOffsets(ctx context.Context, cmd raftmeta.CommitOffsets) ([]error, error)
	// DeleteOffsets removes offsets of a group. It is not an error if none exist.
	DeleteOffsets(ctx context.Context, cmd raftmeta.DeleteOffsets) error
}

// OffsetKey names one partition whose offset a group may have committed.
type OffsetKey struct {
	TopicID   uuid.ID
	Partition int32
}
