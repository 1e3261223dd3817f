package shard

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/index/message"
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
func (s *Server) awaitCatalogs(ctx context.Context, q *message.SearchRequest) {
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
func (e *execution) addStored(f *message.PartitionResult, c *indexer.Cover, of chunkTask, m *mapping.Mapping) {
	timeForm := m.Config().TimeForm()
	for _, stored := range c.Stored {
		f.End = max(f.End, stored.End)
		_ = e.memory.Add(chunkCost) // search checks the Meter
		p := of
		p.stored, p.mapping = stored.StoredChunk, m
		p.info.Base, p.info.End, p.info.LogStart = stored.Base, stored.End, max(of.info.LogStart, stored.From)
		p.info.MinTimestamp, p.info.MaxTimestamp, p.info.Untimed = stored.MinTimestamp, stored.MaxTimestamp, stored.Untimed
		p.info.HasIDs = stored.HasIDs
		f.LacksSchemas = f.LacksSchemas || stored.Schemas != nil && stored.Schemas.Lacks.Affect(p.plan.UsesKey)
		f.DoubtsSchemas = f.DoubtsSchemas || stored.Schemas != nil && stored.Schemas.Doubts.Affect(p.plan.UsesKey)
		if !stored.StaleSchemas && stored.TimeForm == timeForm { // otherwise reading its records again may reveal other times
			p.info.EventTimes = stored.EventTimes
		}
		if p.plan.Prune(p.info) {
			e.s.pruned.Inc()
			continue
		}
		f.Skipped = false
		if e.waiting == nil {
			e.waiting = make(chan struct{}, 1)
		}
		e.stored = append(e.stored, p)
		if stored.StaleSchemas {
			f.Fail(indexer.StaleSchemas, stored.Base, stored.End-1)
		}
	}
}

// eachStored is like each, for the chunks in tiered storage. A time slice that waits for a download gives up its slot of
// the limiter, so the next one starts, and a slow store does not delay searches of local data. A sorted search may need
// only the first chunks, so it starts with two time slices at once, and each one that ends allows one more.
func (e *execution) eachStored(ctx context.Context, l *chunkQueue) {
	permits := make(chan struct{}, parallelChunks)
	var allowed atomic.Int32
	add := func() { permits <- struct{}{} }
	widen := func() {
		if allowed.Add(1) <= parallelChunks {
			add()
		}
	}
	for i := 0; i < parallelChunks && (i < 2 || len(e.search.Sort) == 0); i++ {
		widen()
	}
	var running sync.WaitGroup
	defer running.Wait()
	for p, first := l.take(), true; p != nil; p, first = l.take(), false {
		<-permits // its holder ends with ctx
		if l.skip(p) {
			add()
			continue
		}
		if err := e.s.limiter.chunks.Take(ctx, p.from.Partition().Tenant, 1); err != nil {
			e.noteFailure(p, err)
			add()
			continue
		}
		slice := func() {
			e.runSlice(ctx, l, p)
			e.s.limiter.chunks.Give(1)
			add()
			widen()
		}
		if first && len(e.search.Aggs) == 0 && e.s.limiter.isIdle() && p.from.HasOpen(p.stored) {
			e.startAlone(&running, slice)
			continue
		}
		running.Add(1)
		e.spawn(func() {
			defer running.Done()
			slice()
		})
	}
}

// startAlone starts a time slice, and returns when it has ended or waits for a download. One time slice often finishes a
// search of cached chunks, which is cheaper than a thread for each.
func (e *execution) startAlone(running *sync.WaitGroup, slice func()) {
	select {
	case <-e.waiting: // from an earlier phase of the search
	default:
	}
	ended := make(chan struct{})
	running.Go(func() {
		defer close(ended)
		slice()
	})
	select {
	case <-ended:
	case <-e.waiting:
	}
}

// openStored sets the part of a stored chunk.
func (e *execution) openStored(ctx context.Context, p *chunkTask, aside func(wait func())) (release func(), err error) {
	p.part, release, err = p.from.OpenStored(ctx, p.stored, aside)
	if err != nil {
		return nil, err
	}
	if part := p.part; part.Mapping.String() != p.mapping.String() && !p.plan.Reads(part.Mapping) {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.parts[p.of].Fail(indexer.EarlierConfig, part.Base, part.End-1)
	}
	return release, nil
}

// spawn runs a time slice at low priority. One that may wait for tiered storage does not get a thread of the crew: if
// all of those were waiting to get their slots back, the holders of the slots could never start.
func (e *execution) spawn(slice func()) {
	if !e.tiered {
		e.s.limiter.crew.Go(slice)
		return
	}
	go func() {
		lowprio.Enter()
		slice()
	}()
}

// aside releases the slot of the limiter while a chunk's search waits for tiered storage. The wait does not count as work.
func (e *execution) aside(ctx context.Context, tenant string, wait func()) {
	began := time.Now()
	defer func() { e.work.Add(-int64(time.Since(began))) }()
	e.s.limiter.chunks.Give(1)
	select {
	case e.waiting <- struct{}{}:
	default:
	}
	wait()
	// The other slot holders only compute, each until its own deadline.
	_ = e.s.limiter.chunks.Take(context.WithoutCancel(ctx), tenant, 1)
}

// Prefetch downloads the tiered records of q in parallel, before the read takes a slot of the limiter.
func (s *Server) Prefetch(ctx context.Context, q *message.FetchRequest) {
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
