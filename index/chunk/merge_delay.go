package chunk

import (
	"sync"
	"time"
)

// While the index works through a backlog, a chunk fills within seconds, and sealing it merges all its segments. Earlier
// merges are wasted, and would take a sixth of the indexing CPU. So each such batch delays Bleve's merges.
const (
	backlogDelay = 5 * time.Second // below parkAfter, so that a chunk is merged before it is closed
	// requestTime is the time that a request to merge everything has to reach Bleve before the delay ends. Bleve then
	// serves the request before it plans its own merges. A late request only costs CPU.
	requestTime = 20 * time.Millisecond
)

// mergeDelay pauses the merger of one index. The zero value is no delay.
type mergeDelay struct {
	mu    sync.Mutex // guards the fields below
	until time.Time
	moved chan struct{} // closed when until changes; nil if the merger does not wait
}

// set delays merges for d from now, in place of any earlier delay.
func (m *mergeDelay) set(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.until = time.Now().Add(d)
	if m.moved != nil {
		close(m.moved)
		m.moved = nil
	}
}

// endAfter shortens a delay to d.
func (m *mergeDelay) endAfter(d time.Duration) {
	if left, _ := m.left(); left > d {
		m.set(d)
	}
}

func (m *mergeDelay) left() (time.Duration, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	left := time.Until(m.until)
	if left > 0 && m.moved == nil {
		m.moved = make(chan struct{})
	}
	return left, m.moved
}

// wait returns when the delay is over.
func (m *mergeDelay) wait() {
	for left, moved := m.left(); left > 0; left, moved = m.left() {
		select {
		case <-moved:
		case <-time.After(left):
		}
	}
}
