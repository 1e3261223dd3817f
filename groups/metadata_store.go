package groups

import (
	"context"
	"iter"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// MetadataStore is the Store that keeps groups and offsets in the metadata log.
type MetadataStore struct{ Meta *raftmeta.Node }

// Image implements Store.
func (s MetadataStore) Image() *raftmeta.Image { return s.Meta.Image() }

// Group implements Store.
func (s MetadataStore) Group(tenant, id string) (*raftmeta.Group, bool) {
	return s.Meta.Image().Group(tenant, id)
}

// Groups implements Store.
func (s MetadataStore) Groups(tenant string) iter.Seq[*raftmeta.Group] {
	return s.Meta.Image().Groups(tenant)
}

// AllGroups implements Store.
func (s MetadataStore) AllGroups() iter.Seq[*raftmeta.Group] { return s.Meta.Image().AllGroups() }

// Offset implements Store.
func (s MetadataStore) Offset(tenant, group string, topic uuid.ID, partition int32) (raftmeta.CommittedOffset, bool) {
	return s.Meta.Image().Offset(tenant, group, topic, partition)
}

// Offsets implements Store.
func (s MetadataStore) Offsets(tenant, group string) iter.Seq[raftmeta.CommittedOffset] {
	return s.Meta.Image().Offsets(tenant, group)
}

// SaveGroup implements Store.
func (s MetadataStore) SaveGroup(ctx context.Context, cmd raftmeta.PutGroup) error {
	return s.propose(ctx, &cmd)
}

// AlterGroup implements Store.
func (s MetadataStore) AlterGroup(ctx context.Context, cmd raftmeta.AlterConsumerGroup) error {
	return s.propose(ctx, &cmd)
}

// DeleteGroup implements Store.
func (s MetadataStore) DeleteGroup(ctx context.Context, cmd raftmeta.DeleteGroup) error {
	return s.propose(ctx, &cmd)
}

// CommitOffsets implements Store.
func (s MetadataStore) CommitOffsets(ctx context.Context, cmd raftmeta.CommitOffsets) ([]error, error) {
	result, err := s.Meta.Propose(ctx, &cmd)
	return result.OffsetErrors, err
}

// DeleteOffsets implements Store.
func (s MetadataStore) DeleteOffsets(ctx context.Context, cmd raftmeta.DeleteOffsets) error {
	return s.propose(ctx, &cmd)
}

func (s MetadataStore) propose(ctx context.Context, cmd raftmeta.Command) error {
	_, err := s.Meta.Propose(ctx, cmd)
	return err
}
