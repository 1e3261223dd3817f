package ingest

import (
	"context"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/api/eshttp"
	"github.com/chronik-stream/chronik/raftmeta"
)

// While one partition is unavailable, a sender that retries whole requests would store its other lines again with each
// retry. So the partitions that are likely to fail are written first, and the others only if those have succeeded.

// failedPartitions is indexed by a hash. A collision only changes the order of writes.
type failedPartitions [1024]atomic.Bool

func (h *handler) failedLast(r *run) *atomic.Bool {
	hash := uint32(r.topic.ID[0])<<8 | uint32(r.topic.ID[1])
	return &h.failed[(hash+uint32(r.partition))%uint32(len(h.failed))]
}

// produceDoubtful writes the runs that may well fail, and returns the others. After a failure it returns none, and their
// items have that failure.
func (h *handler) produceDoubtful(ctx context.Context, d *delivery, runs []*run) (left []*run) {
	failed := d.firstRetriable()
	for _, r := range runs {
		if failed != nil || !h.failedLast(r).Swap(false) && r.topic.Partitions[r.partition].Leader != raftmeta.NoLeader {
			left = append(left, r)
			continue
		}
		h.produce(ctx, d, r)
		if h.failedLast(r).Load() {
			failed = d.firstRetriable()
		}
	}
	if failed == nil {
		return left
	}
	for _, r := range left {
		for _, at := range r.items {
			d.items[at].failure = failed
		}
	}
	return nil
}

// firstRetriable returns the first failure of an item that a retry can cure, or nil.
func (d *delivery) firstRetriable() *eshttp.Error {
	for i := range d.items {
		if f := d.items[i].failure; f != nil && f.Retriable() {
			return f
		}
	}
	return nil
}
