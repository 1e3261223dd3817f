package shard

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/index/exec"
	"github.com/chronik-stream/chronik/index/message"
)

// search runs a search request on this node's indexes.
func (s *Server) search(ctx context.Context, q *message.SearchRequest) (*message.SearchResponse, error) {
	settings := s.o.Settings()
	if q.Hedge {
		settings.Queue = 0
	}
	settings.Chunk.AllTerms, settings.Chunk.Candidates = q.AllTerms, q.Candidates
	tenant := s.tenantOf(q)
	if err := s.limiter.enter(tenant, settings.Queue); err != nil {
		s.o.OnQueueFull()
		return nil, err
	}
	defer s.limiter.leave(tenant)
	timeout := min(q.Left, settings.Request.MaxTimeout)
	responding, cancel := context.WithTimeout(ctx, timeout+message.ResponseGrace)
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	memory := s.memory.Meter(tenant)
	defer memory.Release()
	search := q.Parsed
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
	e := s.newExecution(q, search, settings.Chunk, memory)
	defer e.release()
	defer s.progress.track(q.Now, e)()
	if err := memory.Err(); err != nil {
		return nil, err
	}
	var err error
	f := &message.SearchResponse{Tenant: tenant}
	var statistics *exec.Statistics
	if q.Counting || q.OnlyNode {
		statistics = e.count(ctx)
	} else if q.Statistics != nil {
		statistics, err = exec.DecodeStatistics(q.Statistics)
		if err != nil {
			return nil, err
		}
	}
	if q.Counting {
		f.Found = statistics.Append(nil)
	} else {
		f.Found, err = e.find(ctx, responding, statistics)
	}
	if e.rejection != nil {
		return nil, e.rejection
	}
	e.checkCompaction()
	f.Parts, f.TimedOut, f.Work = e.parts, e.timedOut, time.Duration(e.work.Load())
	return f, err
}

// count gathers the statistics of all chunks that may have hits.
func (e *execution) count(ctx context.Context) *exec.Statistics {
	all := exec.NewStatistics()
	skip := func(p *chunkTask) bool { return !p.plan.NeedsStatistics() }
	process := func(ctx context.Context, p *chunkTask, c *exec.Chunk) error {
		one, err := p.plan.Statistics(ctx, c)
		if err != nil {
			return err
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		all.Merge(one)
		return nil
	}
	e.each(ctx, e.local, e.stored, skip, process)
	return all
}

// find runs the search, skipping chunks that can no longer change the result. It searches until ctx ends, and then merges and
// encodes what it has until responding ends.
func (e *execution) find(ctx, responding context.Context, shared *exec.Statistics) ([]byte, error) {
	found, stopped := exec.Merge(responding, e.search, e.nothing...)
	var counted, measured int64 // bytes of found: an upper bound, and the last exact figure
	var hits atomic.Int64
	enough := func(p *chunkTask) bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		if !p.plan.Done(found, p.info) {
			return false
		}
		found.Stop()
		return true
	}
	e.eachCurrent(ctx, enough, func(ctx context.Context, p *chunkTask, c *exec.Chunk) error {
		e.mu.Lock()
		last := found.Last()
		c.LosesTies = found.WinsTies(c.Info)
		e.mu.Unlock()
		c.Counted = &hits
		one, err := p.plan.Run(ctx, c, shared, last)
		if err != nil {
			return err
		}
		added := one.Bytes()
		e.mu.Lock()
		defer e.mu.Unlock()
		found, err = exec.Merge(responding, e.search, found, one)
		stopped = cmp.Or(stopped, err)
		c.Memory.Release() // the run's remaining memory now belongs to found
		e.memory.Sub(counted)
		counted += added
		if counted > measured+measured/4 { // visiting all buckets for each chunk would take quadratic time
			err = found.Trim(ctx, e.search, e.limits)
			measured = found.Bytes()
			counted = measured
		}
		return cmp.Or(e.memory.Add(counted), err)
	})
	if e.rejection != nil {
		return nil, e.rejection
	}
	if err := cmp.Or(stopped, e.memory.Add(counted/2)); err != nil { // encoded
		return nil, err
	}
	return found.Encode(responding, e.search)
}
