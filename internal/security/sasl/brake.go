package sasl

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// freeFailures is how many consecutive failures are answered without a delay: people mistype, and clients retry.
	freeFailures = 4
	firstDelay   = 100 * time.Millisecond
	mostDelay    = 5 * time.Second
	// forgetAfter is how long an address must go without a failure before its count is reset.
	forgetAfter = 10 * time.Minute
	maxLimited  = 10_000
)

// Brake is a login rate limiter that slows down password guessing. It counts failures by address, never by user, so
// that an attacker cannot lock a user out. All addresses in an IPv6 /64 network count as one, because they belong to
// one customer.
type Brake struct {
	mu     sync.Mutex // guards the field below
	failed map[netip.Addr]failures
}

type failures struct {
	inRow int
	last  time.Time
}

// Failed records a failure and returns how long the response must be delayed.
func (b *Brake) Failed(from netip.Addr, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failed == nil {
		b.failed = map[netip.Addr]failures{}
	}
	from = network(from)
	f, known := b.failed[from]
	if now.Sub(f.last) >= forgetAfter {
		f.inRow = 0
	}
	if !known && len(b.failed) >= maxLimited {
		b.makeRoom(now)
	}
	f.inRow, f.last = f.inRow+1, now
	b.failed[from] = f
	delay := time.Duration(0)
	for i := freeFailures; i < f.inRow && delay < mostDelay; i++ {
		delay = min(max(firstDelay, 2*delay), mostDelay)
	}
	return delay
}

// Succeeded resets the failure count of an address.
func (b *Brake) Succeeded(from netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.failed, network(from))
}

// makeRoom drops the addresses without a recent failure. If the table is still full, it drops the address whose last
// failure is the oldest.
func (b *Brake) makeRoom(now time.Time) {
	var oldest netip.Addr
	last := now
	for from, f := range b.failed {
		if now.Sub(f.last) >= forgetAfter {
			delete(b.failed, from)
		} else if !f.last.After(last) {
			oldest, last = from, f.last
		}
	}
	if len(b.failed) >= maxLimited {
		delete(b.failed, oldest)
	}
}

func network(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if a.Is6() {
		if p, err := a.Prefix(64); err == nil {
			return p.Addr()
		}
	}
	return a
}
