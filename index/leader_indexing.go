package index

import (
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/indexer"
)

// caughtUp is the largest lag at which a follower's index counts as current.
const caughtUp = 2 * time.Second

// Indexes reports whether this node should keep indexing a partition of which it has a replica
// (indexer.Partition.Active). It does not block. If it is called about once a second, the result reflects what the other
// nodes reported in the last second or two.
func (s *Searcher) Indexes(t *Topic, partition int32) bool {
	self, r := s.o.Cluster.NodeID(), t.Partitions[partition]
	if r.Leader != self || len(r.ISR) == 1 && r.ISR[0] == self {
		return true
	}
	id := indexer.ID{Topic: t.ID, Partition: partition}
	others := slices.DeleteFunc(slices.Clone(r.ISR), func(node int32) bool { return node == self })
	s.peers.want(others)
	return indexes(r, func(node int32) (indexer.Status, bool) { return s.status(id, node) })
}

// indexes reports whether a partition's leader should index it. Followers always index, which spares the leader the
// work. The leader continues only until an in-sync follower's index has caught up with the log or with the leader's own
// index. The second condition keeps a leader that has stopped from restarting when a follower falls behind in a burst,
// since its own index would be further behind.
//
//	leader at 900, follower at 200 of 1000, a minute behind    continues
//	leader at 1000, follower at 990 of 1000, 0.2 s behind      stops
//	stopped at 1000, follower at 1500 of 90000, 10 s behind    stays stopped
//	stopped at 1000, follower wiped, at 0                      resumes
func indexes(r Replicas, status func(node int32) (indexer.Status, bool)) bool {
	own, _ := status(r.Leader)
	return !slices.ContainsFunc(r.ISR, func(node int32) bool {
		other, known := status(node)
		return node != r.Leader && known && other.Active && len(other.Missing) == 0 && (other.Lag <= caughtUp || other.IndexedTo >= own.IndexedTo)
	})
}
