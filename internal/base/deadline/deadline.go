// Package deadline tracks many deadlines without a timer or goroutine each, so an idle partition, request or session
// costs only memory. A Queue calls a function at each deadline. An Agenda returns the due items to an owner that
// processes them one at a time.
package deadline

import (
	"container/heap"
	"context"
	"sync"
	"time"
)

// Queue calls functions at their deadlines. Create one with New.
type Queue struct {
	mu      sync.Mutex // guards the fields below
	entries dates[func()]
	expired bool          // everything is due
	next    time.Time     // when Run next wakes up. Stop does not update it, because most calls are stopped and each would wake Run
	wake    chan struct{} // buffered; signaled when something is due before next
}

// Entry is one pending call.
type Entry = date[func()]

// New makes a queue; its calls happen while Run runs.
func New() *Queue { return &Queue{wake: make(chan struct{}, 1)} }

// At arranges for call to run at or soon after t, on the queue's goroutine: it must not block.
func (q *Queue) At(t time.Time, call func()) *Entry {
	e := &Entry{at: t, what: call}
	q.mu.Lock()
	heap.Push(&q.entries, e)
	sooner := t.Before(q.next) || q.expired
	q.mu.Unlock()
	if sooner {
		select {
		case q.wake <- struct{}{}:
		default:
		}
	}
	return e
}

// Stop cancels e. It returns false if the call has already started. Stopping a nil entry does nothing.
func (q *Queue) Stop(e *Entry) bool {
	if e == nil {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if e.index < 0 {
		return false
	}
	heap.Remove(&q.entries, e.index)
	return true
}

// Expire makes all current and future entries due immediately.
func (q *Queue) Expire() {
	q.mu.Lock()
	q.expired = true
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Len is the number of pending calls.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.entries)
}

// Run makes the calls until ctx ends. Calls still pending then are never made.
func (q *Queue) Run(ctx context.Context) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(q.fireDue(time.Now()))
		select {
		case <-ctx.Done():
			return nil
		case <-q.wake:
		case <-timer.C:
		}
	}
}

// fireDue makes every call that is due and returns how long to sleep.
func (q *Queue) fireDue(now time.Time) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.entries) > 0 {
		e := q.entries[0]
		if wait := e.at.Sub(now); wait > 0 && !q.expired {
			q.next = e.at
			return wait
		}
		heap.Pop(&q.entries)
		q.mu.Unlock() // the call may use the queue
		e.what()
		q.mu.Lock()
	}
	q.next = now.Add(time.Hour)
	return time.Hour
}
