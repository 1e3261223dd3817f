package index

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/index/indexer"
)

// commitReport is a report with the commit points of the node's replicas, and askingCommits the request for it.
// Releases before 0.3 reject the request, so their nodes count as having no indexes.
type (
	commitReport struct {
		report
		Commits []indexer.Commit
	}
	askingCommits struct{}
)

func (*askingCommits) code(*coder) {}

func (r *commitReport) code(c *coder) {
	r.report.code(c)
	list(c, &r.Commits, func(one *indexer.Commit) {
		codeID(c, &one.ID)
		c.int32(&one.LeaderEpoch)
		c.int64(&one.LastStable)
		c.bool(&one.Confirmed)
	})
	for i := range r.Shards {
		c.bool(&r.Shards[i].Degraded)
	}
}

func (s *Searcher) commitsHere(context.Context, *askingCommits) (*commitReport, error) {
	return &commitReport{*s.report(), s.o.Keeper.Commits()}, nil
}

func (s *Searcher) askReport(ctx context.Context, node int32) (*commitReport, error) {
	return ask[commitReport](ctx, s, node, &askingCommits{})
}

// commits returns what the in-sync replicas of a partition last reported.
func (s *Searcher) commits(t *Topic, partition int32) (commits []indexer.Commit) {
	id := indexer.ID{Topic: t.ID, Partition: partition}
	for _, node := range t.Partitions[partition].ISR {
		var c indexer.Commit
		var ok bool
		if node == s.o.Cluster.NodeID() {
			c, ok = s.o.Keeper.Commit(id)
		} else if k := s.peers.of(node); k != nil {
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

// checkCommitted fails if the replica has records at the sorted offsets but does not know whether they are committed.
// Treating them as absent could hide acknowledged records.
func checkCommitted(shard *indexer.Shard, offsets []int64) error {
	o := shard.Partition().Replica.Offsets()
	at, _ := slices.BinarySearch(offsets, o.HighWatermark)
	if at == len(offsets) || offsets[at] >= o.End || shard.Commit().Confirmed {
		return nil
	}
	return fmt.Errorf("this replica does not know yet whether offset %d is committed", offsets[at])
}

// askingHidden asks whether an open transaction hides records of other producers in any of some partitions.
type (
	askingHidden struct{ Partitions []indexer.ID }
	hidden       struct{ Some bool }
)

func (q *askingHidden) code(c *coder) { list(c, &q.Partitions, func(id *indexer.ID) { codeID(c, id) }) }
func (h *hidden) code(c *coder)       { c.bool(&h.Some) }

func (s *Searcher) hiddenHere(_ context.Context, q *askingHidden) (*hidden, error) {
	return &hidden{slices.ContainsFunc(q.Partitions, s.o.Keeper.HidesPlainRecords)}, nil
}

// HidesPlainRecords reports whether a node says that an open transaction in one of its partitions hides records that belong to no
// transaction. Those were acknowledged, and no search sees them.
func (s *Searcher) HidesPlainRecords(ctx context.Context, node int32, partitions []indexer.ID) bool {
	a, err := ask[hidden](ctx, s, node, &askingHidden{partitions})
	return err == nil && a.Some
}
