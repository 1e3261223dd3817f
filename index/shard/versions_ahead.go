package shard

import (
	"context"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// compareEvery is how often a node looks for partitions with many new versions.
const compareEvery = 2 * time.Second

// comparing is the progress of one partition's index, in offsets.
type comparing struct{ compared, seen int64 }

// Run starts the long passes over versions before a search has to wait for them, until ctx ends. Then it stops the threads of s.
func (s *Server) Run(ctx context.Context) {
	defer s.limiter.crew.Close()
	var progress map[indexer.ID]comparing
	for deadline.Sleep(ctx, compareEvery) == nil {
		progress = s.compareVersions(ctx, progress)
	}
}

// compareVersions counts the documents of each partition that has grown much, unless a load is still going on. A pass reads all keys, so it
// waits for a fixed share of new ones, which keeps the total work linear. Tiered partitions are left to the searches that need them.
func (s *Server) compareVersions(ctx context.Context, before map[indexer.ID]comparing) map[indexer.ID]comparing {
	const share, loading = 4, longPass / 10
	after := map[indexer.ID]comparing{}
	for _, shard := range s.o.Keeper.Shards() {
		p := shard.Partition()
		if !p.Config.HasVersions() || !p.Active || p.Replica.IsTiered() {
			continue
		}
		status, was := shard.Status(), before[p.ID]
		after[p.ID] = comparing{was.compared, status.IndexedTo}
		if len(status.Missing) > 0 || status.IndexedTo-was.seen >= loading || status.IndexedTo-was.compared < max(longPass, status.Docs/share) {
			continue
		}
		q := &message.SearchRequest{
			Now: s.o.Now().UnixNano(), Left: maxPassTime, Raw: dsl.Raw{Form: dsl.CountForm}, Hedge: true,
			Topics: []message.TopicPartitions{{ID: p.ID.Topic, Name: p.Topic, Partitions: []int32{p.ID.Partition}}},
		}
		if _, err := s.search(ctx, q); err == nil { // otherwise the node is busy
			after[p.ID] = comparing{status.IndexedTo, status.IndexedTo}
		}
	}
	return after
}
