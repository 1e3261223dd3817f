package shard

import (
	"sync"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

// limiter limits concurrent chunk searches to the number of cores, because more would only slow them all down. It also
// bounds the number of waiting searches.
type limiter struct {
	cores  int
	chunks *fair.Pool
	reads  *fair.Pool    // for reading hits. It is separate from chunks, so that a search that timed out can still return what it found
	passes *fair.Pool    // for passes over versions in tiered storage, which may wait for downloads
	crew   *lowprio.Crew // runs both at low priority, so that producers and consumers do not wait for searches

	mu       sync.Mutex // guards the fields below
	searches int
	of       map[string]int // by tenant
}

func newLimiter(cores int) *limiter {
	return &limiter{
		cores: cores, chunks: fair.NewPool(int64(cores)), reads: fair.NewPool(int64(cores)), passes: fair.NewPool(int64(cores)),
		crew: lowprio.NewCrew(2 * cores), of: map[string]int{},
	}
}

// isIdle reports whether the caller, which holds one slot of chunks or reads, is the only one at work. Then short work
// may stay on its goroutine at normal priority: the node has another core for producers, and waking a thread would
// double its cost.
func (d *limiter) isIdle() bool {
	d.mu.Lock()
	searches := d.searches
	d.mu.Unlock()
	return d.cores > 1 && searches <= 1 && d.chunks.Used()+d.reads.Used() == 1
}

// enter admits a search, which must leave afterward, or fails if too many are waiting. If other tenants have filled the
// queue, a tenant is still admitted up to an equal share of it.
func (d *limiter) enter(tenant string, queue int) error {
	d.mu.Lock()
	d.searches++
	d.of[tenant]++
	places := d.cores + queue
	full := d.searches > places && d.of[tenant] > places/len(d.of)
	d.mu.Unlock()
	if full {
		d.leave(tenant)
		return message.ErrBusy
	}
	return nil
}

func (d *limiter) leave(tenant string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.searches--
	d.of[tenant]--
	if d.of[tenant] == 0 {
		delete(d.of, tenant)
	}
}

// tenantOf returns the tenant that owns the topics of a request.
func (s *Server) tenantOf(q *message.SearchRequest) string {
	for _, t := range q.Topics {
		for _, partition := range t.Partitions {
			if shard := s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: partition}); shard != nil {
				return shard.Partition().Tenant
			}
		}
	}
	return ""
}
