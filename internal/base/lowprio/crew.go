package lowprio

import "sync"

// Crew runs short jobs at a low priority. It starts its threads on demand and keeps them, because a new thread would
// cost more than a job. Its methods may be called from any goroutine.
type Crew struct {
	jobs    chan func()
	places  chan struct{} // one for each thread
	closed  chan struct{}
	closing sync.Once
}

// NewCrew returns a Crew that runs up to size jobs at once.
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

// Close lets idle threads exit. Later jobs still run.
func (c *Crew) Close() { c.closing.Do(func() { close(c.closed) }) }
