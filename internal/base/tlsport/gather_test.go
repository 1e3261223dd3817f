package tlsport

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

type countingConn struct {
	net.Conn
	writes int
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes++
	return c.Conn.Write(b)
}

// TestGatheredWritesArriveWhole: the client must get all of a write without a later one, whatever its length.
func TestGatheredWritesArriveWhole(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	testutil.Must(t, far.SetDeadline(time.Now().Add(time.Minute)))
	ca, socket := testca.Authority(t, "ca"), &countingConn{Conn: near}
	below := &gatherConn{Conn: socket}
	server := tls.Server(below, &tls.Config{
		Certificates: []tls.Certificate{ca.Node(t).TLS()}, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	})
	client := tls.Client(far, &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"})
	done := make(chan error, 1)
	go func() { done <- server.Handshake() }()
	testutil.Must(t, client.Handshake())
	testutil.Must(t, <-done)

	const record = 16 << 10
	for _, c := range []struct{ bytes, writes int }{
		{1, 1}, {record, 1}, {record + 100, 1}, {8 * record, 1}, {32 * record, 1}, {33 * record, 2}, {64 * record, 2},
		{2*record + 1, 2}, // the headers of two records already complete the count
	} {
		sent, got := make([]byte, c.bytes), make([]byte, c.bytes)
		_, _ = rand.Read(sent)
		socket.writes = 0
		go func() {
			below.Gather(len(sent))
			_, err := server.Write(sent)
			done <- err
		}()
		_, err := io.ReadFull(client, got)
		testutil.Must(t, err)
		testutil.Must(t, <-done)
		if !bytes.Equal(got, sent) || socket.writes != c.writes || below.buffer != nil {
			t.Errorf("%d bytes: intact %t, %d writes (want %d), buffer kept %t",
				c.bytes, bytes.Equal(got, sent), socket.writes, c.writes, below.buffer != nil)
		}
	}
}

// TestLargeBuffersAreBounded: stalled responses hold only so many large buffers, and return them when they are closed.
func TestLargeBuffersAreBounded(t *testing.T) {
	var stalled []*gatherConn
	large := 0
	for range 2 * cap(largeGathers) {
		near, far := net.Pipe()
		defer far.Close()
		c := &gatherConn{Conn: near}
		c.Gather(1 << 20)
		_, err := c.Write(make([]byte, 100))
		testutil.Must(t, err)
		stalled = append(stalled, c)
		if cap(c.buffer) == largeGatherBytes {
			large++
		}
	}
	for _, c := range stalled {
		testutil.Must(t, c.Close())
		if _, err := c.Write(make([]byte, 100)); err == nil {
			t.Error("a write after Close succeeded")
		}
	}
	if large != cap(largeGathers) || len(largeGathers) != 0 {
		t.Errorf("%d large buffers were lent, and %d not returned", large, len(largeGathers))
	}
}
