package index

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/uuid"
)

func (s *Searcher) requestStatus(ctx context.Context, of subject) (*message.StatusResponse, error) {
	return send[message.StatusResponse](ctx, s, of.node, &message.StatusRequest{Topic: of.topic})
}

// needStatus returns once the status of the other replicas of topics is at most age old. Each GET by id needs a new one, which
// must not cost more for each other topic that the nodes have.
func (s *Searcher) needStatus(ctx context.Context, topics []*Topic, age time.Duration) {
	var only uuid.ID
	if age == 0 && len(topics) == 1 && s.o.Cluster.ReportsOneTopic() {
		only = topics[0].ID
	}
	s.peers.need(ctx, s.others(topics), only, age)
}

// commits returns what the in-sync replicas of a partition last reported.
func (s *Searcher) commits(t *Topic, partition int32) (commits []indexer.Commit) {
	id := indexer.ID{Topic: t.ID, Partition: partition}
	for _, node := range t.Partitions[partition].ISR {
		var c indexer.Commit
		var ok bool
		if node == s.o.Cluster.NodeID() {
			c, ok = s.o.Local.Commit(id)
		} else if k := s.peers.of(node, t.ID); k != nil {
			c, ok = k.commits[id]
		}
		if ok {
			commits = append(commits, c)
		}
	}
	return commits
}

// committed returns the highest offset that any replica knows to be committed. It is confirmed if nothing above it was
// acknowledged, which holds if a leader reports that and no replica has seen a later leader epoch.
func committed(commits []indexer.Commit) (offset int64, confirmed bool) {
	latest := int32(-1)
	for _, c := range commits {
		offset, latest = max(offset, c.LastStable), max(latest, c.LeaderEpoch)
	}
	return offset, slices.ContainsFunc(commits, func(c indexer.Commit) bool {
		return c.Confirmed && c.LeaderEpoch == latest
	})
}

// HidesPlainRecords reports whether a node says that an open transaction in one of its partitions hides records that belong to no
// transaction. Those were acknowledged, and no search sees them.
func (s *Searcher) HidesPlainRecords(ctx context.Context, node int32, partitions []indexer.ID) bool {
	a, err := send[message.HiddenResponse](ctx, s, node, &message.HiddenRequest{Partitions: partitions})
	return err == nil && a.Some
}
