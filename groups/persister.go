package groups

import (
	"context"
	"sync"
)

// persister carries out operations on the Store, several at a time. A group has at most one in flight, so its
// operations come one after another, and the queue holds no more than one for each group. Workers exist while
// there is work.
type persister struct {
	limit int
	do    func(context.Context, job)

	mu      sync.Mutex // guards the fields below
	ctx     context.Context
	jobs    []job
	workers int
	stopped bool           // no more workers may start
	wg      sync.WaitGroup // the workers
}

type job struct {
	entry *entry
	op    *operation
}

// start lets workers run until ctx ends. Jobs that were enqueued earlier start now.
func (p *persister) start(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ctx = ctx
	for range p.jobs {
		p.spawnLocked()
	}
}

func (p *persister) enqueue(j job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jobs = append(p.jobs, j)
	p.spawnLocked()
}

func (p *persister) spawnLocked() {
	if p.ctx == nil || p.stopped || p.workers >= p.limit {
		return
	}
	p.workers++
	p.wg.Go(p.work)
}

func (p *persister) work() {
	for {
		j, ok := p.take()
		if !ok {
			return
		}
		p.do(p.ctx, j)
	}
}

// take returns the next job, or false if the calling worker should exit.
func (p *persister) take() (job, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.jobs) == 0 || p.ctx.Err() != nil {
		p.workers--
		return job{}, false
	}
	j := p.jobs[0]
	p.jobs[0] = job{}
	p.jobs = p.jobs[1:]
	if len(p.jobs) == 0 {
		p.jobs = nil
	}
	return j, true
}

// stop waits for all workers to exit. The context given to start must have ended. Jobs that have not begun are dropped.
func (p *persister) stop() {
	p.mu.Lock()
	p.stopped = true
	p.mu.Unlock()
	p.wg.Wait()
}
