package indexer

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/internal/base/deadline"
)

const (
	scrubEvery = 6 * time.Hour
	scrubRate  = 16 << 20 // bytes per second; a CRC costs 1 % of a core at that rate

	// upkeepPart is the fraction of the CPU share for upkeep. Most of it is sealing, which takes a fifth of the indexing
	// time. It is separate, so that new records do not wait for the merge of a whole chunk.
	upkeepPart = 0.25
)

// tick calls do every upkeepEvery until ctx ends.
func (k *Keeper) tick(ctx context.Context, do func()) {
	ticker := time.NewTicker(k.opt.upkeepEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			do()
		case <-ctx.Done():
			return
		}
	}
}

// watch does the periodic checks that must not wait for upkeep. It does no I/O.
func (k *Keeper) watch() {
	if k.cpu.adjust(k.opt.Waiting(), k.cpu.collector.part()) {
		k.metrics.yields.Inc()
	}
	now := k.opt.Now()
	for _, s := range k.all() {
		set := s.index()
		if set == nil {
			k.reopen(s)
			continue
		}
		s.noteLag(now)
		if s.lags(set) {
			s.call()
		}
	}
}

// lags reports whether a shard needs a time slice that may not have been requested. Neither a replica without a role
// nor a truncated one requests it.
func (s *Shard) lags(set *chunk.Set) bool {
	if !s.reads.enter() {
		return false
	}
	defer s.reads.leave()
	p := s.Partition()
	return agreed(set, p.Replica.History()) < set.Next() ||
		p.Active && (set.Next() < p.Replica.Offsets().LastStable || len(set.Pending()) > 0)
}

// maintain does the slow maintenance, one partition at a time. It pays for its CPU time with a pause in which nothing
// is sealed.
func (k *Keeper) maintain(ctx context.Context) {
	var rest time.Time // the end of the pause
	var idle idleMemory
	k.tick(ctx, func() {
		closed, now := 0, k.opt.Now()
		defer func() {
			if idle.due(now, closed) {
				debug.FreeOSMemory()
			}
		}()
		for _, s := range k.toVisit(k.round.Add(1)) {
			set := s.index()
			if set.CloseIdle(now) {
				closed++
				s.account(set)
			}
			if !s.untidy(set) {
				continue
			}
			s.stir()
			used := k.meter()
			if err := s.tidy(set, !k.opt.Now().Before(rest)); err != nil && s.life.Err() == nil && !atLimit(err) {
				k.opt.Logger.Warn("upkeep of an index", "partition", s.name(), "err", err)
			}
			if cost := used(); cost > 10*time.Millisecond {
				k.metrics.cpu.Add(cost.Seconds())
				s.account(set)
				rest = k.opt.Now().Add(time.Duration(float64(cost) / k.cpu.cores() / upkeepPart))
			}
		}
	})
}

// idleMemory decides when to return the memory of closed indexes to the system. An idle process allocates too little
// for the garbage collector to do that soon.
type idleMemory struct {
	closed  int // indexes closed since freedAt
	freedAt time.Time
}

const (
	freeAfterClosed = 100
	freeEvery       = 10 * time.Second
)

// due records that a round has closed some indexes, and reports whether to free memory now. That is after many were
// closed and the closing has stopped.
func (m *idleMemory) due(now time.Time, closed int) bool {
	m.closed += closed
	if closed > 0 || m.closed < freeAfterClosed || now.Sub(m.freedAt) < freeEvery {
		return false
	}
	m.closed, m.freedAt = 0, now
	return true
}

// untidy reports whether tidy may have something to do. It makes no system call: it runs for idle partitions too.
func (s *Shard) untidy(set *chunk.Set) bool {
	p := s.Partition()
	set.SetEraseAfter(p.Replica.Log().MaxCompactionLag())
	return p.Replica.Offsets().Start > set.Start() || s.needsPurge(p.Replica.Log()) || set.Unsealed() > 0 ||
		p.Active && len(set.Stale()) > 0 || !p.Active && set.EraseIsDue()
}

// tidy applies changes of the log start offset and compaction, seals complete chunks if allowed, and starts rebuilding
// stale ones.
func (s *Shard) tidy(set *chunk.Set, maySeal bool) error {
	if !s.reads.enter() {
		return nil
	}
	p := s.Partition()
	start := p.Replica.Offsets().Start
	s.reads.leave()
	if start > set.Start() {
		s.busy.Lock()
		err := set.DeleteBefore(s.life, start)
		s.busy.Unlock()
		if err != nil {
			return err
		}
	}
	if err := s.purge(set, p.Replica.Log()); err != nil {
		return err
	}
	if (maySeal || p.Replica.IsTiered()) && set.Unsealed() > 0 { // only a sealed chunk can leave the disk
		if err := set.Seal(s.life); err != nil {
			return err
		}
	}
	if !p.Active && set.EraseIsDue() {
		s.busy.Lock()
		defer s.busy.Unlock()
		return set.Erase(s.life)
	}
	if !p.Active || len(set.Pending()) > 0 {
		return nil
	}
	stale := set.Stale()
	if len(stale) == 0 {
		return nil
	}
	if err := s.checkDisk(0, 0); err != nil {
		return err
	}
	s.keeper.metrics.rebuilds.WithLabelValues("stale").Inc()
	s.busy.Lock()
	defer s.busy.Unlock()
	return set.Rebuild(s.life, stale[0])
}

// scrub slowly rereads the chunks of each index: soon after it is opened, and then every scrubEvery.
func (k *Keeper) scrub(ctx context.Context) {
	timer := time.NewTimer(scrubEvery)
	defer timer.Stop()
	for {
		next := time.Now().Add(scrubEvery)
		for _, s := range k.Shards() {
			if !time.Now().Before(s.scrubAt) && ctx.Err() == nil {
				s.scrub(ctx)
				s.scrubAt = time.Now().Add(scrubEvery)
			}
			if s.scrubAt.Before(next) {
				next = s.scrubAt
			}
		}
		timer.Reset(time.Until(next))
		select {
		case <-k.opened:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		_ = deadline.Sleep(ctx, k.opt.upkeepEvery) // one round serves the indexes that become due together
	}
}

func (s *Shard) scrub(ctx context.Context) {
	set := s.index()
	defer context.AfterFunc(ctx, s.end)()
	if err := set.Scrub(s.life, scrubRate); err != nil && s.life.Err() == nil {
		s.keeper.opt.Logger.Warn("scrub of an index", "partition", s.name(), "err", err)
	}
	s.account(set)
}
