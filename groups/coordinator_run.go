package groups

import (
	"context"
	"sync"
	"time"
)

// Run drives deadlines, saves, the loading of newly owned shards, and offset expiry until ctx ends. When it returns,
// every waiting request has received a response. Call it only once.
func (c *Coordinator) Run(ctx context.Context) error {
	c.persister.start(ctx)
	var others sync.WaitGroup
	others.Go(func() { c.loadLoop(ctx) })
	others.Go(func() { c.sweepLoop(ctx) })
	c.tickLoop(ctx)
	others.Wait()
	c.close()
	return nil
}

// tickLoop ticks each group at its deadline.
func (c *Coordinator) tickLoop(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		e, wait, due := c.timers.Next(c.opts.Now())
		if due {
			c.tick(e)
			continue
		}
		if wait >= 0 {
			timer.Reset(wait)
		} else {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
		case <-c.timers.Sooner():
		case <-timer.C:
		}
	}
}

// schedule arranges for g, the group of e, to be ticked no later than its deadline. A heartbeat extends the deadline
// without updating the agenda, so the tick comes early and schedules the next one. A heartbeat therefore costs nothing
// here, and a group costs one tick per session timeout.
func (c *Coordinator) schedule(e *entry, g *group) {
	if at := g.deadline(); !at.IsZero() {
		c.timers.Add(e, at)
	}
}

func (c *Coordinator) tick(e *entry) {
	e.mu.Lock()
	if e.gone {
		e.mu.Unlock()
		return
	}
	var fx effects
	before := e.g.state
	c.refreshLocked(e)
	e.g.tick(c.opts.Now(), &fx)
	c.unlock(e, before, &fx)
}

// close responds to all waiting requests. It is called after Run's context has ended.
func (c *Coordinator) close() {
	c.closed.Store(true)
	c.persister.stop()
	for _, e := range c.loaded() { // the list is complete, because nothing is added once closed is set
		c.drop(e, errClosed)
	}
}

// loaded returns the groups in memory.
func (c *Coordinator) loaded() []*entry {
	var all []*entry
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		for _, e := range s.groups {
			all = append(all, e)
		}
		s.mu.Unlock()
	}
	return all
}

// Forget drops the groups of a deleted tenant from memory, so that they cannot be saved under a new tenant of the same
// name.
func (c *Coordinator) Forget(tenant string) {
	for _, e := range c.loaded() {
		if e.key.tenant == tenant {
			c.drop(e, errClosed)
		}
	}
}
