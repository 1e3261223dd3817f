package budget

import (
	"context"
	"maps"
	"time"
)

const (
	// largeChangeBytes is the size from which a change of the metadata is paced. Ordinary commits, rebalances and
	// transactions are smaller.
	largeChangeBytes = 32 << 10
	// changeBytesPerSecond is the rate of one tenant's large changes. Applying one allocates about ten times its size.
	changeBytesPerSecond = 2 << 20
	// changeBurst is how far a tenant may be ahead of that rate without waiting.
	changeBurst = 500 * time.Millisecond
	// changePatience is the longest wait of a change.
	changePatience = 2 * time.Second
)

// PaceChange delays a large change of the metadata if its tenant shares the node and has made many. It leaves the caller
// half of the time until the deadline of ctx.
func (t *Turns) PaceChange(ctx context.Context, tenant string, bytes int64) {
	if bytes < largeChangeBytes || !t.Shared(tenant) {
		return
	}
	wait := t.chargeChange(tenant, bytes, time.Now())
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	if wait <= 0 {
		return
	}
	t.paused.Add(int64(wait))
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// chargeChange returns how long a change waits for the earlier ones to be paid off, so a single one never waits.
func (t *Turns) chargeChange(tenant string, bytes int64, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	paidAt, known := t.changesPaidAt[tenant]
	if !known {
		maps.DeleteFunc(t.changesPaidAt, func(_ string, at time.Time) bool { return at.Before(now) })
	}
	owed, cost := max(paidAt.Sub(now), 0), time.Duration(bytes)*(time.Second/changeBytesPerSecond)
	t.changesPaidAt[tenant] = now.Add(min(owed+cost, changeBurst+changePatience))
	return owed - changeBurst
}
