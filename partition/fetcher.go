package partition

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/partition/log"
)

// Source is a leader from which followers fetch.
type Source interface {
	// Fetch requests all of wants, and waits at most wait for data. Results refer to wants by index, and partitions
	// without changes may be omitted. The batches are valid until the next call. A canceled Fetch leaves no request
	// pending.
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
	reportAfter    = 2 * time.Second        // an error that lasts this long is logged
	retrySource    = 50 * time.Millisecond  // after a fetch that failed as a whole
	gatherChanges  = 2 * time.Millisecond   // how long new assignments are collected before the current fetch is interrupted
)

// Fetcher replicates the partitions that one broker leads (replication.md 10.1). It has one fetch in flight, and makes
// each response durable before it sends the next fetch.
type Fetcher struct {
	source Source
	logger *slog.Logger

	mu       sync.Mutex // guards assigned
	assigned map[*Replica]*followed

	news chan struct{} // signaled when there may be something new to fetch
}

// followed is one partition of a fetcher.
type followed struct {
	name    string
	retryAt time.Time
	since   time.Time // when it began to fail, zero while it does not
	failing string    // the error last logged
}

// NewFetcher makes a fetcher, which works while Run runs.
func NewFetcher(source Source, logger *slog.Logger) *Fetcher {
	return &Fetcher{source: source, logger: logger, assigned: map[*Replica]*followed{}, news: make(chan struct{}, 1)}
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
}

// Len is how many partitions are assigned.
func (f *Fetcher) Len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.assigned)
}

// Wake implements Waker: something was assigned or became durable.
func (f *Fetcher) Wake() {
	select {
	case f.news <- struct{}{}:
	default:
	}
}

// Run fetches until ctx ends.
func (f *Fetcher) Run(ctx context.Context) {
	for ctx.Err() == nil {
		wants, wait := f.gather(time.Now())
		if len(wants) == 0 {
			f.pause(ctx, wait)
			continue
		}
		got, cut, err := f.fetch(ctx, wants, wait)
		if err != nil {
			if !cut {
				f.logger.Debug("a fetch from a leader has failed", "partitions", len(wants), "err", err)
				f.pause(ctx, retrySource)
			}
			continue
		}
		for i := range got {
			f.take(wants[got[i].Index].Replica, &got[i])
		}
		f.waitDurable(ctx, wants, got)
	}
}

// gather lists the partitions that can be fetched now. wait is the time until the next retry, so that a long poll does
// not delay a partition whose leader was not ready.
func (f *Fetcher) gather(now time.Time) (wants []Want, wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wait = time.Minute
	for r, state := range f.assigned {
		if left := state.retryAt.Sub(now); left > 0 {
			wait = min(wait, left)
			continue
		}
		if position, ok := r.fetchPosition(f); ok {
			wants = append(wants, Want{r, position})
		} else {
			wait = min(wait, retryPartition)
		}
	}
	return wants, wait
}

func (f *Fetcher) pause(ctx context.Context, wait time.Duration) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-f.news:
	}
}

// fetch sends one fetch, and interrupts it if more partitions become ready, so that a new follower need not wait for the
// long poll. It reports whether it was interrupted.
func (f *Fetcher) fetch(ctx context.Context, wants []Want, wait time.Duration) (got []Got, cut bool, err error) {
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() { f.watch(bounded, cancel, done, wants) })
	got, err = f.source.Fetch(bounded, wants, wait)
	close(done)
	watching.Wait()
	return got, bounded.Err() != nil, err
}

func (f *Fetcher) watch(ctx context.Context, cancel context.CancelFunc, done <-chan struct{}, fetching []Want) {
	for {
		select {
		case <-done:
			return
		case <-ctx.Done():
			return
		case <-f.news:
		}
		if !f.hasMore(fetching) {
			continue
		}
		timer := time.NewTimer(gatherChanges)
		select {
		case <-done:
			timer.Stop()
			f.Wake()
			return
		case <-timer.C:
			cancel()
			return
		}
	}
}

// hasMore reports whether a fetchable partition is missing from the current fetch, or has a new leader epoch.
func (f *Fetcher) hasMore(fetching []Want) bool {
	wants, _ := f.gather(time.Now())
	asked := make(map[*Replica]core.LeaderEpoch, len(fetching))
	for i := range fetching {
		asked[fetching[i].Replica] = fetching[i].Epoch
	}
	for i := range wants {
		if epoch, ok := asked[wants[i].Replica]; !ok || epoch != wants[i].Epoch {
			return true
		}
	}
	return false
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
	if state.since.IsZero() {
		state.since = now
		f.logger.Debug("copying a partition has failed", "log", state.name, "err", err)
	}
	state.retryAt = now.Add(retryPartition)
	lasts := now.Sub(state.since) >= reportAfter
	if !lasts && (errors.Is(err, ErrNotLeader) || errors.Is(err, ErrFencedEpoch) || errors.Is(err, ErrUnknownEpoch)) {
		state.retryAt = now.Add(retryEpoch)
	}
	if text := err.Error(); lasts && text != state.failing {
		state.failing = text
		f.logger.Warn("a partition cannot be copied from its leader and is tried again", "log", state.name, "err", err)
	}
}

// waitDurable waits until the fetched batches are durable, so that the next fetch may report them. One group commit
// syncs them all.
func (f *Fetcher) waitDurable(ctx context.Context, wants []Want, got []Got) {
	for i := range got {
		r := wants[got[i].Index].Replica
		for len(got[i].Batches) > 0 && r.waitDurable(f) {
			f.pause(ctx, time.Second)
			if ctx.Err() != nil {
				return
			}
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
