package auth

import (
	"net/netip"
	"sync"
	"time"
)

const (
	// freeFailures in a row are answered at once: people mistype, and clients retry.
	freeFailures = 4
	firstDelay   = 100 * time.Millisecond
	mostDelay    = 5 * time.Second
	// forgetAfter a time without a failure an address begins anew.
	forgetAfter = 10 * time.Minute
	maxLimited  = 10_000
)

// Brake slows down who guesses passwords. It counts failures by address and never by user: else anybody could lock
// out anybody. The addresses of an IPv6 network (/64) are one, for they are one customer's.
type Brake struct {
	mu     sync.Mutex // guards the field below
	failed map[netip.Addr]failures
}

type failures struct {
	inRow int
	last  time.Time
}

// Failed notes a failure and returns how long its answer has to wait.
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

// Succeeded ends the row of an address.
func (b *Brake) Succeeded(from netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.failed, network(from))
}

// makeRoom forgets who has rested and, if all are busy, whoever rested longest.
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
