package wire

import (
	"slices"
	"sync"
	"weak"
)

// maxLargeChunks bounds the search for a chunk. The oldest is forgotten first.
const maxLargeChunks = 32

var releasedLarge largeChunks

// largeChunks reuses released chunks above the largest class until the garbage collector frees them. Otherwise a few
// large requests cause a collection, which delays the requests of all tenants. A sync.Pool would keep the chunks through
// one collection, as megabytes of live heap that no budget counts.
type largeChunks struct {
	mu       sync.Mutex
	released []weak.Pointer[chunk] // oldest first
}

// take returns a chunk of n bytes. Its capacity is at most an eighth more, because budgets count only n.
func (l *largeChunks) take(n int) *chunk {
	if c := l.remove(n, n+n/8); c != nil {
		c.b = c.b[:n]
		return c
	}
	return &chunk{b: make([]byte, n)}
}

func (l *largeChunks) remove(leastBytes, mostBytes int) *chunk {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, p := range slices.Backward(l.released) {
		if c := p.Value(); c != nil && leastBytes <= cap(c.b) && cap(c.b) <= mostBytes {
			l.released = slices.Delete(l.released, i, i+1)
			return c
		}
	}
	return nil
}

func (l *largeChunks) put(c *chunk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.released) == maxLargeChunks {
		l.released = slices.Delete(l.released, 0, 1)
	}
	l.released = append(l.released, weak.Make(c))
}
