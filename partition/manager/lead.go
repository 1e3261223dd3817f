package manager

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

// lateAfter is how long clients with stale metadata may still reach a former leader. They are rejected without waiting.
const lateAfter = time.Second

// ComesToLead waits briefly for this node to become a partition's leader, and reports whether it did. When leadership
// moves, a client can learn that from another broker before this node does. Waiting is faster than a rejection, after
// which clients back off (franz-go for 250 ms).
func (h *Host) ComesToLead(ctx context.Context, key Key, until time.Time) bool {
	if !h.isToLead(h.meta.Image(), key) && !h.awaitLead(ctx, key, until) {
		return false
	}
	h.CatchUp()
	return true
}

// isToLead reports whether the metadata names this node as the leader, even if the replica has not taken that role yet.
func (h *Host) isToLead(img *raftmeta.Image, key Key) bool {
	p := partitionIn(img, key)
	return p != nil && p.Leader == h.id
}

// awaitLead waits a little for the metadata to make this node the leader. The wait blocks the connection, where a client
// with stale metadata has up to five requests in flight, so at most one of them may wait in vain.
func (h *Host) awaitLead(ctx context.Context, key Key, until time.Time) bool {
	replica := h.Get(key)
	if replica != nil {
		if at := replica.notLeadingAt.Load(); at != nil && h.now().Sub(*at) < lateAfter {
			return false
		}
	}
	if p := partitionIn(h.meta.Image(), key); p != nil && !slices.Contains(p.Replicas, h.id) {
		return false // a node replicates a partition before it leads it
	}
	leads := h.meta.Await(ctx, until, func(img *raftmeta.Image) bool { return h.isToLead(img, key) })
	if !leads && replica != nil {
		replica.notLeadingAt.Store(new(h.now()))
	}
	return leads
}

// partitionIn returns nil if the image does not have the partition.
func partitionIn(img *raftmeta.Image, key Key) *raftmeta.Partition {
	topic, ok := img.TopicByID(key.Topic)
	if !ok || int(key.Number) >= len(topic.Partitions) {
		return nil
	}
	return &topic.Partitions[key.Number]
}
