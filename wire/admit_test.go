package wire

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

func connectionPool(limit int64) *budget.Pool {
	return budget.New(budget.Options{}).NewPool("connections", limit)
}

// from dials the server from a loopback address, and reports whether a request is answered.
func (s *testServer) from(t *testing.T, ip string) (net.Conn, bool) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	nc, err := dialer.Dial("tcp", s.addr)
	if err != nil {
		return nil, false // the reset may come first
	}
	c := newClient(t, nc)
	_ = nc.SetDeadline(time.Now().Add(patience))
	c.trySend(heartbeats(0, 1))
	_, err = c.tryReceive(heartbeat(), 0)
	return nc, err == nil
}

func TestAddressLeavesConnectionsToOthers(t *testing.T) {
	pool := connectionPool(8)
	s := startServer(t, Options{Connections: pool}, heartbeatAPI(echo))
	var served []net.Conn
	for range 8 {
		if nc, ok := s.from(t, "127.0.0.1"); ok {
			served = append(served, nc)
		}
	}
	other, ok := s.from(t, "127.0.0.2")
	if len(served) != 6 || !ok {
		t.Fatalf("one address has %d of 8 connections, want 6; another is served: %t", len(served), ok)
	}
	for _, nc := range append(served, other) {
		nc.Close()
	}
	until(t, "descriptors are not returned", func() bool { return pool.Used() == 0 })
}

func TestUnauthenticatedConnectionIsReplaced(t *testing.T) {
	pool := connectionPool(4)
	s := startServer(t, Options{Connections: pool, LoginFirst: true}, heartbeatAPI(echo))
	guests := func(n int) func() bool {
		return func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return len(s.guests) == n && len(s.conns) == n
		}
	}
	oldest := s.dial()
	s.dial()
	s.dial()
	until(t, "three connections do not wait to authenticate", guests(3))
	s.dial()
	oldest.gone()
	until(t, "the new connection has not taken the place", guests(3))
	if pool.Used() != 3 {
		t.Errorf("%d descriptors are reserved for 3 connections", pool.Used())
	}
}

func TestUnixSocketIsServedAtTheLimit(t *testing.T) {
	none := func() int { return 0 }
	s := newTestServer(t, Options{MaxConnections: none, Connections: connectionPool(0)}, heartbeatAPI(echo))
	ln, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	s.serveUntilEnd(t, ln)
	nc, err := net.Dial("unix", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t, nc)
	c.send(heartbeats(0, 1))
	c.expectEcho(0, 1)
}
