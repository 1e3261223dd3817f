package budget

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// ExceededError reports a rejected reservation.
type ExceededError struct {
	Resource, Tenant string
	// Requested is the amount that was asked for, Held what the tenant held already, Share the most that it could
	// have held at that moment, and Limit the size of the pool.
	Requested, Held, Share, Limit int64
}

func (e *ExceededError) Error() string {
	advice := "retry later"
	if e.Permanent() {
		advice = "ask for less at a time, or run the node with a higher limit"
	}
	return fmt.Sprintf("%s budget exceeded: %d requested, %d of %d in use; %s",
		e.Resource, e.Requested, e.Held, e.Share, advice)
}

// Permanent reports whether the same reservation would also be rejected on an idle node.
func (e *ExceededError) Permanent() bool { return e.Requested > Share(e.Limit, 0) }

// Share is the most that a tenant may hold of a pool while all other tenants together hold others.
func Share(limit, others int64) int64 {
	rest := max(limit-others, 0)
	return rest - rest/4
}

// Pool is the budget of one resource. Its methods are safe for concurrent use. A nil Pool has no limit.
type Pool struct {
	limit    int64
	reporter *Reporter

	mu      sync.Mutex // guards the fields below
	used    int64
	tenants map[string]int64 // only tenants that hold something
	waiters []*waiter        // oldest first; each is a blocked goroutine, so the callers bound their number
}

type waiter struct {
	tenant  string
	n       int64
	granted chan struct{}
}

// NewPool returns a pool that belongs to no node, so it has no metrics and logs nothing.
func NewPool(resource string, limit int64) *Pool {
	return New(Options{Process: Process{MemoryBytes: limit}}).NewPool(resource, limit)
}

// Limit returns the size of the pool.
func (p *Pool) Limit() int64 { return p.limit }

// Largest returns the most that one tenant can ever hold.
func (p *Pool) Largest() int64 { return Share(p.limit, 0) }

// Used returns the sum of all reservations.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Reserve reserves n for a tenant, or fails at once with an *ExceededError. The Reservation can grow in either case.
func (p *Pool) Reserve(tenant string, n int64) (Reservation, error) {
	r := Reservation{pool: p, tenant: tenant}
	err := r.Grow(n)
	return r, err
}

// Try is Reserve for a caller that has an alternative: a failure is neither counted nor logged. It does not overtake
// the waiters of its tenant.
func (p *Pool) Try(tenant string, n int64) (r Reservation, ok bool) {
	if p != nil && n > 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		if slices.ContainsFunc(p.waiters, func(w *waiter) bool { return w.tenant == tenant }) || !p.takeLocked(tenant, n) {
			return Reservation{pool: p, tenant: tenant}, false
		}
	}
	return Reservation{pool: p, tenant: tenant, n: max(n, 0)}, true
}

