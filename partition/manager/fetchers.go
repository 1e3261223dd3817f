package manager

import (
	"context"
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/cluster"
	"github.com/chronik-stream/chronik/internal/base/rate"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/raftmeta"
)

// fetchers replicates the partitions that this node follows. Each leader gets one stream for in-sync replicas
// (replication.md 10.1), and one for replicas that are catching up, so that those do not delay acknowledgments. Only the
// reconciler assigns replicas, and a stream ends when it has none.
//
// A round of a stream takes as long as all its partitions with new records together. So a tenant has at most
// mainReplicas in the first stream. The rest use a third stream, where they do not slow down small tenants.
type fetchers struct {
	self
	replicas *replicaSet
	logs     *log.Dir
	link     func(address string) *cluster.Link // to the peer port of another broker
	life     context.Context                    // ends all streams
	copying  rate.Bucket                        // rate limit for throttled replicas
	copies   copies

	mu      sync.Mutex // guards the fields below
	streams map[streamKey]*fetchStream
	of      map[*partition.Replica]tenantStream // the stream of each replica
	inMain  map[tenantStream]int                // each tenant's replicas in a main stream, except the default tenant's
	running sync.WaitGroup
}

// streamKey names a stream.
type streamKey struct {
	leader   int32
	catchUp  bool // for replicas outside the ISR
	overflow bool // for in-sync replicas beyond mainReplicas
}

const mainReplicas = 64

type tenantStream struct {
	tenant string
	streamKey
}

func (s tenantStream) limited() bool { return s.tenant != "" && !s.catchUp && !s.overflow }

type fetchStream struct {
	fetcher *partition.Fetcher
	stop    context.CancelFunc
}

func newFetchers(life context.Context, self self, replicas *replicaSet, link func(address string) *cluster.Link) *fetchers {
	return &fetchers{
		self: self, life: life, replicas: replicas, link: link,
		streams: map[streamKey]*fetchStream{}, of: map[*partition.Replica]tenantStream{}, inMain: map[tenantStream]int{},
	}
}

// assign adds a replica to the stream of key, or to its overflow. If the replica is already there, assign does nothing
// unless it follows in a new leader epoch.
func (f *fetchers) assign(h *Partition, t *raftmeta.Topic, key streamKey, newEpoch bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	to, assigned := f.of[h.Replica]
	switch {
	case !assigned || to.leader != key.leader || to.catchUp != key.catchUp:
		f.removeLocked(h.Replica)
		to = tenantStream{t.Tenant, key}
		to.overflow = f.inMain[to] >= mainReplicas
		if to.limited() {
			f.inMain[to]++
		}
		f.of[h.Replica] = to
	case !newEpoch:
		return
	}
	s := f.streams[to.streamKey]
	if s == nil {
		s = f.startLocked(to.streamKey)
	}
	s.fetcher.Add(h.Replica, fmt.Sprintf("%s-%d", t.Name, h.Key.Number))
}

// unassign stops fetching for a replica that is no longer a follower.
func (f *fetchers) unassign(r *partition.Replica) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removeLocked(r)
}

func (f *fetchers) removeLocked(r *partition.Replica) {
	from, ok := f.of[r]
	if !ok {
		return
	}
	delete(f.of, r)
	if from.limited() {
		f.inMain[from]--
		if f.inMain[from] == 0 {
			delete(f.inMain, from)
		}
	}
	s := f.streams[from.streamKey]
	s.fetcher.Remove(r)
	if s.fetcher.Len() == 0 {
		s.stop()
		delete(f.streams, from.streamKey)
	}
}

func (f *fetchers) startLocked(key streamKey) *fetchStream {
	ctx, stop := context.WithCancel(f.life)
	source := newLeaderSource(f, key)
	s := &fetchStream{fetcher: partition.NewFetcher(source, f.logger.With("leader", key.leader)), stop: stop}
	f.streams[key] = s
	f.running.Go(func() {
		s.fetcher.Run(ctx)
		source.close()
	})
	return s
}

// wait blocks until all streams have stopped, which they do soon after life ends.
func (f *fetchers) wait() { f.running.Wait() }

// count returns the number of streams, and of partitions in them.
func (f *fetchers) count() (streams, partitions int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.streams), len(f.of)
}
