package shard

import (
	"context"
	"sync"
	"sync/atomic"
)

// progress tells a coordinator whether this node is working on its search, or is stuck on a disk or in the queue. Every loop of a
// search checks its context at short intervals, so those checks count as its steps.
type progress struct {
	running sync.Map // message.SearchRequest.Now by *execution
}

// track reports the steps of e until done is called.
func (p *progress) track(now int64, e *execution) (done func()) {
	p.running.Store(e, now)
	return func() { p.running.Delete(e) }
}

// of returns the steps of the running searches that have a value of Now.
func (p *progress) of(now int64) (steps int64) {
	for e, its := range p.running.Range {
		if its == now {
			steps += e.(*execution).steps.Load()
		}
	}
	return steps
}

// counting returns a context whose checks count as steps of e.
func (e *execution) counting(ctx context.Context) context.Context {
	e.steps.Add(1)
	return countingContext{ctx, &e.steps}
}

type countingContext struct {
	context.Context
	steps *atomic.Int64
}

func (c countingContext) Err() error {
	c.steps.Add(1)
	return c.Context.Err()
}
