package wire

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// Throttle sets the response's throttle time to d, and stops reading from the connection for that long, whatever the
// client does. Session.MaxThrottle bounds it. With several calls, the longest applies. Call it only inside Handle,
// before responding.
func (r *Request) Throttle(d time.Duration) {
	if most := r.Session.MaxThrottle; most > 0 {
		d = min(d, most)
	}
	if d > r.throttle {
		r.throttle = d
		r.conn.muted = time.Now().Add(d)
	}
}

// ThrottleMillis returns the throttle time for the response. A handler that encodes its own body must include it.
func (r *Request) ThrottleMillis() int32 {
	return int32((r.throttle + time.Millisecond - 1) / time.Millisecond)
}

// rest pauses reading from the connection for as long as a handler requested. If the peer disconnects in the meantime,
// its remaining data is read immediately, so that a dead connection does not hold resources.
func (c *conn) rest() {
	until := c.muted
	c.muted = time.Time{}
	c.port.metrics.throttles.Inc()
	if raw := rawConn(innermost(c.nc)); raw != nil {
		c.setReadDeadline(until)
		_ = raw.Read(hungUp) // returns at the deadline or when the connection closes, which the next read reports
		c.lastRead = time.Now()
		return
	}
	var gone <-chan struct{}
	if inMemory, ok := c.nc.(interface{ HungUp() <-chan struct{} }); ok {
		gone = inMemory.HungUp()
	}
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	select {
	case <-gone:
	case <-t.C:
	case <-c.readCtx.Done():
	}
	c.lastRead = time.Now()
}

// hungUp reports whether the peer has closed the connection with this descriptor.
func hungUp(fd uintptr) bool {
	events := []unix.PollFd{{Fd: int32(fd), Events: peerClosed}}
	n, err := unix.Poll(events, 0)
	return n > 0 && err == nil
}

// innermost returns the connection beneath all wrappers.
func innermost(nc net.Conn) net.Conn {
	for wrapped, ok := nc.(interface{ NetConn() net.Conn }); ok; wrapped, ok = nc.(interface{ NetConn() net.Conn }) {
		nc = wrapped.NetConn()
	}
	return nc
}
