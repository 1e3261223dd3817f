package tlsport

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// pollConn sits below a tls.Conn, which returns one record of at most 16 KiB for each Read. It lets a reader go on to
// the records that have already arrived, so that it answers their requests with one write.
type pollConn struct {
	*gatherConn
	raw syscall.RawConn

	// The fields below belong to the goroutine that reads.
	polling bool
	into    []byte
	got     int
	tryRead func(fd uintptr) bool // bound once
}

func newPollConn(below *gatherConn, raw syscall.RawConn) *pollConn {
	c := &pollConn{gatherConn: below, raw: raw}
	c.tryRead = func(fd uintptr) bool {
		c.got, _ = unix.Read(int(fd), c.into)
		return true
	}
	return c
}

// Poll sets whether Read returns a timeout instead of waiting. A tls.Conn can go on after a timeout, also within a record.
func (c *pollConn) Poll(on bool) { c.polling = on }

func (c *pollConn) Read(p []byte) (int, error) {
	if !c.polling {
		return c.gatherConn.Read(p)
	}
	c.into, c.got = p, 0
	err := c.raw.Read(c.tryRead)
	c.into = nil
	if err == nil && c.got <= 0 {
		err = os.ErrDeadlineExceeded // the next Read that waits finds the end of the stream, or why it failed
	}
	return max(c.got, 0), err
}
