package indexer

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/chronik-stream/chronik/index/chunk"
	"github.com/chronik-stream/chronik/internal/base/lowprio"
	"github.com/chronik-stream/chronik/partition"
)

const (
	batchDocs  = 1000
	batchBytes = 1 << 20
	// Larger batches cost less per document but make other partitions wait longer. They are used only for a partition
	// that is far behind, while all waiting partitions are too.
	catchUpDocs  = 10_000
	catchUpBytes = 4 << 20
	farBehind    = 5000

	retryAfter = time.Second           // after a time slice that failed
	passAfter  = 20 * time.Millisecond // after a time slice in which the index was busy or not on disk yet
	// debtAfter is the pause after a time slice of a tenant in debt. It is the same for all of the tenant's partitions,
	// so that they keep their order and none starves.
	debtAfter = 250 * time.Millisecond
)

// alarm wakes a shard when its partition changes.
type alarm struct{ shard *Shard }

// Wake implements partition.Waker.
func (a alarm) Wake() { a.shard.call() }

// call schedules a time slice for the shard as soon as its linger allows.
func (s *Shard) call() {
	now := s.keeper.opt.Now()
	s.stir()
	s.mu.Lock()
	if s.behind.IsZero() {
		s.behind = now
	}
	due := now
	if s.rest.After(now) {
		due = s.rest
	}
	s.mu.Unlock()
	s.keeper.queue.Add(s, due)
}

// noteLag records that the unindexed records, if any, may have arrived as early as since. A wake-up is too late for that:
// an inactive shard gets none, and an active one only after its time slice.
func (s *Shard) noteLag(since time.Time) {
	if _, records, _ := s.lag(); records == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.behind.IsZero() || since.Before(s.behind) {
		s.behind = since
	}
}

// takeTurns indexes one batch at a time until ctx ends.
func (k *Keeper) takeTurns(ctx context.Context) {
	lowprio.Enter()
	runtime.LockOSThread() // for batchMeter, even where the priority stays the same
	f := &feed{}
	for ctx.Err() == nil {
		s, wait := k.queue.Next(k.opt.Now(), k.cpu.cores())
		if s == nil {
			k.await(ctx, wait)
			continue
		}
		if s.life.Err() != nil {
			continue
		}
		used, tenant := k.batchMeter(f), s.Partition().Tenant
		inDebt := k.opt.Quota.Debt(tenant) > 0
		s.turn(f, used, inDebt)
		cost := time.Duration(float64(used()) * (1 + background))
		k.metrics.cpu.Add(cost.Seconds())
		if !inDebt {
			k.opt.Quota.Spend(tenant, cost)
		}
		k.queue.Charge(tenant, cost, k.opt.Now(), k.cpu.cores())
	}
}

// await returns when the queue changes, or after wait if that is not negative.
func (k *Keeper) await(ctx context.Context, wait time.Duration) {
	var over <-chan time.Time
	if wait >= 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		over = timer.C
	}
	select {
	case <-over:
	case <-k.queue.Sooner():
	case <-ctx.Done():
	}
}

// turn indexes one batch and schedules the next time slice. used measures its cost. For a tenant in debt it indexes
// nothing, but still removes from the index what was removed from the log.
func (s *Shard) turn(f *feed, used func() time.Duration, inDebt bool) {
	k := s.keeper
	if !s.busy.TryLock() {
		k.queue.Add(s, k.opt.Now().Add(passAfter))
		return
	}
	defer s.busy.Unlock()
	set, p := s.index(), s.Partition()
	if set == nil {
		return
	}
	began, seen := k.opt.Now(), p.Replica.Offsets().HighWatermark
	s.stir()
	held := p.Active && inDebt
	p.Active = p.Active && !held
	more, err := s.advance(set, p, f)
	s.noteLag(began)
	s.account(set)
	s.progressed()
	s.note(err)
	switch {
	case s.life.Err() != nil:
	case err != nil:
		k.queue.Add(s, k.opt.Now().Add(retryAfter))
	case held:
		k.queue.Add(s, k.opt.Now().Add(debtAfter))
	case f.early:
		k.queue.Add(s, k.opt.Now().Add(passAfter))
	case more:
		k.queue.Add(s, k.opt.Now())
	default:
		s.mu.Lock()
		s.rest = began.Add(collecting(p.Config.Linger, f.docs, used(), k.cpu.cores()))
		s.mu.Unlock()
		s.await(p, seen)
	}
}

// collecting returns how long the next batch collects records, counted from the start of the last batch, which had docs
// records and the given CPU cost. The default is two thirds of linger, which leaves a third for indexing. It is shorter
// if a quarter of the CPU share can pay the fixed cost of smaller batches, or if a batch would be full earlier.
func collecting(linger time.Duration, docs int, cost time.Duration, cores float64) time.Duration {
	pause := min(linger*2/3, time.Duration(float64(cost)/(cores/4)))
	if docs > batchDocs {
		pause = pause * batchDocs / time.Duration(docs)
	}
	return pause
}

