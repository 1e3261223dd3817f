package quota

import (
	"sync/atomic"
	"time"
)

// bucket tracks the use of a rate as the time until which everything taken is paid for, in nanoseconds of a clock that
// starts with the process. That is one word, so many connections can take from it without a lock.
//
// Rejected: Kafka's eleven samples of one second. They give the same throttle time for a burst, but need a lock, and
// make a busy client alternate between full speed and silence.
type bucket struct {
	paid    atomic.Int64
	expires atomic.Int64 // when the debt is forgotten; 0 for never
	rate    float64      // the rate that paid refers to; guarded by Keeper.mu
}

// take charges cost and returns the debt. Unused time is saved up, but no more than saved.
func (b *bucket) take(cost, saved time.Duration, now int64) time.Duration {
	b.expire(now)
	for {
		before := b.paid.Load()
		paid := min(max(before, now-int64(saved))+int64(cost), now+int64(longest))
		if b.paid.CompareAndSwap(before, paid) {
			return max(time.Duration(paid-now), 0)
		}
	}
}

// debt is how far the use is ahead of the rate.
func (b *bucket) debt(now int64) time.Duration {
	b.expire(now)
	return max(time.Duration(b.paid.Load()-now), 0)
}

// remaining is how long the debt lasts, until it is paid or forgotten.
func (b *bucket) remaining(now int64) time.Duration {
	debt := b.debt(now)
	if at := b.expires.Load(); at != 0 {
		return min(debt, time.Duration(at-now))
	}
	return debt
}

// expireAfterWindow makes the debt end one Window from now, unless it ends earlier.
func (b *bucket) expireAfterWindow(now int64) { b.expires.CompareAndSwap(0, now+int64(Window)) }

func (b *bucket) expire(now int64) {
	if at := b.expires.Load(); at != 0 && now >= at && b.expires.CompareAndSwap(at, 0) {
		b.paid.Store(at)
	}
}

// setRateLocked measures the recent use by a new rate, so that the limit in force decides. Use that was allowed under
// a higher rate becomes a debt of at most one Window.
func (b *bucket) setRateLocked(rate float64, now int64) {
	if rate == b.rate {
		return
	}
	b.expire(now)
	empty, used := now-int64(burst), 0.0
	if rate > 0 {
		used = float64(max(b.paid.Load()-empty, 0)) * b.rate / rate
	}
	b.expires.Store(0)
	b.paid.Store(empty + int64(min(used, float64(burst+Window))))
	b.rate = rate
}

// drain takes cost from the savings, of which there are at most saved, and leaves at least keep. It causes no debt.
func (b *bucket) drain(cost, saved, keep time.Duration, now int64) {
	for {
		before := b.paid.Load()
		paid := min(max(before, now-int64(saved+cost))+int64(cost), now-int64(keep))
		if paid <= before || b.paid.CompareAndSwap(before, paid) {
			return
		}
	}
}
