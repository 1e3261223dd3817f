package partition

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/partition/log"
)

// Source is a leader from which followers fetch.
type Source interface {
	// Fetch requests all of wants, and waits at most wait for data. Results refer to wants by index, and partitions
	// without changes may be omitted. The batches are valid until the next call. A canceled Fetch leaves no request
	// pending.
	//
	// If wants is the same slice as in the previous call, only the partitions of the previous result have new positions.
	Fetch(ctx context.Context, wants []Want, wait time.Duration) ([]Got, error)
}

// Want is one partition of a fetch.
type Want struct {
	Replica *Replica
	FetchPosition
}

// Got is the result for wants[Index]. If Err is set the other fields are empty, except that ErrOffsetOutOfRange comes
// with the leader's Start.
type Got struct {
	Index int
	Answer
	Err error
}

const (
	retryPartition = 100 * time.Millisecond // after an error of one partition
	retryEpoch     = 10 * time.Millisecond  // after an error that only means that one side's metadata is behind
	retryFullDisk  = time.Second            // after an error that lasts, and costs the leader a whole response each time
	reportAfter    = 2 * time.Second        // an error that lasts this long is logged
	retrySource    = 50 * time.Millisecond  // after a fetch that failed as a whole
	gatherChanges  = 2 * time.Millisecond   // how long new assignments are collected before the current fetch is interrupted
	gatherEvery    = 2 * time.Second        // how often the positions of idle partitions are read again
)

// Fetcher replicates the partitions that one broker leads (replication.md 10.1). It has one fetch in flight, and makes
// each response durable before it sends the next fetch.
type Fetcher struct {
	source Source
	logger *slog.Logger

	mu       sync.Mutex // guards the fields below
	assigned map[*Replica]*followed
	cancel   context.CancelFunc // of the fetch in flight, or nil

	changed   atomic.Bool     // the partitions to fetch may differ from those last gathered
	armed     atomic.Bool     // interrupt is about to be called
	interrupt *time.Timer     // calls interruptForMore
	news      deadline.Signal // there may be something new to fetch
	durable   deadline.Signal // more of a log is durable
}

// followed is one partition of a fetcher.
type followed struct {
	name    string
	wanted  bool // it was among the partitions last gathered
	retryAt time.Time
	since   time.Time // when it began to fail, zero while it does not
	failing string    // the error last logged
}

// NewFetcher makes a fetcher, which works while Run runs.
func NewFetcher(source Source, logger *slog.Logger) *Fetcher {
	f := &Fetcher{source: source, logger: logger, assigned: map[*Replica]*followed{}, news: make(deadline.Signal, 1), durable: make(deadline.Signal, 1)}
	f.interrupt = time.AfterFunc(time.Hour, f.interruptForMore)
	f.interrupt.Stop()
	return f
}

// Add starts or restarts fetching for a follower. name is used in log messages.
func (f *Fetcher) Add(r *Replica, name string) {
	f.logger.Debug("copying a partition from its leader", "log", name)
	f.mu.Lock()
	f.assigned[r] = &followed{name: name}
	f.mu.Unlock()
	f.Wake()
}

// Remove stops fetching for r. The replica rejects any response in flight, because it is no longer a follower.
func (f *Fetcher) Remove(r *Replica) {
	f.mu.Lock()
	delete(f.assigned, r)
	f.mu.Unlock()
	f.changed.Store(true)
}

// Len is how many partitions are assigned.
func (f *Fetcher) Len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.assigned)
}

// Wake implements Waker: something was assigned or became durable.
func (f *Fetcher) Wake() {
	f.changed.Store(true)
	f.news.Wake()
	f.interruptSoon()
}

// Run fetches until ctx ends. Between changes of the set of partitions, a round costs nothing for the idle ones.
func (f *Fetcher) Run(ctx context.Context) {
	defer f.interrupt.Stop()
	var wants []Want
	var gathered, retryAt time.Time
	for ctx.Err() == nil {
		now := time.Now()
		if changed := f.changed.Swap(false); changed || !now.Before(retryAt) || now.Sub(gathered) >= gatherEvery {
			wants, retryAt = f.gather(now)
			gathered = now
		}
		if len(wants) == 0 {
			f.news.Wait(ctx, retryAt.Sub(now))
			continue
		}
		got, cut, err := f.fetch(ctx, wants, retryAt.Sub(now))
		if err != nil {
			if !cut {
				f.logger.Debug("a fetch from a leader has failed", "partitions", len(wants), "err", err)
				f.news.Wait(ctx, retrySource)
			}
			continue
		}
		for i := range got {
			f.take(wants[got[i].Index].Replica, &got[i])
		}
		f.waitDurable(ctx, wants, got)
		f.advance(wants, got)
	}
}

