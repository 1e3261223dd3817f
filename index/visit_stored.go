package index

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/chronik-stream/chronik/index/follow"
	"github.com/chronik-stream/chronik/index/schema"
	"github.com/chronik-stream/chronik/internal/lowprio"
)

const (
	// parallelChunks bounds the chunks from tiered storage that one search downloads or holds at a time.
	parallelChunks = 6
	// parallelBlocks bounds its downloads of records.
	parallelBlocks = 16
)

// addStored adds the chunks in tiered storage that may have hits.
func (v *visit) addStored(f *finished, c *follow.Cover, of piece, mapping *schema.Mapping) {
	for _, stored := range c.Stored {
		f.End = max(f.End, stored.End)
		_ = v.memory.Add(partitionCost) // searchHere checks the Meter
		p := of
		p.stored, p.mapping = stored.StoredChunk, mapping
		p.info.Base, p.info.End, p.info.LogStart = stored.Base, stored.End, max(of.info.LogStart, stored.From)
		p.info.MinTimestamp, p.info.MaxTimestamp, p.info.Untimed = stored.MinTimestamp, stored.MaxTimestamp, stored.Untimed
		if !stored.StaleSchemas { // or decoding may reveal others
			p.info.EventTimes = stored.EventTimes
		}
		if p.plan.Prune(p.info) {
			v.s.metrics.pruned.Inc()
			continue
		}
		f.Skipped = false
		if v.stored = append(v.stored, p); stored.StaleSchemas {
			f.fail(staleSchemas, stored.Base, stored.End-1)
		}
	}
}

// eachStored is each for the chunks in tiered storage. A download takes no place at the gate, so a slow store does not
// delay searches of local data. The first chunk may be all that the search needs, so it begins with one at a time, and
// each that it needs allows one more.
func (v *visit) eachStored(ctx context.Context, l *looking) {
	places := make(chan struct{}, parallelChunks)
	places <- struct{}{}
	var running sync.WaitGroup
	defer running.Wait()
	for i, started := 0, 0; i < len(v.stored); i++ {
		p := &v.stored[i]
		<-places // its holder ends with ctx
		if l.skip(p) {
			places <- struct{}{}
			continue
		}
		started++
		widen := started < parallelChunks
		running.Go(func() {
			if err := v.lookAtStored(ctx, l, p); err != nil && v.noteFailure(p, err) {
				l.cancel()
			}
			if places <- struct{}{}; widen {
				places <- struct{}{}
			}
		})
	}
}

func (v *visit) lookAtStored(ctx context.Context, l *looking, p *piece) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	part, release, err := p.from.Download(ctx, p.stored)
	if err != nil {
		return err
	}
	defer release()
	if p.part = part; part.Mapping.String() != p.mapping.String() && !p.plan.Reads(part.Mapping) {
		v.mu.Lock()
		v.parts[p.of].fail(earlierConfig, part.Base, part.End-1)
		v.mu.Unlock()
	}
	if err := v.s.gate.chunks.Take(ctx, p.from.Partition().Tenant, 1); err != nil {
		return err
	}
	defer v.s.gate.chunks.Give(1)
	lowprio.Enter()
	began := time.Now()
	defer func() { v.work.Add(int64(time.Since(began))) }()
	v.s.metrics.visited.Inc()
	return v.withChunk(ctx, p, l.look)
}

// spawn runs a turn with a low priority. One that may wait for tiered storage does not get a thread of the crew: with all
// of those waiting to get their places back, the holders of the places could never start.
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

// aside gives up the place at the gate while a search of a chunk waits for records from tiered storage.
func (v *visit) aside(ctx context.Context, tenant string, wait func()) {
	v.s.gate.chunks.Give(1)
	wait()
	// The holders of places only compute, each until its own deadline.
	_ = v.s.gate.chunks.Take(context.WithoutCancel(ctx), tenant, 1)
}

// prefetch downloads the tiered records among those of q side by side, before they take places at the gate.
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