// Wait is like Reserve for work that can be delayed. It fails only if n can never fit, or when ctx ends. The waiters of
// one tenant are served in order. The caller must not hold a reservation of the same pool, or two could wait for each
// other until their deadlines.
func (p *Pool) Wait(ctx context.Context, tenant string, n int64) (Reservation, error) {
	if p == nil || n <= 0 || n > p.Largest() {
		return p.Reserve(tenant, n)
	}
	r := Reservation{pool: p, tenant: tenant, n: n}
	p.mu.Lock()
	if len(p.waiters) == 0 && p.takeLocked(tenant, n) {
		p.mu.Unlock()
		return r, nil
	}
	w := &waiter{tenant: tenant, n: n, granted: make(chan struct{})}
	p.waiters = append(p.waiters, w)
	p.grantLocked()
	p.mu.Unlock()

	select {
	case <-w.granted:
		return r, nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	at := slices.Index(p.waiters, w)
	if at >= 0 {
		p.waiters = slices.Delete(p.waiters, at, at+1)
		p.grantLocked()
	}
	p.mu.Unlock()
	if at < 0 { // granted while ctx ended
		return r, nil
	}
	return Reservation{pool: p, tenant: tenant}, p.reject(tenant, n)
}

// shareLocked is the most that a tenant may hold now. What Set has given another tenant beyond the largest share does
// not count, or that tenant would lock out all others.
func (p *Pool) shareLocked(tenant string) int64 {
	others := p.used - p.tenants[tenant]
	if largest := p.Largest(); others > largest {
		for other, held := range p.tenants {
			if other != tenant {
				others -= max(held-largest, 0)
			}
		}
	}
	return Share(p.limit, others)
}

func (p *Pool) takeLocked(tenant string, n int64) bool {
	held := p.tenants[tenant]
	if n > p.shareLocked(tenant)-held {
		return false
	}
	p.tenants[tenant] = held + n
	p.used += n
	return true
}

// grantLocked serves the waiters that fit. One that does not fit holds up the later ones of its own tenant only.
func (p *Pool) grantLocked() {
	var blocked []string
	p.waiters = slices.DeleteFunc(p.waiters, func(w *waiter) bool {
		if slices.Contains(blocked, w.tenant) {
			return false
		}
		if !p.takeLocked(w.tenant, w.n) {
			blocked = append(blocked, w.tenant)
			return false
		}
		close(w.granted)
		return true
	})
}

// reject counts and logs a rejection, and returns its error.
func (p *Pool) reject(tenant string, n int64) error {
	p.mu.Lock()
	held := p.tenants[tenant]
	err := &ExceededError{
		Resource: p.reporter.resource, Tenant: tenant,
		Requested: n, Held: held, Share: p.shareLocked(tenant), Limit: p.limit,
	}
	p.mu.Unlock()
	p.reporter.Report(err)
	return err
}

// Reservation is an amount that one piece of work holds of a pool. It is not safe for concurrent use, and only one
// copy of it may be released. The zero value holds nothing and grows without a limit.
type Reservation struct {
	pool   *Pool
	tenant string
	n      int64
}

// Size returns the amount that is held.
func (r *Reservation) Size() int64 { return r.n }

// Grow reserves n more. After an error, which is an *ExceededError, the reservation holds what it held before.
func (r *Reservation) Grow(n int64) error {
	if n <= 0 {
		return nil
	}
	if p := r.pool; p != nil {
		p.mu.Lock()
		ok := p.takeLocked(r.tenant, n)
		p.mu.Unlock()
		if !ok {
			return p.reject(r.tenant, n)
		}
	}
	r.n += n
	return nil
}

// Set makes the reservation n, even beyond the limit. It is for what is already in use and cannot be rejected.
func (r *Reservation) Set(n int64) {
	more := n - r.n
	if more <= 0 {
		r.Shrink(-more)
		return
	}
	r.n = n
	if p := r.pool; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.tenants[r.tenant] += more
		p.used += more
	}
}

// Crowded reports whether the tenant holds more than half of its share.
func (r *Reservation) Crowded() bool { return r.pool != nil && r.pool.crowded(r.tenant) }

func (p *Pool) crowded(tenant string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	held := p.tenants[tenant]
	return held > p.shareLocked(tenant)/2
}

// Ample reports whether a tenant would hold at most a quarter of its share with n more.
func (p *Pool) Ample(tenant string, n int64) bool {
	if p == nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	held := p.tenants[tenant]
	return held+n <= p.shareLocked(tenant)/4
}

// Merge takes over another reservation. Unless r holds nothing, both must be of the same pool and tenant.
func (r *Reservation) Merge(other Reservation) {
	other.n += r.n
	*r = other
}

// Shrink returns n to the pool, or everything if the reservation holds less.
func (r *Reservation) Shrink(n int64) {
	n = min(n, r.n)
	if n <= 0 {
		return
	}
	r.n -= n
	p := r.pool
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used -= n
	p.tenants[r.tenant] -= n
	if p.tenants[r.tenant] == 0 {
		delete(p.tenants, r.tenant)
	}
	p.grantLocked()
}

// Release returns everything to the pool. Calling it again does nothing.
func (r *Reservation) Release() { r.Shrink(r.n) }
