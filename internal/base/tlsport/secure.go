package tlsport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ErrPlain means that a client sent plaintext to a port that requires TLS.
var ErrPlain = errors.New("this port requires TLS, and the client used plaintext: Kafka clients need security.protocol=SSL, or SASL_SSL with authentication")

// Handshake is the first byte of TLS. As the first byte of a length it would announce 352 MiB.
const Handshake = 0x16

// Secure detects whether a client uses TLS and performs the handshake. It returns nc itself if the connection stays
// plaintext. After an error, nc is unusable. A plaintext client on a port that requires TLS is sent nothing, because
// some clients would read a TLS alert as a message length.
func (p *Port) Secure(ctx context.Context, nc net.Conn) (net.Conn, error) {
	first, err := FirstByte(ctx, nc)
	switch {
	case err != nil:
		return nil, err
	case first != Handshake && p.o.Plain:
		return nc, nil
	case first != Handshake:
		return nil, ErrPlain
	}
	raw, err := nc.(syscall.Conn).SyscallConn() // FirstByte has checked the type
	if err != nil {
		return nil, err
	}
	turn := &turnConn{Conn: nc, turns: p.turns}
	turn.take()
	conn := tls.Server(newPollConn(&gatherConn{Conn: turn}, raw), p.loaded.Load().config)
	err = conn.HandshakeContext(ctx)
	turn.give()
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// FirstByte waits for the first byte of a connection and returns it without consuming it.
func FirstByte(ctx context.Context, nc net.Conn) (byte, error) {
	socket, ok := nc.(syscall.Conn)
	if !ok {
		return 0, errors.New("the connection is no socket")
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	var first [1]byte
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) (done bool) {
		for {
			n, _, failed = unix.Recvfrom(int(fd), first[:], unix.MSG_PEEK)
			if !errors.Is(failed, unix.EINTR) {
				return !errors.Is(failed, unix.EAGAIN)
			}
		}
	})
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err != nil:
		return 0, err
	case failed != nil:
		return 0, os.NewSyscallError("recvfrom", failed)
	case n == 0:
		return 0, io.EOF
	}
	return first[0], nil
}

func newTurns() chan struct{} { return make(chan struct{}, runtime.GOMAXPROCS(0)) }

// turnConn limits handshakes to one per core, so that a burst of new connections does not delay requests. A handshake
// gives up its turn while it waits for its client.
type turnConn struct {
	net.Conn
	turns chan struct{}
	has   bool // owned by the handshake's goroutine; always false afterward
	over  bool
}

func (c *turnConn) take() { c.turns <- struct{}{}; c.has = true }

func (c *turnConn) give() {
	c.over = true
	if c.has {
		<-c.turns
		c.has = false
	}
}

func (c *turnConn) Read(b []byte) (int, error) {
	if c.over {
		return c.Conn.Read(b)
	}
	<-c.turns
	c.has = false
	defer c.take()
	return c.Conn.Read(b)
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *turnConn) NetConn() net.Conn { return c.Conn }

func parseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		block, text = pem.Decode(text)
		if block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, errNoCertificate
	}
	return all, nil
}
