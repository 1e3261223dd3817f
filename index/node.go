package index

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/index/exec"
)

// searchHere runs a search request on this node's indexes.
func (s *Searcher) searchHere(ctx context.Context, q *question) (*finding, error) {
	settings := s.settings()
	if q.Spare {
		settings.Queue = 0
	}
	tenant := s.tenantOf(q)
	if err := s.gate.enter(tenant, settings.Queue); err != nil {
		s.metrics.rejected.WithLabelValues("search.max.queue").Inc()
		return nil, err
	}
	defer s.gate.leave(tenant)
	ctx, cancel := context.WithTimeout(ctx, min(q.Left, settings.Request.MaxTimeout))
	defer cancel()
	memory := s.memory.Meter(tenant)
	defer memory.Release()
	search := q.search
	if search == nil {
		err := memory.Add(q.Raw.Cost())
		if err != nil {
			return nil, err
		}
		search, err = q.Raw.Parse(settings.Request, time.Unix(0, q.Now))
		if err != nil {
			return nil, err
		}
		search.Aliases = map[string][]string{}
		for _, t := range q.Topics {
			search.Aliases[t.Name] = t.Aliases
		}
	}
	s.awaitCatalogs(ctx, q)
	v := s.newVisit(q, search, memory)
	defer v.release()
	if err := memory.Err(); err != nil {
		return nil, err
	}
	var err error
	f := &finding{}
	var statistics *exec.Statistics
	if q.Counting || q.alone {
		statistics = v.count(ctx)
	} else if q.Statistics != nil {
		statistics, err = exec.DecodeStatistics(q.Statistics)
		if err != nil {
			return nil, err
		}
	}
	if q.Counting {
		f.Found = statistics.Append(nil)
	} else {
		f.Found, err = v.find(ctx, statistics, settings.Chunk)
	}
	if v.refusal != nil {
		return nil, v.refusal
	}
	v.checkCompaction()
	f.Parts, f.TimedOut, f.work = v.parts, v.timedOut, time.Duration(v.work.Load())
	return f, err
}

// count gathers the statistics of all chunks that may have hits.
func (v *visit) count(ctx context.Context) *exec.Statistics {
	all := exec.NewStatistics()
	skip := func(p *piece) bool { return !p.plan.NeedsStatistics() }
	look := func(ctx context.Context, p *piece, c *exec.Chunk) error {
		one, err := p.plan.Statistics(ctx, c)
		if err != nil {
			return err
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		all.Merge(one)
		return nil
	}
	v.each(ctx, v.pieces, v.stored, skip, look)
	return all
}

// find runs the search, skipping chunks that can no longer change the result.
func (v *visit) find(ctx context.Context, shared *exec.Statistics, limits exec.Limits) ([]byte, error) {
	found, err := exec.Merge(v.search, limits, v.nothing...)
	if err != nil {
		return nil, err
	}
	counted := int64(0) // bytes of found
	var hits atomic.Int64
	enough := func(p *piece) bool {
		v.mu.Lock()
		defer v.mu.Unlock()
		if !p.plan.Done(found, p.info) {
			return false
		}
		found.Stop()
		return true
	}
	v.eachCurrent(ctx, enough, func(ctx context.Context, p *piece, c *exec.Chunk) error {
		v.mu.Lock()
		last := found.Last()
		c.LosesTies = found.WinsTies(c.Info)
		v.mu.Unlock()
		c.Counted = &hits
		one, err := p.plan.Run(ctx, c, shared, last)
		if err != nil {
			return err
		}
		v.mu.Lock()
		defer v.mu.Unlock()
		merged, err := exec.Merge(v.search, limits, found, one)
		if err != nil {
			return err
		}
		found = merged
		c.Memory.Release() // the run's remaining memory now belongs to found
		v.memory.Sub(counted)
		counted = found.Bytes()
		return v.memory.Add(counted)
	})
	if v.refusal != nil {
		return nil, v.refusal
	}
	if err := v.memory.Add(counted / 2); err != nil { // encoded
		return nil, err
	}
	return found.Append(nil, v.search), nil
}

// waitHere returns when the indexes have reached the requested offsets, or the time is up.
func (s *Searcher) waitHere(ctx context.Context, w *waiting) *waited {
	ctx, cancel := context.WithTimeout(ctx, min(w.Left, waitStep))
	defer cancel()
	for _, p := range w.Offsets {
		if shard := s.o.Keeper.Shard(p.ID); shard != nil {
			_ = shard.Wait(ctx, p.Offset) // the search reports how far the index is
		}
	}
	return &waited{All: ctx.Err() == nil}
}
