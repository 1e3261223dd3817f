package console

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/security/authz"
)

// maxResponse bounds a Kafka response to what the peer port carries, on whichever node it is made.
const maxResponse = 4 << 20

// Listener returns the connections on which this node serves Kafka requests to the console. They are in memory, and
// each carries one request. The Kafka server must accept them, with the identity that CallerOf returns.
func (c *Console) Listener() net.Listener { return c.pipes }

// CallerOf returns the authenticated user behind a connection of a Listener.
func CallerOf(nc net.Conn) (who authz.Caller, ok bool) {
	p, ok := nc.(*pipe)
	if !ok {
		return who, false
	}
	return p.who, true
}

type pipe struct {
	net.Conn
	who  authz.Caller
	done chan struct{}
}

// HungUp lets the Kafka server end a throttled connection as soon as its one request is over.
func (p *pipe) HungUp() <-chan struct{} { return p.done }

// RemoteAddr is that of the browser, for ACLs that name a host and for the audit log.
func (p *pipe) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.who.Address, 0))
}

type pipeListener struct {
	waiting chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{waiting: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept implements net.Listener, as do the next two.
func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.waiting:
		return nc, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: clientID} }

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// exchange sends a request with its length prefix, and returns the response without it.
func (l *pipeListener) exchange(
	ctx context.Context, who authz.Caller, frame []byte, memory *budget.Meter,
) ([]byte, error) {
	near, far := net.Pipe()
	served := &pipe{far, who, make(chan struct{})}
	defer close(served.done)
	defer near.Close()
	select {
	case l.waiting <- served:
	case <-l.closed:
		return nil, refuse(http.StatusServiceUnavailable, "the node is stopping")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer context.AfterFunc(ctx, func() { _ = near.Close() })()
	var length [4]byte
	if _, err := near.Write(frame); err != nil {
		return nil, closedEarly(ctx)
	}
	if _, err := io.ReadFull(near, length[:]); err != nil {
		return nil, closedEarly(ctx)
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > maxResponse {
		return nil, refuse(http.StatusRequestEntityTooLarge,
			"the response has %d bytes, and the console reads at most %d: use the command line", size, maxResponse)
	}
	if err := memory.Add(int64(size)); err != nil {
		return nil, err
	}
	response := make([]byte, size)
	if _, err := io.ReadFull(near, response); err != nil {
		return nil, closedEarly(ctx)
	}
	return response, nil
}

// closedEarly explains a closed connection, which is how the Kafka server enforces most limits.
func closedEarly(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("wait for a Kafka response: %w", err)
	}
	return refuse(http.StatusTooManyRequests,
		"the broker rejected the request at a limit on connections or memory; its log has the reason")
}
