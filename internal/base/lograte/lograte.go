// Package lograte limits how often a warning is logged, without hiding how often it occurs.
package lograte

import (
	"sync"
	"time"
)

// Gate is for one kind of warning. Its zero value is ready, and it may be used from any goroutine.
type Gate struct {
	mu         sync.Mutex // guards the fields below
	loggedAt   time.Time
	suppressed int
}

// Allow reports whether an occurrence is to be logged, which it is once in each interval. The line must then have the attribute
// "suppressed", with the number of occurrences since the last line.
func (g *Gate) Allow(now time.Time, interval time.Duration) (suppressed int, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.loggedAt.IsZero() && now.Sub(g.loggedAt).Abs() < interval {
		g.suppressed++
		return 0, false
	}
	suppressed = g.suppressed
	g.suppressed = 0
	g.loggedAt = now
	return suppressed, true
}
