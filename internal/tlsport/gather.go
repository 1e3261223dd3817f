package tlsport

import (
	"net"
	"sync"
	"sync/atomic"
)

// gatherBytes is the most that is sent at once: eight full records with their headers and tags.
const gatherBytes = 129 << 10

var gatherBuffers = sync.Pool{New: func() any { return new([gatherBytes]byte) }}

// gatherConn lies below a tls.Conn, which writes each record of 16 KiB by itself, and sends the records of one large
// write together. The system calls cost more than the copy. It holds a buffer only during such a write.
type gatherConn struct {
	net.Conn
	expected atomic.Int64 // bytes still to come

	// The tls.Conn never writes from two goroutines at once.
	buffer *[gatherBytes]byte
	held   int
}

// Gather announces that the tls.Conn is about to write n bytes. Records are longer than their content, so the last one
// at the latest completes n, and nothing is left in the buffer when that write returns.
func (c *gatherConn) Gather(n int) { c.expected.Store(int64(n)) }

func (c *gatherConn) Write(record []byte) (int, error) {
	last := c.expected.Add(-int64(len(record))) <= 0
	if c.buffer == nil {
		if last {
			return c.Conn.Write(record)
		}
		c.buffer = gatherBuffers.Get().(*[gatherBytes]byte)
	}
	var err error
	for rest := record; len(rest) > 0 && err == nil; {
		n := copy(c.buffer[c.held:], rest)
		c.held, rest = c.held+n, rest[n:]
		if c.held == gatherBytes || last && len(rest) == 0 {
			_, err = c.Conn.Write(c.buffer[:c.held])
			c.held = 0
		}
	}
	if last || err != nil {
		gatherBuffers.Put(c.buffer)
		c.buffer = nil
	}
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// NetConn is the connection below, as tls.Conn has it.
func (c *gatherConn) NetConn() net.Conn { return c.Conn }
