package tlsport

import (
	"net"
	"sync"
	"sync/atomic"
)

// The most that is sent at once: 8 or 32 full records with their headers and tags. Each write wakes the receiver, so the
// large buffer saves a tenth of the CPU of a fetch.
const (
	gatherBytes      = 129 << 10
	largeGatherBytes = 4 * gatherBytes
)

var (
	gatherBuffers      = sync.Pool{New: func() any { return new([gatherBytes]byte) }}
	largeGatherBuffers = sync.Pool{New: func() any { return new([largeGatherBytes]byte) }}
	// largeGathers has a token for each large buffer in use, because a client that stops reading keeps its buffer.
	largeGathers = make(chan struct{}, 16)
)

// gatherConn sits below a tls.Conn, which writes each record of 16 KiB by itself, and sends the records of one large
// response together. The system calls cost more than the copy. It holds a buffer only during such a response.
type gatherConn struct {
	net.Conn
	expected atomic.Int64 // bytes still to come

	mu     sync.Mutex // guards the fields below against Close; the tls.Conn never writes from two goroutines at once
	buffer []byte
	closed bool
}

// Gather announces that the tls.Conn is about to write n bytes, in one write or several. Records are longer than their
// content, so the last one at the latest completes n, and then nothing is left in the buffer.
func (c *gatherConn) Gather(n int) { c.expected.Store(int64(n)) }

func (c *gatherConn) Write(record []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := c.expected.Add(-int64(len(record)))
	last := left <= 0
	if c.buffer == nil {
		if last || c.closed {
			return c.Conn.Write(record)
		}
		c.buffer = gatherBuffer(left)
	}
	var err error
	for rest := record; len(rest) > 0 && err == nil; {
		n := min(len(rest), cap(c.buffer)-len(c.buffer))
		c.buffer, rest = append(c.buffer, rest[:n]...), rest[n:]
		if len(c.buffer) == cap(c.buffer) || last && len(rest) == 0 {
			_, err = c.Conn.Write(c.buffer)
			c.buffer = c.buffer[:0]
		}
	}
	if last || err != nil {
		c.releaseLocked()
	}
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// Close also returns the buffer of a response that was abandoned.
func (c *gatherConn) Close() error {
	err := c.Conn.Close() // ends a Write that holds the lock
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.releaseLocked()
	return err
}

// gatherBuffer returns an empty buffer for a response of n bytes.
func gatherBuffer(n int64) []byte {
	if n > gatherBytes {
		select {
		case largeGathers <- struct{}{}:
			return largeGatherBuffers.Get().(*[largeGatherBytes]byte)[:0]
		default:
		}
	}
	return gatherBuffers.Get().(*[gatherBytes]byte)[:0]
}

func (c *gatherConn) releaseLocked() {
	switch whole := c.buffer[:cap(c.buffer)]; len(whole) {
	case gatherBytes:
		gatherBuffers.Put((*[gatherBytes]byte)(whole))
	case largeGatherBytes:
		largeGatherBuffers.Put((*[largeGatherBytes]byte)(whole))
		<-largeGathers
	}
	c.buffer = nil
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *gatherConn) NetConn() net.Conn { return c.Conn }
