package deadline

import (
	"context"
	"time"
)

// A Signal wakes the one goroutine that waits for it. It needs a capacity of 1, to keep a Wake that comes before the Wait.
type Signal chan struct{}

// Wake never blocks.
func (s Signal) Wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns after a Wake, after the timeout, or when ctx ends.
func (s Signal) Wait(ctx context.Context, timeout time.Duration) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-s:
	}
}
