package deadline

import (
	"container/heap"
	"sync"
	"time"
)

// Agenda schedules keys, and returns the most overdue one first. Each key has at most one due time. Its methods are safe
// for concurrent use.
type Agenda[K comparable] struct {
	sooner chan struct{} // buffered; signaled when the earliest due time moves forward

	mu    sync.Mutex // guards the fields below
	dates dates[K]
	of    map[K]*date[K]
}

// NewAgenda returns an empty Agenda.
func NewAgenda[K comparable]() *Agenda[K] {
	return &Agenda[K]{sooner: make(chan struct{}, 1), of: map[K]*date[K]{}}
}

// Add schedules k. If k is already scheduled, the earlier time applies.
func (a *Agenda[K]) Add(k K, at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := a.of[k]
	switch {
	case d == nil:
		d = &date[K]{at: at, what: k}
		a.of[k] = d
		heap.Push(&a.dates, d)
	case at.Before(d.at):
		d.at = at
		heap.Fix(&a.dates, d.index)
	default:
		return
	}
	if d.index == 0 {
		select {
		case a.sooner <- struct{}{}:
		default:
		}
	}
}

// Drop forgets k.
func (a *Agenda[K]) Drop(k K) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if d := a.of[k]; d != nil {
		heap.Remove(&a.dates, d.index)
		delete(a.of, k)
	}
}

// Next removes and returns the earliest key if it is due. Otherwise due is false, and wait is the time until it is due,
// or negative if the agenda is empty.
func (a *Agenda[K]) Next(now time.Time) (k K, wait time.Duration, due bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.dates) == 0 {
		return k, -1, false
	}
	if wait := a.dates[0].at.Sub(now); wait > 0 {
		return k, wait, false
	}
	k = heap.Pop(&a.dates).(*date[K]).what
	delete(a.of, k)
	return k, 0, true
}

// Sooner returns a channel that is signaled when a key may be due earlier than Next last reported.
func (a *Agenda[K]) Sooner() <-chan struct{} { return a.sooner }
