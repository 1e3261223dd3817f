package tlsport

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// meetTimeout bounds the wait for the first byte of a connection, and the handshake.
const meetTimeout = 10 * time.Second

// Listener wraps ln with TLS, for a server that handles only plain connections.
func (p *Port) Listener(ln net.Listener) net.Listener { return &listener{ln, p} }

type listener struct {
	net.Listener
	port *Port
}

func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &lateConn{Conn: nc, port: l.port}, nil
}

// lateConn runs the handshake on the first read or write, because Accept must not wait for a client. It uses the
// deadlines of the underlying connection.
type lateConn struct {
	net.Conn
	port *Port
	once sync.Once
	err  error
	tls  atomic.Pointer[tls.Conn] // nil if the client uses plaintext; Close may be called at any time
}

func (c *lateConn) met() (net.Conn, error) {
	c.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), meetTimeout)
		defer cancel()
		secured, err := c.port.Secure(ctx, c.Conn)
		if conn, ok := secured.(*tls.Conn); ok {
			c.tls.Store(conn)
		}
		c.err = err
	})
	if conn := c.tls.Load(); conn != nil {
		return conn, c.err
	}
	return c.Conn, c.err
}

func (c *lateConn) Read(b []byte) (int, error) {
	conn, err := c.met()
	if err != nil {
		return 0, err
	}
	return conn.Read(b)
}

func (c *lateConn) Write(b []byte) (int, error) {
	conn, err := c.met()
	if err != nil {
		return 0, err
	}
	return conn.Write(b)
}

func (c *lateConn) Close() error {
	if conn := c.tls.Load(); conn != nil {
		return conn.Close()
	}
	return c.Conn.Close()
}

// IsTLS reports whether a connection of Listener uses TLS. That is known after its first read.
func IsTLS(nc net.Conn) bool {
	late, ok := nc.(*lateConn)
	return ok && late.tls.Load() != nil
}
