package index

import (
	"sync"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

// gate limits concurrent chunk searches to the number of cores, because more would only slow them all down. It also
// bounds the number of waiting searches.
type gate struct {
	cores  int
	chunks *fair.Pool
	reads  *fair.Pool    // for reading hits. It is separate from chunks, so that a search that timed out can still return what it found
	passes *fair.Pool    // for long passes over versions, which would keep short searches from the chunks
	crew   *lowprio.Crew // runs both at low priority, so that producers and consumers do not wait for searches

	mu       sync.Mutex // guards the fields below
	searches int
	of       map[string]int // by tenant
}

func newGate(cores int) *gate {
	return &gate{
		cores: cores, chunks: fair.NewPool(int64(cores)), reads: fair.NewPool(int64(cores)), passes: fair.NewPool(int64(cores)),
		crew: lowprio.NewCrew(2 * cores), of: map[string]int{},
	}
}

// isIdle reports whether the caller, which holds one slot of chunks or reads, is the only one at work. Then short work
// may stay on its goroutine at normal priority: the node has another core for producers, and waking a thread would
// double its cost.
func (g *gate) isIdle() bool {
	g.mu.Lock()
	searches := g.searches
	g.mu.Unlock()
	return g.cores > 1 && searches <= 1 && g.chunks.Used()+g.reads.Used() == 1
}

// enter admits a search, which must leave afterward, or fails if too many are waiting. If other tenants have filled the
// queue, a tenant is still admitted up to an equal share of it.
func (g *gate) enter(tenant string, queue int) error {
	g.mu.Lock()
	g.searches++
	g.of[tenant]++
	places := g.cores + queue
	full := g.searches > places && g.of[tenant] > places/len(g.of)
	g.mu.Unlock()
	if full {
		g.leave(tenant)
		return ErrBusy
	}
	return nil
}

func (g *gate) leave(tenant string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.searches--
	g.of[tenant]--
	if g.of[tenant] == 0 {
		delete(g.of, tenant)
	}
}

// tenantOf returns the tenant that owns the topics of a request.
func (s *Searcher) tenantOf(q *question) string {
	for _, t := range q.Topics {
		for _, partition := range t.Partitions {
			if shard := s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: partition}); shard != nil {
				return shard.Partition().Tenant
			}
		}
	}
	return ""
}
