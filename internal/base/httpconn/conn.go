package httpconn

import (
	"container/list"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// conn is an accepted connection.
type conn struct {
	net.Conn
	limiter  *Limiter
	accepted time.Time

	// guarded by Limiter.mu
	owner       owner
	active      bool          // a request has been read and is not answered yet
	place       *list.Element // nil once it is closed
	headerBytes int64         // read since it was last active
	headers     budget.Reservation
}

// localAddr lets a request or a wrapping connection find its conn.
type localAddr struct {
	net.Addr
	conn *conn
}

func connOf(local net.Addr) *conn {
	a, _ := local.(localAddr)
	return a.conn
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// SyscallConn implements syscall.Conn, which is needed to peek at the first byte and detect TLS.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// CloseWrite lets net/http deliver an error to a client that is still sending its body.
func (c *conn) CloseWrite() error {
	if socket, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return socket.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Read reserves memory for unusually large headers, which net/http parses before any handler can.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if c.active || c.place == nil {
		return n, err
	}
	c.headerBytes += int64(n)
	if full := c.headers.Grow(headerByteCost*(c.headerBytes-freeHeaderBytes) - c.headers.Size()); full != nil {
		return 0, full
	}
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.limiter.mu.Lock()
	c.unlistLocked()
	c.headers.Release()
	c.limiter.mu.Unlock()
	return c.Conn.Close()
}

func (c *conn) setActive(active bool) {
	c.move(func() {
		c.active, c.headerBytes = active, 0
		if !active {
			c.headers.Release()
		}
	})
}

// move applies a change and moves c to the matching list, unless c is closed.
func (c *conn) move(change func()) {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if c.place != nil {
		c.unlistLocked()
		change()
		c.listLocked()
	}
}

func (c *conn) listLocked() {
	l := c.limiter
	h := l.owners[c.owner]
	if h == nil {
		h = &holding{}
		l.owners[c.owner] = h
	}
	c.place = c.in(h).PushBack(c)
	l.count++
}

func (c *conn) unlistLocked() {
	if c.place == nil {
		return
	}
	l := c.limiter
	h := l.owners[c.owner]
	c.in(h).Remove(c.place)
	if h.len() == 0 {
		delete(l.owners, c.owner)
	}
	c.place = nil
	l.count--
}

func (c *conn) in(h *holding) *list.List {
	if c.active {
		return &h.active
	}
	return &h.idle
}
