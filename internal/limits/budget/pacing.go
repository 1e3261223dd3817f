package budget

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	// largeChangeBytes is the size from which a change of the metadata is paced. Ordinary commits, rebalances and
	// transactions are smaller.
	largeChangeBytes = 32 << 10
	// changeBytesPerSecond is the rate of one tenant's large changes. Applying one allocates about ten times its size,
	// and the offset commits of other tenants wait behind it in the metadata log.
	changeBytesPerSecond = 1 << 20
	// connectionsPerSecond is the rate of a throttled tenant's new connections.
	connectionsPerSecond = 20
	// paceBurst is how far a tenant may be ahead of a rate without waiting.
	paceBurst = 500 * time.Millisecond
	// pacePatience is the longest wait of a change or a connection.
	pacePatience = 2 * time.Second
)

// PaceChange delays a large change of the metadata if its tenant shares the node and has made many. It leaves the caller
// half of the time until the deadline of ctx.
func (t *Turns) PaceChange(ctx context.Context, tenant string, bytes int64) {
	if bytes >= largeChangeBytes && t.Shared(tenant) {
		t.pause(ctx, t.changes.charge(tenant, time.Duration(bytes)*(time.Second/changeBytesPerSecond), time.Now()))
	}
}

// PaceConnection delays a new connection of a throttled tenant that has opened many. Clients that reconnect in a loop
// can occupy every core without sending a large request.
func (t *Turns) PaceConnection(ctx context.Context, tenant string) {
	if t.throttled(tenant) {
		t.pause(ctx, t.connections.charge(tenant, time.Second/connectionsPerSecond, time.Now()))
	}
}

func (t *Turns) pause(ctx context.Context, wait time.Duration) {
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

// pacer keeps one kind of work of each tenant to a rate.
type pacer struct {
	mu     sync.Mutex           // guards paidAt
	paidAt map[string]time.Time // by tenant
}

func newPacer() *pacer { return &pacer{paidAt: map[string]time.Time{}} }

// charge returns how long work waits for the earlier work to be paid off, so the first never waits.
func (p *pacer) charge(tenant string, cost time.Duration, now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	paidAt, known := p.paidAt[tenant]
	if !known {
		maps.DeleteFunc(p.paidAt, func(_ string, at time.Time) bool { return at.Before(now) })
	}
	owed := max(paidAt.Sub(now), 0)
	p.paidAt[tenant] = now.Add(min(owed+cost, paceBurst+pacePatience))
	return owed - paceBurst
}
