package index

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/index/follow"
	"github.com/chronik-stream/chronik/index/schema"
)

// commitReport is a report with the commit points of the node's replicas, and askingCommits the request for it.
// Earlier releases reject the request.
type (
	commitReport struct {
		report
		Commits []follow.Commit
	}
	askingCommits struct{ asking }
)

func (r *commitReport) code(c *coder) {
	r.report.code(c)
	list(c, &r.Commits, func(one *follow.Commit) {
		codeID(c, &one.ID)
		c.int32(&one.LeaderEpoch)
		c.int64(&one.LastStable)
		c.bool(&one.Confirmed)
	})
	for i := range r.Shards {
		c.bool(&r.Shards[i].Degraded)
	}
}

// reportsCommits is listed under sureNode by the nodes that support askingCommits.
const reportsCommits = "commits"

// reportsCommits reports whether the node runs a release after 0.2.
func (k *knowledge) reportsCommits() bool {
	return slices.Contains(k.learned[sureNode], schema.Field{Path: reportsCommits})
}

func (s *Searcher) commitsHere(context.Context, *askingCommits) (*commitReport, error) {
	return &commitReport{*s.report(), s.o.Keeper.Commits()}, nil
}

// askReport asks a node for its report, in the form that its release understands.
func (s *Searcher) askReport(ctx context.Context, node int32) (*commitReport, error) {
	full, err := ask[commitReport](ctx, s, node, &askingCommits{})
	if err == nil || ctx.Err() != nil {
		return full, err
	}
	plain, err := ask[report](ctx, s, node, &asking{})
	if err != nil {
		return nil, err
	}
	return &commitReport{report: *plain}, nil
}

// commits returns what the in-sync replicas of a partition last reported.
func (s *Searcher) commits(t *Topic, partition int32) (commits []follow.Commit) {
	id, p := follow.ID{Topic: t.ID, Partition: partition}, t.Partitions[partition]
	for _, node := range p.ISR {
		var c follow.Commit
		var ok bool
		if node == s.o.Cluster.NodeID() {
			c, ok = s.o.Keeper.Commit(id)
		} else if k := s.peers.of(node); k != nil {
			c, ok = k.commit(id, node == p.Leader)
		}
		if ok {
			commits = append(commits, c)
		}
	}
	return commits
}

// commit returns the commit point that a node reported. A node of an earlier release reports only a high watermark.
// That counts as confirmed if the node leads, or no search could wait for one during a rolling upgrade.
func (k *knowledge) commit(id follow.ID, leads bool) (follow.Commit, bool) {
	if k.reportsCommits() {
		c, ok := k.commits[id]
		return c, ok
	}
	status, ok := k.shards[id]
	return follow.Commit{ID: id, LeaderEpoch: unknownEpoch, LastStable: status.HighWatermark, Confirmed: leads}, ok
}

const unknownEpoch = -1

// committed returns the highest offset that any replica knows to be committed. It is confirmed if nothing above it was
// acknowledged, which holds if a leader reports that and no replica has seen a later leader epoch.
func committed(commits []follow.Commit) (offset int64, confirmed bool) {
	latest := int32(unknownEpoch)
	for _, c := range commits {
		offset, latest = max(offset, c.LastStable), max(latest, c.LeaderEpoch)
	}
	return offset, slices.ContainsFunc(commits, func(c follow.Commit) bool {
		return c.Confirmed && (c.LeaderEpoch == latest || c.LeaderEpoch == unknownEpoch)
	})
}

// checkCommitted fails if the replica has records at the sorted offsets but does not know whether they are committed.
// Treating them as absent could hide acknowledged records.
func checkCommitted(shard *follow.Shard, offsets []int64) error {
	o := shard.Partition().Replica.Offsets()
	at, _ := slices.BinarySearch(offsets, o.HighWatermark)
	if at == len(offsets) || offsets[at] >= o.End || shard.Commit().Confirmed {
		return nil
	}
	return fmt.Errorf("this replica does not know yet whether offset %d is committed", offsets[at])
}
