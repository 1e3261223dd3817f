package shard

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/indexer"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/index/message"
	"github.com/chronik-stream/chronik/index/segment"
)

// versioned is a partition of an execution whose records may replace each other; see package latest.
type versioned struct {
	*indexer.Versions
	shard  *indexer.Shard
	failed error // of its pass
}

// state is a partition of which a search shows the documents as they were at an offset.
type state struct {
	shard *indexer.Shard
	end   int64
	of    int // an index into execution.parts
}

// checkCompaction fails the partitions whose log has been compacted beyond the offsets of the search: a version that it needs may have been
// removed for a later one that it does not see. It must be called after the search, because compaction goes on meanwhile.
func (e *execution) checkCompaction() {
	for _, s := range e.states {
		if to := s.shard.Partition().Replica.Log().CompactedTo(); to > s.end {
			e.parts[s.of].Fail("this search sees the offsets below %d, and compaction has replaced versions by those below %d: search again, "+
				"with a new scroll or point in time. min.compaction.lag.ms keeps versions for longer", s.end, to)
		}
	}
}

// addVersions makes the chunks of a partition leave out the records that are replaced. It records in f if the index lacks records that
// may replace some.
func (e *execution) addVersions(f *message.PartitionResult, tasks []*chunkTask, v *indexer.Versions) {
	h := &versioned{Versions: v, shard: tasks[0].from}
	h.End = tasks[0].plan.End(h.Number, f.End)
	oldest := f.End
	for _, p := range tasks {
		oldest = min(oldest, p.info.Base)
		p.versioned, p.info.Limit = h, p.info.End
	}
	for _, flaw := range h.Flaws {
		if flaw.End > oldest && flaw.From < h.End {
			f.Fail(flaw.Reason+", and may replace documents that this search has found", flaw.From, flaw.End-1)
		}
	}
	f.LacksSchemas = f.LacksSchemas || h.LacksSchemas
	e.versioned = append(e.versioned, h)
}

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
				p.current = p.versioned.EndingAt(p.info.Limit)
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
	var passes sync.WaitGroup
	for h, chunks := range wanted {
		if h.failed == nil {
			passes.Go(func() { h.failed = e.runPass(ctx, h, chunks) })
		}
	}
	passes.Wait()
}

var errStillComparing = errors.New("this node is still finding the latest version of each document; retry in a few seconds")

// runPass prepares chunks for a search. It leaves a long pass to the indexer, and then compares only what has changed meanwhile.
func (e *execution) runPass(ctx context.Context, h *versioned, wanted []*latest.Chunk) (err error) {
	s := e.s
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer exec.Recover(&err)
	pass, err := h.Plan(ctx, wanted)
	if err == nil && pass.Offsets() >= indexer.LongPass {
		oldest := slices.MinFunc(wanted, func(a, b *latest.Chunk) int { return cmp.Compare(a.From, b.From) })
		if !h.shard.Compare(ctx, chunk.Range{From: oldest.From, End: h.End}, s.o.Quota) {
			return errStillComparing
		}
		pass, err = h.Plan(ctx, wanted)
	}
	if err != nil || pass.Offsets() == 0 {
		return err
	}
	tenant, slots := h.shard.Partition().Tenant, s.limiter.chunks
	if h.Tiered {
		slots = s.limiter.passes
	}
	if err := slots.Take(ctx, tenant, 1); err != nil {
		return err
	}
	defer slots.Give(1)
	memory := s.memory.Meter(tenant)
	defer memory.Release()
	began := time.Now()
	defer func() { s.o.Quota.Spend(tenant, time.Since(began)) }()
	return pass.Run(e.counting(ctx), memory)
}

// open returns a snapshot of the records of p that the search sees.
func (p *chunkTask) open(ctx context.Context) (*segment.Snapshot, error) {
	if p.current != nil && p.current.Snapshot != nil {
		return p.current.Visible(p.current.Snapshot), nil
	}
	snapshot, err := p.part.Open(ctx)
	if err != nil || p.current == nil {
		return snapshot, err
	}
	return p.current.Visible(snapshot), nil // a stored chunk's snapshot holds nothing to close
}