// gather lists the partitions that can be fetched now. retryAt is when the next of the others is due, so that a long
// poll does not delay a partition whose leader was not ready.
func (f *Fetcher) gather(now time.Time) (wants []Want, retryAt time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wait := time.Minute
	wants = make([]Want, 0, len(f.assigned))
	for r, state := range f.assigned {
		state.wanted = false
		if left := state.retryAt.Sub(now); left > 0 {
			wait = min(wait, left)
			continue
		}
		if position, ok := r.fetchPosition(f); ok {
			wants, state.wanted = append(wants, Want{r, position}), true
		} else {
			wait = min(wait, retryPartition)
		}
	}
	return wants, now.Add(wait)
}

// advance updates the positions of the partitions that were in a response.
func (f *Fetcher) advance(wants []Want, got []Got) {
	for i := range got {
		want := &wants[got[i].Index]
		position, ok := want.Replica.fetchPosition(f)
		if !ok || position.Epoch != want.Epoch { // in another epoch it may have another leader
			f.changed.Store(true)
			continue
		}
		want.FetchPosition = position
	}
}

// fetch sends one fetch, and reports whether it was interrupted.
func (f *Fetcher) fetch(ctx context.Context, wants []Want, wait time.Duration) (got []Got, cut bool, err error) {
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()
	f.setCancel(cancel)
	defer f.setCancel(nil)
	if f.changed.Load() {
		f.interruptSoon()
	}
	got, err = f.source.Fetch(bounded, wants, wait)
	return got, bounded.Err() != nil, err
}

func (f *Fetcher) setCancel(cancel context.CancelFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cancel = cancel
}

func (f *Fetcher) interruptSoon() {
	if armed := f.armed.Swap(true); !armed {
		f.interrupt.Reset(gatherChanges)
	}
}

// interruptForMore cancels the fetch in flight if it lacks a partition that can be fetched, so that a new follower need
// not wait for the long poll.
func (f *Fetcher) interruptForMore() {
	f.armed.Store(false)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cancel == nil {
		return
	}
	now := time.Now()
	for r, state := range f.assigned {
		if state.wanted || state.retryAt.After(now) {
			continue
		}
		if _, ok := r.fetchPosition(f); ok {
			f.cancel()
			return
		}
	}
}

// take applies one partition's result to its replica.
func (f *Fetcher) take(r *Replica, got *Got) {
	err := got.Err
	switch {
	case errors.Is(err, log.ErrOffsetOutOfRange) && r.restarts(&got.Answer):
		err = r.Restart(got.Answer)
		if err == nil {
			f.logger.Warn("restarting a replica at the leader's log start offset, because retention has passed its end", "log", r.log.Ident().String(), "start", got.Start, "had", got.From)
		}
	case err == nil:
		err = r.Replicate(got.Answer)
	}
	f.note(r, err)
}

// note records a partition's result. After an error it schedules a retry. It logs only errors that persist, because
// brief ones are normal while leaders move.
func (f *Fetcher) note(r *Replica, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.assigned[r]
	if state == nil || errors.Is(err, ErrNotFollower) {
		return
	}
	now := time.Now()
	if err == nil {
		state.failing, state.since = "", time.Time{}
		return
	}
	f.changed.Store(true)
	if state.since.IsZero() {
		state.since = now
		f.logger.Debug("copying a partition has failed", "log", state.name, "err", err)
	}
	state.retryAt = now.Add(retryPartition)
	lasts := now.Sub(state.since) >= reportAfter
	if !lasts && (errors.Is(err, ErrNotLeader) || errors.Is(err, ErrFencedEpoch) || errors.Is(err, ErrUnknownEpoch)) {
		state.retryAt = now.Add(retryEpoch)
	}
	if lasts && errors.Is(err, log.ErrDiskFull) {
		state.retryAt = now.Add(retryFullDisk)
	}
	if text := err.Error(); lasts && text != state.failing {
		state.failing = text
		f.logger.Warn("a partition cannot be copied from its leader and is tried again", "log", state.name, "err", err)
	}
}

// waitDurable waits until the fetched batches are durable, so that the next fetch may report them.
func (f *Fetcher) waitDurable(ctx context.Context, wants []Want, got []Got) {
	for i := range got {
		r := wants[got[i].Index].Replica
		for len(got[i].Batches) > 0 && r.waitDurable(f.durable) && ctx.Err() == nil {
			f.durable.Wait(ctx, time.Second)
		}
	}
}

// waitDurable registers w to be woken when more of the log is durable. It returns false if there is nothing to wait for.
func (r *Replica) waitDurable(w Waker) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.core.Following() || r.log.Failed() != nil || r.log.DurableOffset() >= r.log.EndOffset() {
		return false
	}
	r.tails[w] = struct{}{}
	return true
}
