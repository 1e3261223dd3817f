package lowprio

import "sync"

// Crew does short jobs with a low priority. A thread for each would cost more than the job, so it keeps its threads, which it starts when
// they are first needed. Its methods may be called from any goroutine.
type Crew struct {
	jobs    chan func()
	places  chan struct{} // one for each thread
	closed  chan struct{}
	closing sync.Once
}

// NewCrew makes one that does up to size jobs at once.
func NewCrew(size int) *Crew {
	return &Crew{jobs: make(chan func()), places: make(chan struct{}, size), closed: make(chan struct{})}
}

// Go returns when a thread has taken the job.
func (c *Crew) Go(job func()) {
	select {
	case c.jobs <- job:
	case c.places <- struct{}{}:
		go c.work(job)
	}
}

func (c *Crew) work(job func()) {
	defer func() { <-c.places }()
	Enter()
	for {
		job()
		select {
		case job = <-c.jobs:
		case <-c.closed:
			return
		}
	}
}

// Close lets threads end when they have nothing to do. Later jobs are still done.
func (c *Crew) Close() { c.closing.Do(func() { close(c.closed) }) }
