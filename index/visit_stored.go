package index

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

const (
	// parallelChunks bounds the chunks from tiered storage that one search reads at a time.
	parallelChunks = 24
	// parallelBlocks bounds its downloads of records.
	parallelBlocks = 16
	// catalogWait is short, because the local chunks can serve searches while the store is down.
	catalogWait = time.Second
)

// awaitCatalogs waits briefly for the lists of stored chunks, which must be downloaded after a start.
func (s *Searcher) awaitCatalogs(ctx context.Context, q *question) {
	if !s.o.Keeper.Tiers() {
		return
	}
	var downloads []<-chan struct{}
	for _, t := range q.Topics {
		for _, partition := range t.Partitions {
			if shard := s.o.Keeper.Shard(indexer.ID{Topic: t.ID, Partition: partition}); shard != nil {
				if done := shard.Downloading(); done != nil {
					downloads = append(downloads, done)
				}
			}
		}
	}
	if len(downloads) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, catalogWait)
	defer cancel()
	for _, done := range downloads {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// addStored adds the chunks in tiered storage that may have hits.
func (v *visit) addStored(f *finished, c *indexer.Cover, of piece, m *mapping.Mapping) {
	timeForm := m.Config().TimeForm()
	for _, stored := range c.Stored {
		f.End = max(f.End, stored.End)
		_ = v.memory.Add(partitionCost) // searchHere checks the Meter
		p := of
		p.stored, p.mapping = stored.StoredChunk, m
		p.info.Base, p.info.End, p.info.LogStart = stored.Base, stored.End, max(of.info.LogStart, stored.From)
		p.info.MinTimestamp, p.info.MaxTimestamp, p.info.Untimed = stored.MinTimestamp, stored.MaxTimestamp, stored.Untimed
		p.info.HasIDs = stored.HasIDs
		f.LacksSchemas = f.LacksSchemas || stored.Schemas != nil && stored.Schemas.Lacks.Affect(p.plan.UsesKey)
		f.DoubtsSchemas = f.DoubtsSchemas || stored.Schemas != nil && stored.Schemas.Doubts.Affect(p.plan.UsesKey)
		if !stored.StaleSchemas { // otherwise decoding may reveal other times
			p.info.EventTimes = stored.EventTimes
		}
		if stored.TimeForm != timeForm {
			p.info.EventTimes = p.info.EventTimes.Doubted(stored.MaxTimestamp)
		}
		if p.plan.Prune(p.info) {
			v.s.metrics.pruned.Inc()
			continue
		}
		f.Skipped = false
		if v.waiting == nil {
			v.waiting = make(chan struct{}, 1)
		}
		v.stored = append(v.stored, p)
		if stored.StaleSchemas {
			f.fail(staleSchemas, stored.Base, stored.End-1)
		}
	}
}

// eachStored is like each, for the chunks in tiered storage. A time slice that waits for a download gives up its slot at
// the gate, so the next one starts, and a slow store does not delay searches of local data. A sorted search may need
// only the first chunks, so it starts with two time slices at once, and each one that ends allows one more.
func (v *visit) eachStored(ctx context.Context, l *looking) {
	turns := make(chan struct{}, parallelChunks)
	var allowed atomic.Int32
	add := func() { turns <- struct{}{} }
	widen := func() {
		if allowed.Add(1) <= parallelChunks {
			add()
		}
	}
	for i := 0; i < parallelChunks && (i < 2 || len(v.search.Sort) == 0); i++ {
		widen()
	}
	var running sync.WaitGroup
	defer running.Wait()
	for p, first := l.take(), true; p != nil; p, first = l.take(), false {
		<-turns // its holder ends with ctx
		if l.skip(p) {
			add()
			continue
		}
		if err := v.s.gate.chunks.Take(ctx, p.from.Partition().Tenant, 1); err != nil {
			v.noteFailure(p, err)
			add()
			continue
		}
		turn := func() {
			v.takeTurn(ctx, l, p)
			v.s.gate.chunks.Give(1)
			add()
			widen()
		}
		if first && len(v.search.Aggs) == 0 && v.s.gate.isIdle() && p.from.HasOpen(p.stored) {
			v.alone(&running, turn)
			continue
		}
		running.Add(1)
		v.spawn(func() {
			defer running.Done()
			turn()
		})
	}
}

// alone starts a time slice, and returns when it has ended or waits for a download. One time slice often finishes a
// search of cached chunks, which is cheaper than a thread for each.
func (v *visit) alone(running *sync.WaitGroup, turn func()) {
	select {
	case <-v.waiting: // from an earlier phase of the search
	default:
	}
	ended := make(chan struct{})
	running.Go(func() {
		defer close(ended)
		turn()
	})
	select {
	case <-ended:
	case <-v.waiting:
	}
}

// openStored sets the part of a stored chunk.
func (v *visit) openStored(ctx context.Context, p *piece, aside func(wait func())) (release func(), err error) {
	p.part, release, err = p.from.OpenStored(ctx, p.stored, aside)
	if err != nil {
		return nil, err
	}
	if part := p.part; part.Mapping.String() != p.mapping.String() && !p.plan.Reads(part.Mapping) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.parts[p.of].fail(earlierConfig, part.Base, part.End-1)
	}
	return release, nil
}

// spawn runs a time slice at low priority. One that may wait for tiered storage does not get a thread of the crew: if
// all of those were waiting to get their slots back, the holders of the slots could never start.
func (v *visit) spawn(turn func()) {
	if !v.tiered {
		v.s.gate.crew.Go(turn)
		return
	}
	go func() {
		lowprio.Enter()
		turn()
	}()
}

// aside releases the slot at the gate while a chunk's search waits for tiered storage. The wait does not count as work.
func (v *visit) aside(ctx context.Context, tenant string, wait func()) {
	began := time.Now()
	defer func() { v.work.Add(-int64(time.Since(began))) }()
	v.s.gate.chunks.Give(1)
	select {
	case v.waiting <- struct{}{}:
	default:
	}
	wait()
	// The other slot holders only compute, each until its own deadline.
	_ = v.s.gate.chunks.Take(context.WithoutCancel(ctx), tenant, 1)
}

// prefetch downloads the tiered records of q in parallel, before the read takes a slot at the gate.
func (s *Searcher) prefetch(ctx context.Context, q *reading) {
	if !s.o.Keeper.Tiers() {
		return
	}
	var downloads errgroup.Group
	downloads.SetLimit(parallelBlocks)
	for _, p := range q.Parts {
		if shard := s.o.Keeper.Shard(p.ID); shard != nil {
			shard.Prefetch(ctx, &downloads, p.Offsets)
		}
	}
	_ = downloads.Wait() // Prefetch returns no errors
}
