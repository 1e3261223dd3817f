package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/manager"
	"github.com/chronik-stream/chronik/raftmeta"
)

// topicRef identifies a topic as the request did: by name in older versions, and by ID in newer ones.
type topicRef struct {
	name string
	id   uuid.ID
	byID bool // also set for the zero ID, which matches no topic
}

// find looks up the topic of a request without authorizing the caller; see resolve. It does not see other tenants'
// topics.
func (a *API) find(img *raftmeta.Image, tenant string, ref topicRef) (*raftmeta.Topic, error) {
	if ref.byID || !ref.id.IsZero() {
		if t, ok := img.TopicByID(ref.id); ok && t.Tenant == tenant {
			return t, nil
		}
		return nil, errUnknownTopicID
	}
	if t, ok := img.Topic(tenant, ref.name); ok {
		return t, nil
	}
	return nil, errUnknownTopic
}

// checkWritable decides whether clients may change the records or partitions of a topic. Call it after authorization.
func checkWritable(t *raftmeta.Topic) error {
	if config.IsMirror(t.Config) {
		return config.ErrMirrorTopic
	}
	return nil
}

// retryPlan is admin.Service.Retry for the changes that a handler plans itself.
func (a *API) retryPlan(ctx context.Context, plan func() error) error {
	return a.admin.Retry(ctx, dependsOnMetadata, plan)
}

// dependsOnMetadata reports whether a rejection could be caused by stale metadata rather than by an invalid request.
func dependsOnMetadata(err error) bool {
	for _, refusal := range []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.InvalidReplicationFactor, kerr.InvalidReplicaAssignment} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	return false
}

// lookup finds the replica that serves a partition of a request.
func (a *API) lookup(topic *raftmeta.Topic, number int32) (*manager.Partition, error) {
	if number < 0 || int(number) >= len(topic.Partitions) {
		return nil, errUnknownPartition
	}
	switch h, err := a.host.Find(manager.Key{Topic: topic.ID, Number: number}); {
	case a.cluster.Isolated():
		return nil, errIsolated
	case err != nil:
		return nil, fmt.Errorf("%w: %w", partition.ErrStorage, err)
	case h != nil:
		return h, nil
	}
	return nil, partition.ErrNotLeader // committed, but this node has not opened it yet
}
