// Package rate limits byte rates: of replication, uploads, compaction and scrubbing.
package rate

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/deadline"
)

// Bucket is a token bucket that can go into debt, because a caller does not know how many bytes a fetch will return.
// Wait for Pause before a read, and call Take after it. The bucket holds one second's worth of bytes, so a flow that
// comes in steps still reaches its rate. The rate may change between calls. The zero value is a full bucket, and it is
// safe for concurrent use.
type Bucket struct {
	mu   sync.Mutex // guards the fields below
	debt float64    // bytes; negative while the bucket holds some
	at   time.Time  // when debt was last updated
}

// longestPause is also the pause at a rate of 0.
const longestPause = time.Minute

// Pause returns how long the caller must wait before it takes more.
func (b *Bucket) Pause(perSecond int64, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refillLocked(perSecond, now)
	switch {
	case perSecond <= 0:
		return longestPause
	case b.debt <= 0:
		return 0
	}
	return time.Duration(min(math.Ceil(b.debt/float64(perSecond)*float64(time.Second)), float64(longestPause)))
}

// Take counts bytes that were transferred.
func (b *Bucket) Take(bytes, perSecond int64, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refillLocked(perSecond, now)
	b.debt += float64(bytes)
}

func (b *Bucket) refillLocked(perSecond int64, now time.Time) {
	rate := float64(perSecond)
	b.debt = max(b.debt-rate*max(now.Sub(b.at).Seconds(), 0), -rate)
	b.at = now
}

// Limiter is a Bucket with a fixed rate, for background I/O that can block. A nil Limiter has no limit.
type Limiter struct {
	perSecond int64
	bucket    Bucket
}

// NewLimiter returns nil unless bytesPerSecond is positive.
func NewLimiter(bytesPerSecond float64) *Limiter {
	if bytesPerSecond <= 0 || bytesPerSecond >= math.MaxInt64 {
		return nil
	}
	return &Limiter{perSecond: int64(math.Ceil(bytesPerSecond))}
}

// Wait blocks until the earlier bytes are paid for, and then counts these. It returns the error of ctx if that has ended.
func (l *Limiter) Wait(ctx context.Context, bytes int) error {
	if l == nil {
		return ctx.Err()
	}
	for ctx.Err() == nil {
		pause := l.bucket.Pause(l.perSecond, time.Now())
		if pause == 0 {
			l.bucket.Take(int64(bytes), l.perSecond, time.Now())
			break
		}
		_ = deadline.Sleep(ctx, pause) // fails only when ctx ends
	}
	return ctx.Err()
}

// Wait blocks until the bucket is out of debt, and then counts bytes. It asks for the rate at least once a second, so
// that a change takes effect. math.MaxInt64 is no limit.
func (b *Bucket) Wait(ctx context.Context, bytes int64, perSecond func() int64) error {
	for limit := perSecond(); limit != math.MaxInt64; limit = perSecond() {
		pause := b.Pause(limit, time.Now())
		if pause == 0 {
			b.Take(bytes, limit, time.Now())
			break
		}
		if err := deadline.Sleep(ctx, min(pause, time.Second)); err != nil {
			return err
		}
	}
	return nil
}
