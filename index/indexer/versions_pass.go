package indexer

import (
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/index/latest"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
)

const (
	// LongPass is the number of offsets from which a pass over versions is the indexer's work. A search runs shorter ones itself.
	LongPass = 200_000
	// maxPassTime is far above what a pass over a partition of a billion records takes.
	maxPassTime = 6 * time.Hour
)

// compareAll runs the long passes before a search has to wait for them, until ctx ends. A pass reads all keys of its partition, so
// a pause after each round keeps them to the CPU share of upkeep. Chunks in tiered storage are left to the searches that need them.
func (k *Keeper) compareAll(ctx context.Context) {
	var rest time.Time // the end of the pause
	var round int64
	k.tick(ctx, func() {
		if k.opt.Now().Before(rest) {
			return
		}
		round++
		used := k.meter()
		for _, s := range k.toVisit(round) {
			s.compareIfDue(ctx)
		}
		rest = k.opt.Now().Add(time.Duration(float64(used()) / k.cpu.cores() / upkeepPart))
	})
}

// compared is the state of an index at its last pass in the background.
type compared struct{ next, seals int64 }

// compareIfDue runs a pass if the index has grown much, or if it is large and a chunk has become another segment.
func (s *Shard) compareIfDue(ctx context.Context) {
	p, set, quota := s.Partition(), s.index(), s.keeper.opt.Quota
	if !p.Config.HasVersions() || !p.Active || quota.Debt(p.Tenant) > 0 || len(set.Missing()) > 0 {
		return
	}
	start, now := set.Start(), compared{set.Next(), set.Stats().Seals}
	from := max(start, s.compared.next)
	if now.seals != s.compared.seals {
		from = start
	}
	if now.next-from >= LongPass && s.Compare(ctx, chunk.Range{From: start, End: now.next}, quota) {
		s.compared = now
	}
}

// Compare runs a pass for the chunks that overlap r, as a search below r.End sees them, and saves the result. It charges payer. It
// returns false if ctx or the shard ends first. A pass that has begun outlives ctx, so that a repeated search finds its result.
// If the pass fails, the search's own pass meets the same error and reports it.
func (s *Shard) Compare(ctx context.Context, r chunk.Range, payer Quota) (done bool) {
	select {
	case s.passTurn <- struct{}{}:
	case <-ctx.Done():
		return false
	case <-s.life.Done():
		return false
	}
	if !s.reads.enter() {
		<-s.passTurn
		return false
	}
	passed := make(chan struct{})
	go func() { // Release and close wait for it
		lowprio.Enter()
		if err := s.compare(r, payer); err != nil && s.life.Err() == nil && !atLimit(err) {
			s.keeper.opt.Logger.Warn("comparing the versions of documents", "partition", s.name(), "err", err)
		}
		s.reads.leave()
		<-s.passTurn
		close(passed)
	}()
	select {
	case <-passed:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *Shard) compare(r chunk.Range, payer Quota) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if value := recover(); value != nil { // a corrupt segment
			err = fmt.Errorf("%v", value)
		}
	}()
	ctx, cancel := context.WithTimeout(s.life, maxPassTime)
	defer cancel()
	k, tenant := s.keeper, s.Partition().Tenant
	if err := k.passes.Take(ctx, tenant, 1); err != nil {
		return err
	}
	defer k.passes.Give(1)
	used := k.meter()
	defer func() { payer.Spend(tenant, used()) }()

	truncations := s.Truncations()
	view, err := s.Acquire(0, math.MaxInt64)
	if err != nil {
		return err
	}
	defer view.Release()
	v := s.Versions(view, s.Cover(view), truncations)
	if v == nil || len(v.Chunks) == 0 {
		return nil
	}
	defer v.Close()
	v.End = min(r.End, v.Chunks[len(v.Chunks)-1].End) // the index may have been truncated
	s.restore(v)
	wanted := slices.DeleteFunc(slices.Clone(v.Chunks), func(c *latest.Chunk) bool { return c.End <= r.From || c.From >= v.End })
	pass, err := v.Plan(ctx, wanted)
	if err != nil {
		return err
	}
	memory := k.limits.Memory.Meter(tenant)
	defer memory.Release()
	if err := pass.Run(ctx, memory); err != nil {
		return err
	}
	return s.save(v, truncations)
}
