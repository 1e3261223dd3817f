package localsocket

import (
	"net"
	"sync"
)

// One returns a listener that accepts one connection, and closes when that connection does.
func One(nc net.Conn) net.Listener {
	l := &one{nc: nc, ended: make(chan struct{}), waiting: make(chan net.Conn, 1)}
	l.waiting <- &lastConn{nc, l}
	return l
}

type one struct {
	nc      net.Conn
	once    sync.Once
	ended   chan struct{}
	waiting chan net.Conn
}

func (l *one) Accept() (net.Conn, error) {
	select {
	case nc := <-l.waiting:
		return nc, nil
	case <-l.ended:
		return nil, net.ErrClosed
	}
}

func (l *one) Addr() net.Addr { return l.nc.LocalAddr() }

func (l *one) Close() error {
	l.once.Do(func() { close(l.ended) })
	return l.nc.Close()
}

// lastConn closes its listener when it is closed.
type lastConn struct {
	net.Conn
	l *one
}

func (c *lastConn) Close() error { return c.l.Close() }
