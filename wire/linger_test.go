package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// plainAndTLS runs a test with and without TLS. The client has a small receive buffer, and the server a large send
// buffer.
func plainAndTLS(t *testing.T, handle func(*Request), test func(*testing.T, *testServer, *client)) {
	authority := testca.Authority(t, "test")
	config := &tls.Config{Certificates: []tls.Certificate{authority.Node(t).TLS()}, RootCAs: authority.Pool(), ServerName: "127.0.0.1"}
	for name, secured := range map[string]bool{"plain": false, "TLS": true} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, Options{Secure: func(_ context.Context, nc net.Conn) (net.Conn, Peer, error) {
				err := nc.(*net.TCPConn).SetWriteBuffer(200 << 10)
				if secured {
					nc = tls.Server(nc, config)
				}
				return nc, Peer{}, err
			}}, heartbeatAPI(handle))
			c := s.dial()
			if err := c.nc.(*net.TCPConn).SetReadBuffer(32 << 10); err != nil {
				t.Fatal(err)
			}
			if secured {
				c.nc = tls.Client(c.nc, config)
			}
			test(t, s, c)
		})
	}
}

func TestWriteToAServerThatHasStoppedFailsAtOnce(t *testing.T) {
	plainAndTLS(t, echo, func(t *testing.T, s *testServer, c *client) {
		c.send(heartbeats(0, 1))
		c.expectEcho(0, 1)
		s.finish()
		raw, err := innermost(c.nc).(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		until(t, "no reset comes", func() (reset bool) { return raw.Control(func(fd uintptr) { reset = isReset(fd) }) == nil && reset })
		if n, err := c.nc.Write(heartbeats(1, 2)); n != 0 || err == nil {
			t.Errorf("%d bytes are written: %v", n, err)
		}
		if _, err := c.nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a reader sees %v, want an orderly end", err)
		}
	})
}

// TestNewcomersAreReset matters because franz-go fails its buffered records if a connection is closed gracefully before
// its first response. ApiVersions does not count as one.
func TestNewcomersAreReset(t *testing.T) {
	expectReset := func(t *testing.T, c *client) {
		t.Helper()
		if _, err := c.next(); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("the client sees %v, want a reset", err)
		}
	}
	t.Run("by a stop", func(t *testing.T) {
		plainAndTLS(t, echo, func(t *testing.T, s *testServer, c *client) {
			c.send(frame(kmsg.NewPtrApiVersionsRequest(), 0))
			if _, err := c.next(); err != nil {
				t.Fatal(err)
			}
			s.finish()
			expectReset(t, c)
		})
	})
	t.Run("by a handler", func(t *testing.T) {
		plainAndTLS(t, func(r *Request) { r.Reset(errors.New("cut off")) }, func(t *testing.T, _ *testServer, c *client) {
			c.send(heartbeats(0, 1))
			expectReset(t, c)
		})
	})
}

func isReset(fd uintptr) bool {
	events := []unix.PollFd{{Fd: int32(fd)}}
	n, _ := unix.Poll(events, 0)
	return n > 0
}

// TestLastReplyOutlivesTheServer has the client read the last reply late, after sending more requests that are never
// handled.
func TestLastReplyOutlivesTheServer(t *testing.T) {
	const size = 150 << 10
	col := newCollector()
	plainAndTLS(t, col.handle, func(t *testing.T, s *testServer, c *client) {
		c.send(heartbeats(0, 1))
		r := col.next(t)
		s.stop()
		c.send(heartbeats(1, 2))
		r.ReplyParts([]Part{{Bytes: make([]byte, size)}}, func() {})
		s.finish()
		if reply, err := c.next(); err != nil || len(reply) < size {
			t.Errorf("a reply of %d bytes: %v", len(reply), err)
		}
	})
}
