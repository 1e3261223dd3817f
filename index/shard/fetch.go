package shard

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
)

// readBytes bounds the records in one response, unless it has only one.
const readBytes = message.MaxBytes - 64<<10

var errFull = errors.New("the rest goes into the next message")

// fetch reads records from this node's logs, up to the size of one message.
func (s *Server) fetch(ctx context.Context, q *message.FetchRequest) (*message.FetchResponse, error) {
	a := &message.FetchResponse{Next: int64(len(q.Parts))}
	left := readBytes
	if !q.Local {
		s.Prefetch(ctx, q)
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
		err := s.readPartition(ctx, shard, p.Offsets[:stable], func(r *mapping.Record) error {
			if !q.Values {
				r.Value = nil
			}
			left -= recordSize(r)
			if left < 0 && len(a.Records) > 0 {
				a.Next, a.Offset = int64(i), r.Offset
				return errFull
			}
			a.Records = append(a.Records, message.FetchedRecord{Part: int64(i), Record: r.Clone()})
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

// readPartition reads records of one partition. A panic while opening a batch fails only this read.
func (s *Server) readPartition(ctx context.Context, shard *indexer.Shard, offsets []int64, take func(*mapping.Record) error) error {
	p := shard.Partition()
	if err := s.limiter.reads.Take(ctx, p.Tenant, 1); err != nil {
		return err
	}
	done := make(chan error, 1)
	read := func() {
		defer s.limiter.reads.Give(1)
		defer func() {
			if v := recover(); v != nil {
				s.o.Logger.Error("reading hits panicked", "topic", p.Topic, "partition", p.Partition, "panic", v, "stack", string(debug.Stack()))
				done <- fmt.Errorf("panic: %v", v)
			}
		}()
		done <- shard.Records(ctx, offsets, take)
	}
	if len(offsets) <= fewHits && s.limiter.isIdle() {
		read()
	} else {
		s.limiter.crew.Go(read)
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
