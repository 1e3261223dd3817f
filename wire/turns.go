package wire

import (
	"context"
	"sync"
	"time"
)

// Decoding and answering a large request keeps a core busy for milliseconds. Enough of them at once occupy all threads,
// and another tenant's small requests queue behind them. So the large requests of a tenant take turns on half of the
// cores. The default tenant has no such limit.
const (
	// largeRequestBytes is the reservation from which a request is large: a fetch of about 1,000 partitions.
	largeRequestBytes = 512 << 10
	// A turn ends with its handler, or after this time, because the handler may be waiting instead of computing.
	turnLength        = 100 * time.Millisecond
	waitingTurnLength = 10 * time.Millisecond // for an API that Waits
)

// turns has a semaphore for each tenant that has large requests in progress.
type turns struct {
	perTenant int

	mu sync.Mutex // guards of, and tenantTurns.users
	of map[string]*tenantTurns
}

type tenantTurns struct {
	taken chan struct{}
	users int
}

// take waits for a turn, which lasts until end is called or length has passed. If ctx ends first, the caller goes on
// without one: fairness is no reason to fail a request.
func (t *turns) take(ctx context.Context, tenant string, length time.Duration) (end func()) {
	own := t.join(tenant)
	select {
	case own.taken <- struct{}{}:
	case <-ctx.Done():
		t.leave(tenant)
		return func() {}
	}
	give := func() {
		<-own.taken
		t.leave(tenant)
	}
	timer := time.AfterFunc(length, give)
	return func() {
		if timer.Stop() {
			give()
		}
	}
}

func (t *turns) join(tenant string) *tenantTurns {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of[tenant] == nil {
		t.of[tenant] = &tenantTurns{taken: make(chan struct{}, t.perTenant)}
	}
	t.of[tenant].users++
	return t.of[tenant]
}

func (t *turns) leave(tenant string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of[tenant].users--; t.of[tenant].users == 0 {
		delete(t.of, tenant)
	}
}

// awaitTurn is called when a request has reserved more memory. The connection ends the turn after the handler.
func (r *Request) awaitTurn() {
	c := r.conn
	if r.reserved < largeRequestBytes || r.tenant == "" || c.endTurn != nil {
		return
	}
	c.flush() // earlier replies need not wait
	length := turnLength
	if c.srv.lookup(r.Key).Waits {
		length = waitingTurnLength
	}
	ctx, cancel := context.WithTimeout(c.readCtx, memoryPatience)
	defer cancel()
	c.endTurn = c.srv.turns.take(ctx, r.tenant, length)
}
