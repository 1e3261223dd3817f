package index

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
)

// readBytes bounds the records in one message, and so the size of one record.
const readBytes = MaxMessage - 64<<10

var errFull = errors.New("the rest goes into the next message")

// readHere reads records from this node's logs, up to the size of one message.
func (s *Searcher) readHere(ctx context.Context, q *reading) (*reads, error) {
	a := &reads{Next: int64(len(q.Parts))}
	left := readBytes
	if !q.here {
		s.prefetch(ctx, q)
	}
	for i, p := range q.Parts {
		shard := s.o.Keeper.Shard(p.ID)
		if shard == nil {
			return nil, errors.New("the node has no log of it")
		}
		if err := checkCommitted(shard, p.Offsets); err != nil {
			return nil, err
		}
		stable, _ := slices.BinarySearch(p.Offsets, shard.Status().HighWatermark)
		err := s.readInTurn(ctx, shard, p.Offsets[:stable], func(r *mapping.Record) error {
			if !q.Values {
				r.Value = nil
			}
			left -= recordSize(r)
			if left < 0 && len(a.Records) > 0 {
				a.Next, a.Offset = int64(i), r.Offset
				return errFull
			}
			if left < 0 && !q.here {
				return fmt.Errorf("the record at offset %d is too large to be sent between nodes", r.Offset)
			}
			a.Records = append(a.Records, readRecord{int64(i), cloneRecord(r)})
			return nil
		})
		if errors.Is(err, errFull) {
			return a, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return a, nil
}

// readInTurn reads records of one partition. A panic while opening a batch fails only this read.
func (s *Searcher) readInTurn(ctx context.Context, shard *indexer.Shard, offsets []int64, take func(*mapping.Record) error) error {
	p := shard.Partition()
	if err := s.gate.reads.Take(ctx, p.Tenant, 1); err != nil {
		return err
	}
	done := make(chan error, 1)
	read := func() {
		defer s.gate.reads.Give(1)
		defer func() {
			if v := recover(); v != nil {
				s.o.Logger.Error("reading hits panicked", "topic", p.Topic, "partition", p.Partition, "panic", v, "stack", string(debug.Stack()))
				done <- fmt.Errorf("panic: %v", v)
			}
		}()
		done <- shard.Records(ctx, offsets, take)
	}
	if len(offsets) <= fewHits && s.gate.isIdle() {
		read()
	} else {
		s.gate.crew.Go(read)
	}
	return <-done
}

// fewHits are read in about a millisecond.
const fewHits = 20

func recordSize(r *mapping.Record) int {
	const each = 32 // offset, timestamp and lengths
	size := each + len(r.Key) + len(r.Value) + len(r.Undecoded)
	for _, h := range r.Headers {
		size += each + len(h.Name) + len(h.Value)
	}
	return size
}

func cloneRecord(r *mapping.Record) mapping.Record {
	c := *r
	c.Key, c.Value, c.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range c.Headers {
		c.Headers[i] = mapping.Header{Name: bytes.Clone(h.Name), Value: bytes.Clone(h.Value)}
	}
	return c
}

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
	err := s.scatter(ctx, sources, func(ctx context.Context, e *errand) (*reply, error) {
		q := &reading{Values: values, here: e.node == s.o.Cluster.NodeID()}
		for _, t := range e.targets {
			q.Parts = append(q.Parts, offsets{t.id, wanted[t.id]})
		}
		began := time.Now()
		err := s.readParts(ctx, e.node, q, func(p place, r *mapping.Record) error {
			mu.Lock()
			defer mu.Unlock()
			return breaker(take(p, r))
		})
		s.o.Allowance.Spend(e.targets[0].topic.Tenant, time.Since(began))
		return &reply{parts: make([]finished, len(e.targets)), keep: func() {}}, err
	})
	for _, source := range sources {
		if source.Absent {
			origins[source].unread = true
			origins[source].fail("hits cannot be shown, for their records cannot be read: %s", source.Failure)
		}
	}
	return err
}

// readParts is like readFrom, but reads local logs in parallel, because decompressing batches is most of the work.
func (s *Searcher) readParts(ctx context.Context, node int32, q *reading, take func(place, *mapping.Record) error) error {
	if q.here {
		s.prefetch(ctx, q)
	}
	if !q.here || len(q.Parts) == 1 {
		return s.readFrom(ctx, node, q, take)
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(s.gate.cores)
	for _, part := range q.Parts {
		reads.Go(func() error {
			return s.readFrom(ctx, node, &reading{Parts: []offsets{part}, Values: q.Values, here: true}, take)
		})
	}
	return reads.Wait()
}

// readFrom reads records from one node, message by message.
func (s *Searcher) readFrom(ctx context.Context, node int32, q *reading, take func(place, *mapping.Record) error) error {
	for len(q.Parts) > 0 {
		a, err := ask[reads](ctx, s, node, q)
		if err != nil {
			return err
		}
		for i := range a.Records {
			r := &a.Records[i]
			if r.Part < 0 || r.Part >= int64(len(q.Parts)) {
				return errMessage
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
func rest(parts []offsets, a *reads) ([]offsets, error) {
	if a.Next < 0 || a.Next > int64(len(parts)) {
		return nil, errMessage
	}
	left := slices.Clone(parts[a.Next:])
	if len(left) == 0 {
		return nil, nil
	}
	at, _ := slices.BinarySearch(left[0].Offsets, a.Offset)
	if a.Next == 0 && at == 0 {
		return nil, errMessage // it would loop forever
	}
	left[0].Offsets = left[0].Offsets[at:]
	return left, nil
}
