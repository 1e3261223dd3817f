package index

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// Await returns once every replica that is indexing has the records before some offsets, or with the error of ctx.
// Unlike min_offset it waits for all of them, because a later search may go to any. It checks no permission, and skips
// topics that are not searchable.
func (s *Searcher) Await(ctx context.Context, tenant string, ends []dsl.PartitionOffset) error {
	for age := maxAge; ctx.Err() == nil; age = 0 {
		behind, unopened := s.behind(ctx, tenant, ends, age)
		if len(behind) == 0 && !unopened {
			return nil
		}
		step, cancel := context.WithTimeout(ctx, waitStep)
		var waits sync.WaitGroup
		for node, offsets := range behind {
			waits.Go(func() {
				if _, err := send[message.WaitResponse](step, s, node, &message.WaitRequest{Left: waitStep, Offsets: offsets}); err != nil {
					<-step.Done() // the node may recover, or leave the ISR
				}
			})
		}
		waits.Wait()
		cancel()
		if unopened {
			_ = deadline.Sleep(ctx, freshAge) // the loop checks ctx
		}
	}
	return ctx.Err()
}

// behind lists, by node, the indexes that have not reached ends, according to reports no older than age. unopened
// reports that an in-sync replica has no index yet, or that no replica of a partition is indexing.
func (s *Searcher) behind(
	ctx context.Context, tenant string, ends []dsl.PartitionOffset, age time.Duration,
) (byNode map[int32][]message.PartitionOffset, unopened bool) {
	byTopic := map[string][]dsl.PartitionOffset{}
	for _, end := range ends {
		byTopic[end.Topic] = append(byTopic[end.Topic], end)
	}
	topics := slices.DeleteFunc(slices.Clone(s.o.Cluster.Topics(tenant)), func(t *Topic) bool {
		return byTopic[t.Name] == nil
	})
	s.needStatus(ctx, topics, age)
	byNode = map[int32][]message.PartitionOffset{}
	for _, t := range topics {
		for _, end := range byTopic[t.Name] {
			if int(end.Partition) >= len(t.Partitions) || end.Offset == 0 {
				continue
			}
			covered := false
			for _, r := range s.replicas(t, end.Partition) {
				covered = covered || r.Active || r.IndexedTo >= end.Offset
				unopened = unopened || !r.known
				if r.Active && r.IndexedTo < end.Offset {
					id := indexer.ID{Topic: t.ID, Partition: end.Partition}
					byNode[r.node] = append(byNode[r.node], message.PartitionOffset{ID: id, Offset: end.Offset})
				}
			}
			unopened = unopened || !covered
		}
	}
	return byNode, unopened
}
