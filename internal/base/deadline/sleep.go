package deadline

import (
	"context"
	"iter"
	"time"
)

// Sleep returns after d, or with the error of ctx once that has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Ticks yields the ticks of a time.Ticker until ctx ends. Unlike a loop around Sleep, it keeps its period while the
// loop's body runs. A body that takes longer than the period misses ticks.
func Ticks(ctx context.Context, period time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(period)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case at := <-ticker.C:
				if !yield(at) {
					return
				}
			}
		}
	}
}
