package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/internal/base/tlsport"
)

// A cluster moves to TLS one node at a time, so a node with a certificate can allow plaintext for a while
// (Options.AllowPlaintext). It then accepts both, dials with TLS first, and falls back only if the other end does not
// answer in TLS. A rejected certificate never causes a fallback. TLS is chosen before the hello, so these rules are the
// same for every kind of connection.

var (
	errNoPeerTLS     = errors.New("the peer uses TLS, and this node has no --peer-tls-cert yet")
	errPlaintextPeer = errors.New("the peer does not use TLS; --peer-tls optional allows that during a migration")
)

// SetTLS replaces the certificate and the CAs of a port that has TLS. It closes the connections whose other end the
// new CAs reject. An expiry closes none, because it would cut off a cluster that has just missed a renewal.
func (p *Peers) SetTLS(config *tls.Config) {
	p.security.Store(config)
	for _, conn := range p.secured.all() {
		shown := conn.secured.ConnectionState().PeerCertificates // this waits for a handshake in progress
		if len(shown) == 0 {
			continue
		}
		if _, err := tlsport.Verify(config, shown, conn.opened); err != nil {
			p.logger.Warn("closing a peer connection whose certificate is no longer trusted", "remote", conn.RemoteAddr(), "err", err)
			_ = conn.Close()
		}
	}
}

// startTLS wraps a connection with tls.Client or tls.Server, so that SetTLS can find it.
func (p *Peers) startTLS(conn net.Conn, side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) *tls.Conn {
	below := &ownedConn{Conn: conn, set: &p.secured, opened: time.Now()}
	below.secured = side(below, config)
	p.secured.insert(below)
	return below.secured
}

// RequireTLS stops allowing plaintext, and closes the existing plaintext connections.
func (p *Peers) RequireTLS() {
	p.mixed.Store(false)
	p.plaintext.close()
}

// ProbeTLS returns nil if a node of this cluster accepts a TLS connection at address. The port must have TLS.
func (p *Peers) ProbeTLS(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := p.openTLS(ctx, address)
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	_, err = p.sayHello(conn, deadline, kindKafka, identity{})
	_ = conn.Close() // the hello has already shown the result
	return err
}

// isTLS reports whether the two ends have authenticated each other by certificates, so that they need not prove a key.
func isTLS(conn net.Conn) bool {
	_, ok := conn.(*tls.Conn)
	return ok
}

// secure returns the connection to read a hello from. The caller closes it, also after an error.
func (p *Peers) secure(conn net.Conn) (net.Conn, error) {
	config := p.security.Load()
	if config == nil {
		return conn, nil
	}
	if p.mixed.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), helloTimeout)
		defer cancel()
		first, err := tlsport.FirstByte(ctx, conn)
		if err != nil {
			return conn, fmt.Errorf("read hello: %w", err)
		}
		if first != tlsport.Handshake {
			return p.plaintext.add(conn), nil
		}
	}
	return p.startTLS(conn, tls.Server, config), nil
}

// open connects to a peer port, with TLS if both ends have it.
func (p *Peers) open(ctx context.Context, address string) (net.Conn, error) {
	if p.security.Load() == nil {
		return p.connect(ctx, "tcp", address)
	}
	conn, err := p.openTLS(ctx, address)
	// A node without TLS closes the connection with unread bytes, and the reset can overtake its response.
	noTLS := errors.Is(err, errPlaintextPeer) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	if !noTLS || !p.mixed.Load() {
		return conn, err
	}
	conn, err = p.connect(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return p.plaintext.add(conn), nil
}

func (p *Peers) openTLS(ctx context.Context, address string) (net.Conn, error) {
	conn, err := p.connect(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	config := p.security.Load().Clone()
	if host, _, err := net.SplitHostPort(address); err == nil && config.ServerName == "" {
		config.ServerName = host
	}
	secured := p.startTLS(conn, tls.Client, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = secured.Close() // the handshake's error is more useful
		if _, notTLS := errors.AsType[tls.RecordHeaderError](err); notTLS {
			err = errPlaintextPeer
		}
		return nil, fmt.Errorf("peer %s: %w", address, err)
	}
	return secured, nil
}
