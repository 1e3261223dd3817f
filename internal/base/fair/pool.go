package fair

import (
	"context"
	"sync"
)

// Pool is a weighted semaphore that is fair among tenants. While there are no waiters, one tenant may hold all of it.
// Released capacity goes to the waiting tenants in equal shares. Its methods may be called from any goroutine.
type Pool struct {
	size int64

	mu      sync.Mutex // guards the fields below, and those of the waiters
	used    int64
	waiting Queue[*waiter] // the first waiter is still waiting, and needs more than is available
}

type waiter struct {
	wants        int64
	wake         chan struct{}
	served, left bool
}

// NewPool returns a Pool with the given capacity.
func NewPool(size int64) *Pool { return &Pool{size: size} }

// Try acquires n if it is available and there are no waiters.
func (p *Pool) Try(n int64) bool {
	p.mu.Lock()
	ok := p.waiting.Len() == 0 && p.used+n <= p.size
	if ok {
		p.used += n
	}
	p.mu.Unlock()
	return ok
}

// Take waits until it can acquire n, which must be between 1 and the size of the pool. The only error is that of ctx,
// and then nothing is acquired.
func (p *Pool) Take(ctx context.Context, tenant string, n int64) error {
	if err := ctx.Err(); err != nil || p.Try(n) {
		return err
	}
	w := &waiter{wants: n, wake: make(chan struct{})}
	p.mu.Lock()
	p.waiting.Push(tenant, n, w)
	p.serveLocked()
	p.mu.Unlock()
	select {
	case <-w.wake:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	w.left = true
	if w.served {
		p.used -= n
	}
	p.serveLocked()
	return ctx.Err()
}

// Give releases n.
func (p *Pool) Give(n int64) {
	p.mu.Lock()
	p.used -= n
	p.serveLocked()
	p.mu.Unlock()
}

// Used returns the amount that is acquired.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

func (p *Pool) serveLocked() {
	for ; p.waiting.Len() > 0; p.waiting.Pop() {
		switch w := p.waiting.First(); {
		case w.left:
		case p.used+w.wants > p.size:
			return
		default:
			p.used += w.wants
			w.served = true
			close(w.wake)
		}
	}
}
