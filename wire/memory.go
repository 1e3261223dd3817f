package wire

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Buffers come in classes of powers of two, from 512 B to 4 MiB. Larger ones have their exact size: see largeChunks.
const (
	minClass = 9
	maxClass = 22
)

var chunkPools [maxClass + 1]sync.Pool

// chunk is a pooled buffer. Any holder of a reference may read it. Only its first owner writes to it, past the bytes
// that others can see.
type chunk struct {
	b      []byte
	refs   atomic.Int32
	paid   budget.Reservation // the reservation for b, held until the last release; empty for a reply
	poison bool               // overwrite b when the last reference goes (Options.Strict)
}

// newChunk returns a chunk with one reference and at least n bytes of unspecified content.
func newChunk(n int) *chunk {
	class := classFor(n)
	if class > maxClass {
		c := releasedLarge.take(n)
		c.refs.Store(1)
		return c
	}
	c, _ := chunkPools[class].Get().(*chunk)
	if c == nil {
		c = &chunk{b: make([]byte, 1<<class)}
	}
	c.refs.Store(1)
	return c
}

// chunkSize returns the memory that newChunk(n) allocates.
func chunkSize(n int) int {
	if class := classFor(n); class <= maxClass {
		return 1 << class
	}
	return n
}

func classFor(n int) int { return max(minClass, bits.Len(uint(max(n, 1)-1))) }

// shrunk copies b into a chunk of the right size, and releases c.
func (c *chunk) shrunk() *chunk {
	next := newChunk(len(c.b))
	next.b = append(next.b[:0], c.b...)
	c.release()
	return next
}

func (c *chunk) retain() { c.refs.Add(1) }

// release gives back one reference, and with the last one the memory.
func (c *chunk) release() {
	if c.refs.Add(-1) != 0 {
		return
	}
	if c.poison {
		poison(c.b)
		c.poison = false
	}
	c.paid.Release()
	// b may have been replaced by a larger slice, so return it to the largest class that it can serve.
	if cap(c.b) > 1<<maxClass {
		releasedLarge.put(c)
	} else if class := bits.Len(uint(cap(c.b))) - 1; class >= minClass {
		c.b = c.b[:1<<class]
		chunkPools[class].Put(c)
	}
}

// poison overwrites a released buffer with bytes that are invalid as lengths, to expose a use after release.
func poison(b []byte) {
	for i := range b {
		b[i] = 0xDB
	}
}
