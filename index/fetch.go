package index

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
)

// place is the position of a record.
type place struct {
	indexer.ID
	Offset int64
}

// fetch reads the records at places from the nodes that found them, or else from other replicas. It calls take for each
// record that still exists, one at a time and possibly twice. take may keep the record, and its error ends the fetch. A
// target whose records cannot be read is marked as failed.
func (s *Searcher) fetch(ctx context.Context, targets []*target, places []place, values bool, take func(place, *mapping.Record) error) error {
	wanted := map[indexer.ID][]int64{}
	for _, p := range places {
		wanted[p.ID] = append(wanted[p.ID], p.Offset)
	}
	var sources []*target
	origins := map[*target]*target{}
	for _, t := range targets {
		if len(wanted[t.id]) > 0 {
			slices.Sort(wanted[t.id])
			wanted[t.id] = slices.Compact(wanted[t.id])
			source := &target{topic: t.topic, id: t.id, node: t.node, replicas: t.replicas}
			sources, origins[source] = append(sources, source), t
		}
	}
	var mu sync.Mutex // one record at a time
	err := s.scatter(ctx, sources, nil, func(ctx context.Context, e *nodeRequest) (*reply, error) {
		q := &message.FetchRequest{Values: values, Local: e.node == s.o.Cluster.NodeID()}
		for _, t := range e.targets {
			q.Parts = append(q.Parts, message.PartitionOffsets{ID: t.id, Offsets: wanted[t.id]})
		}
		began := time.Now()
		err := s.readParts(ctx, e.node, q, func(p place, r *mapping.Record) error {
			mu.Lock()
			defer mu.Unlock()
			return message.Breaker(take(p, r))
		})
		s.o.Quota.Spend(e.targets[0].topic.Tenant, time.Since(began))
		return &reply{parts: make([]message.PartitionResult, len(e.targets)), keep: func() {}}, err
	})
	for _, source := range sources {
		if source.Absent {
			origins[source].unread = true
			origins[source].Fail("hits cannot be shown, for their records cannot be read: %s", source.Failure)
		}
	}
	return err
}

// readParts is like readFrom, but reads local logs in parallel, because decompressing batches is most of the work.
func (s *Searcher) readParts(ctx context.Context, node int32, q *message.FetchRequest, take func(place, *mapping.Record) error) error {
	if q.Local {
		s.o.Local.Prefetch(ctx, q)
	}
	if !q.Local || len(q.Parts) == 1 {
		return s.readFrom(ctx, node, q, take)
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(s.cores)
	for _, part := range q.Parts {
		reads.Go(func() error {
			return s.readFrom(ctx, node, &message.FetchRequest{Parts: []message.PartitionOffsets{part}, Values: q.Values, Local: true}, take)
		})
	}
	return reads.Wait()
}

// readFrom reads records from one node, message by message.
func (s *Searcher) readFrom(ctx context.Context, node int32, q *message.FetchRequest, take func(place, *mapping.Record) error) error {
	for len(q.Parts) > 0 {
		a, err := send[message.FetchResponse](ctx, s, node, q)
		if err != nil {
			return err
		}
		for i := range a.Records {
			r := &a.Records[i]
			if r.Part < 0 || r.Part >= int64(len(q.Parts)) {
				return message.ErrInvalid
			}
			if err := take(place{q.Parts[r.Part].ID, r.Offset}, &r.Record); err != nil {
				return err
			}
		}
		q.Parts, err = rest(q.Parts, a)
		if err != nil {
			return err
		}
	}
	return nil
}

// rest returns the parts that still have to be requested after a response.
func rest(parts []message.PartitionOffsets, a *message.FetchResponse) ([]message.PartitionOffsets, error) {
	if a.Next < 0 || a.Next > int64(len(parts)) {
		return nil, message.ErrInvalid
	}
	left := slices.Clone(parts[a.Next:])
	if len(left) == 0 {
		return nil, nil
	}
	at, _ := slices.BinarySearch(left[0].Offsets, a.Offset)
	if a.Next == 0 && at == 0 {
		return nil, message.ErrInvalid // it would loop forever
	}
	left[0].Offsets = left[0].Offsets[at:]
	return left, nil
}
