package shard

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/segment"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

const (
	// longPass is the number of offsets from which a pass waits for its turn, and outlives a search that runs out of time. A
	// repeated search then finds its result.
	longPass = 200_000
	// maxPassTime is far above what a pass over a partition of a billion records takes.
	maxPassTime = 6 * time.Hour
)

// eachCurrent is like each, without the records that are replaced. A sorted search may need only its first chunks, so it prepares
// one, and then twice as many each time.
func (e *execution) eachCurrent(ctx context.Context, skip func(*chunkTask) bool, process func(context.Context, *chunkTask, *exec.Chunk) error) {
	if len(e.versioned) == 0 {
		e.each(ctx, e.local, e.stored, skip, process)
		return
	}
	local, stored, size := e.local, e.stored, len(e.versioned)
	if len(e.search.Sort) == 0 || len(e.search.Aggs) > 0 {
		size = len(local) + len(stored)
	}
	for ; len(local)+len(stored) > 0 && e.rejection == nil; size *= 2 {
		n := min(size, len(local))
		m := min(size-n, len(stored))
		wanted := map[*versioned][]*latest.Chunk{}
		for _, p := range pointersTo(local[:n], stored[:m]) {
			if p.versioned != nil && !skip(p) {
				p.current = p.versioned.byEnd[p.info.Limit]
				wanted[p.versioned] = append(wanted[p.versioned], &p.current.Chunk)
			}
		}
		e.prepare(ctx, wanted)
		e.each(ctx, local[:n], stored[:m], skip, process)
		local, stored = local[n:], stored[m:]
	}
}

// prepare runs a pass for each partition, and leaves its error in failed.
func (e *execution) prepare(ctx context.Context, wanted map[*versioned][]*latest.Chunk) {
	results := map[*versioned]chan error{}
	for h, chunks := range wanted {
		if h.failed != nil {
			continue
		}
		result := make(chan error, 1)
		results[h] = result
		h.passes.Add(1)
		started := h.shard.Go(func(life context.Context) {
			defer h.passes.Done()
			result <- e.runPass(ctx, life, h, chunks)
		})
		if !started {
			h.passes.Done()
			result <- chunk.ErrClosed
		}
	}
	for h, result := range results {
		select {
		case h.failed = <-result:
		case <-ctx.Done():
			h.failed, h.running = errStillComparing, true
		}
	}
}

var errStillComparing = errors.New("this node is still finding the latest version of each document; retry in a few seconds")

// runPass prepares chunks for a search. A long pass ends with life instead of the search's ctx.
func (e *execution) runPass(ctx, life context.Context, h *versioned, wanted []*latest.Chunk) (err error) {
	s := e.s
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer exec.Recover(&err)
	life, cancel := context.WithTimeout(life, maxPassTime)
	defer cancel()
	stay := context.AfterFunc(ctx, cancel)
	defer stay()
	pass, err := h.Plan(life, wanted)
	if err != nil || pass.Offsets() == 0 {
		return err
	}
	tenant, slots := h.shard.Partition().Tenant, s.limiter.chunks
	if h.tiered { // it may wait for downloads
		slots = s.limiter.passes
	}
	if pass.Offsets() >= longPass {
		lowprio.Enter()
		leave, err := h.shard.TakeTurn(life)
		if err != nil {
			return err
		}
		defer leave()
		stay()
		slots = s.limiter.passes
		pass, err = h.Plan(life, wanted) // the previous pass may have done the work
		if err != nil || pass.Offsets() == 0 {
			return err
		}
	}
	if err := slots.Take(life, tenant, 1); err != nil {
		return err
	}
	defer slots.Give(1)
	memory := s.memory.Meter(tenant)
	defer memory.Release()
	began := time.Now()
	defer func() { s.o.Quota.Spend(tenant, time.Since(began)) }()
	return pass.Run(e.counting(life), memory)
}

// open returns a snapshot of the records of p that the search sees.
func (p *chunkTask) open(ctx context.Context) (*segment.Snapshot, error) {
	if p.current != nil && p.current.snapshot != nil {
		return p.current.Visible(p.current.snapshot), nil
	}
	snapshot, err := p.part.Open(ctx)
	if err != nil || p.current == nil {
		return snapshot, err
	}
	return p.current.Visible(snapshot), nil // a stored chunk's snapshot holds nothing to close
}

// close releases the chunks once no pass uses them.
func (h *versioned) close() {
	finish := func(context.Context) {
		h.passes.Wait()
		for _, c := range h.byEnd {
			if c.snapshot != nil {
				c.snapshot.Close()
			}
		}
		h.view.Release()
	}
	if !h.running || !h.shard.Go(finish) {
		finish(context.Background())
	}
}
