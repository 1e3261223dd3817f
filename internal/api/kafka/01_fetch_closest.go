package kafka

import (
	"slices"

	"github.com/chronik-stream/chronik/raftmeta"
)

// firstFetchFromFollower is the oldest Fetch whose clients can be sent to a follower (KIP-392).
const firstFetchFromFollower = 11

// closest returns the follower that a consumer in rack should read from, or -1 for this broker. Like Kafka's
// RackAwareReplicaSelector, it picks the most up-to-date replica in the consumer's rack that has the requested offset,
// or the leader if it is in that rack.
func (a *API) closest(img *raftmeta.Image, f *fetchedPartition, rack, listener string) int32 {
	if rack == "" || rack == a.rack || f.leader.Leader != a.nodeID || !a.settings.Broker().RackAwareFetch {
		return -1
	}
	if f.want.Offset < f.host.Replica.Log().StartOffset() && f.host.Config().Tier.Enabled { // only leaders read the store
		return -1
	}
	best, bestLag := int32(-1), int64(0)
	end := f.host.Replica.Offsets().End
	for _, id := range f.leader.Replicas {
		broker, ok := img.Broker(id)
		if !ok || broker.State != raftmeta.Active || broker.Rack != rack || !slices.Contains(f.leader.ISR, id) || !reachable(listener, img, id) {
			continue
		}
		lag, ok := f.host.Replica.FollowerLag(id)
		if !ok || lag < 0 || end-lag < f.want.Offset {
			continue
		}
		if best < 0 || lag < bestLag {
			best, bestLag = id, lag
		}
	}
	return best
}