// advance reconciles the index with its log, and then indexes one batch. more reports whether there is more to index
// now.
func (s *Shard) advance(set *chunk.Set, p Partition, f *feed) (more bool, err error) {
	f.docs, f.bytes, f.early = 0, 0, false
	if !s.reads.enter() {
		return false, nil
	}
	err = s.align(set, p.Replica.History())
	s.reads.leave()
	if err != nil || !p.Active {
		return false, err
	}
	visible := p.Replica.Offsets().Visible(partition.ReadCommitted)
	if !s.Partition().Active { // after the offsets, so that nothing is indexed that arrived after the shard lost its role
		return false, nil
	}
	if s.awaitsCopy(set, p) {
		return false, nil
	}
	r, live := s.besideCopy(chunk.Range{From: set.Next(), End: visible}), true
	if pending := set.Pending(); len(pending) > 0 && (r.From >= r.End || s.gapsTurn()) {
		if gap := s.besideCopy(pending[0]); gap.From < gap.End {
			r, live = gap, false
		}
	}
	if r.From >= r.End {
		if set.Next() >= visible {
			s.visible(f, true) // records of an open transaction woke the shard, and their wait is not indexing lag
		}
		return false, nil
	}
	if err := s.makeRoom(set); err != nil {
		return false, err
	}
	if err := s.checkDisk(0, 0); err != nil { // check before reading the log
		return false, err
	}
	f.early = outruns(set, p, r.From)
	if f.early {
		return true, nil
	}
	s.keeper.limitChunks(set, p)
	s.backlog = r.End-r.From > farBehind
	f.size(r, s.backlog && !s.keeper.queue.Urgent(s.keeper.opt.Now()))
	if unwritten := set.Unwritten(r.From); unwritten > 0 && unwritten+min(r.End-r.From, int64(f.maxDocs)) > batchDocs {
		f.early = true // so that a crash loses at most one batch
		set.StartWrite(r.From)
		return true, nil
	}
	if err := f.run(s, set, p, r, visible); err != nil {
		return false, err
	}
	s.backlog = r.End-f.at > farBehind
	if live {
		s.visible(f, set.Next() >= visible)
		s.expect(set.Next())
	}
	return set.Next() < visible || len(set.Pending()) > 0, nil
}

// gapsTurn gives every fourth batch of a lagging partition to filling a gap or rebuilding a chunk.
func (s *Shard) gapsTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turns++
	return s.turns%4 == 0
}

// visible records that a batch is searchable.
func (s *Shard) visible(f *feed, all bool) {
	now := s.keeper.opt.Now()
	s.mu.Lock()
	if !s.behind.IsZero() && f.docs > 0 {
		s.keeper.metrics.visible.Observe(now.Sub(s.behind).Seconds())
	}
	switch {
	case all:
		s.behind = time.Time{}
	case f.newest > 0 && f.newest < now.UnixMilli():
		// Assume that the next record is no older than the last one or than the wake-up, whatever timestamp its producer
		// set.
		if last := time.UnixMilli(f.newest); last.After(s.behind) {
			s.behind = last
		}
	}
	s.mu.Unlock()
}

// await asks the replica to wake the shard once its high watermark exceeds seen. That may be true already, because
// records can arrive while a batch is indexed.
func (s *Shard) await(p Partition, seen int64) {
	if !p.Active || !s.reads.enter() {
		return
	}
	defer s.reads.leave()
	if !p.Replica.WakeAbove(seen, alarm{s}) && p.Replica.Offsets().HighWatermark > seen {
		s.call()
	} // a replica without a role wakes no waiters: see Keeper.watch
}

// makeRoom keeps the unflushed data within its limit. The partition that has the time slice flushes its own data first.
func (s *Shard) makeRoom(set *chunk.Set) error {
	k := s.keeper
	if k.memory.Load() <= min(k.settings().MemoryBytes, k.limits.unpersistedBytes) {
		return nil
	}
	k.metrics.flushes.Inc()
	err := set.MakeRoom(s.life)
	s.account(set)
	return err
}

// note logs an error once, until the shard recovers.
func (s *Shard) note(err error) {
	if s.life.Err() != nil || atLimit(err) {
		return
	}
	text := ""
	if err != nil {
		text = err.Error()
	}
	s.mu.Lock()
	was := s.trouble
	s.trouble = text
	name := s.nameLocked()
	s.mu.Unlock()
	switch {
	case err != nil && was == "":
		s.keeper.opt.Logger.Error("a partition cannot be indexed, trying again", "partition", name, "err", err)
	case err == nil && was != "":
		s.keeper.opt.Logger.Info("a partition is indexed again", "partition", name)
	}
}

// leaveOut counts and logs records that are not indexed. A producer can cause that at will, so it logs at most one line
// per leaveOutLog. Only the scheduling goroutine calls it.
func (s *Shard) leaveOut(reason string, offset int64, records int, err error) {
	k := s.keeper
	k.metrics.skipped.WithLabelValues(reason).Add(float64(records))
	if suppressed, ok := k.leftOutLog.Allow(k.opt.Now(), leaveOutLog); ok {
		k.opt.Logger.Warn("records left out of the index",
			"partition", s.name(), "offset", offset, "records", records, "reason", reason, "err", err, "suppressed", suppressed)
	}
}

const leaveOutLog = 10 * time.Second

var errTooLarge = errors.New("too large to index within this node's memory budget")
