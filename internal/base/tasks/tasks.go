// Package tasks lets a node wait for the short-lived work of its requests before it closes the resources that the work
// uses.
package tasks

import "sync"

// Group tracks running tasks. The zero value is ready to use.
type Group struct {
	mu      sync.Mutex // guards stopped, and Add against Wait
	stopped bool       // no more work
	running sync.WaitGroup
}

// Go runs work in a new goroutine. After Stop it does nothing, because the request's connection is closed by then.
func (g *Group) Go(work func()) {
	if g.Enter() {
		go func() {
			defer g.Leave()
			work()
		}()
	}
}

// Enter makes Stop wait until the caller calls Leave. It returns false after Stop.
func (g *Group) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return false
	}
	g.running.Add(1)
	return true
}

// Leave ends what Enter began.
func (g *Group) Leave() { g.running.Done() }

// Stop rejects new tasks, calls hurry to cancel those that are waiting, and returns when all tasks have finished.
func (g *Group) Stop(hurry func()) {
	g.mu.Lock()
	g.stopped = true
	g.mu.Unlock()
	hurry()
	g.running.Wait()
}
