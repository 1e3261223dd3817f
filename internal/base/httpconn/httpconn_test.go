package httpconn

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// testServer takes the tenant of a request from its path, and answers /hang only when its connection ends.
type testServer struct {
	t       *testing.T
	address string
	node    *budget.Node
	limiter *Limiter
	hanging chan struct{}
}

func serve(t *testing.T, limit int) *testServer {
	s := &testServer{t: t, hanging: make(chan struct{}, 100)}
	s.node = budget.New(budget.Options{Process: budget.Process{MemoryBytes: 16 << 20}})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		SetTenant(r, r.URL.Path)
		if r.URL.Path == "/hang" {
			s.hanging <- struct{}{}
			<-r.Context().Done()
		}
	}))
	s.limiter = New(s.node, limit)
	server.Listener = s.limiter.Attach(server.Config, server.Listener)
	server.Start()
	t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	return s
}

func (s *testServer) dial() net.Conn {
	nc, err := net.Dial("tcp", s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(time.Minute))
	return nc
}

// awaitIdle waits until no connection is active. The server reports that only after its client has the response.
func (s *testServer) awaitIdle() {
	active := func() (n int) {
		s.limiter.mu.Lock()
		defer s.limiter.mu.Unlock()
		for _, h := range s.limiter.owners {
			n += h.active.Len()
		}
		return n
	}
	for began := time.Now(); active() > 0; time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			s.t.Fatal("a connection stays active")
		}
	}
}

func send(nc net.Conn, path string) { fmt.Fprintf(nc, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path) }

func answered(nc net.Conn, path string) bool {
	send(nc, path)
	response, err := http.ReadResponse(bufio.NewReader(nc), nil)
	return err == nil && response.StatusCode == http.StatusOK
}

func TestLargestOwnerLosesConnections(t *testing.T) {
	const limit = 8
	for name, hold := range map[string]func(*testServer, net.Conn){
		"silent": func(*testServer, net.Conn) {},
		"idle":   func(s *testServer, nc net.Conn) { answered(nc, "/greedy"); s.awaitIdle() },
		"active": func(s *testServer, nc net.Conn) { send(nc, "/hang"); <-s.hanging },
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, limit)
			other := s.dial()
			answered(other, "/other")
			s.awaitIdle()
			var held []net.Conn
			for range 5 * limit {
				held = append(held, s.dial())
				hold(s, held[len(held)-1])
			}
			if !answered(s.dial(), "/healthz") || !answered(other, "/other") {
				t.Error("a health check or another tenant is not answered")
			}
			for i, nc := range held[:3*limit] {
				if _, err := nc.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
					t.Fatalf("connection %d is still open: %v", i, err)
				}
			}
		})
	}
}

func TestNewConnectionsOutliveABurst(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		conn   *conn
		closed bool
	}{
		"new":                  {&conn{accepted: now}, false},
		"silent for too long":  {&conn{accepted: now.Add(-grace)}, true},
		"new, of known tenant": {&conn{accepted: now, owner: owner{known: true}}, true},
	} {
		var h holding
		h.idle.PushBack(c.conn)
		if closed := h.victim(now) != nil; closed != c.closed {
			t.Errorf("%s: closed is %v", name, closed)
		}
	}
}

func TestLargeHeadersNeedMemory(t *testing.T) {
	s := serve(t, 8)
	if !answered(s.dial(), "/?q="+strings.Repeat("a", 64<<10)) {
		t.Error("a URL that fits into the budget is not answered")
	}
	if answered(s.dial(), "/?q="+strings.Repeat("a", 512<<10)) {
		t.Errorf("a URL of 512 KiB is answered with a budget of %d bytes", s.node.Memory.Limit())
	}
}
