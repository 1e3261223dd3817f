package tlsport

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// heldConn keeps what is written while held is set.
type heldConn struct {
	net.Conn
	held *bytes.Buffer
}

func (c *heldConn) Write(p []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(p)
	}
	return c.Conn.Write(p)
}

// TestPollingLosesNothing: a Read that does not wait may end anywhere in a record, and at the end of the stream.
func TestPollingLosesNothing(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer listener.Close()
	far, err := net.Dial("tcp", listener.Addr().String())
	testutil.Must(t, err)
	defer far.Close()
	near, err := listener.Accept()
	testutil.Must(t, err)
	defer near.Close()
	raw, err := near.(*net.TCPConn).SyscallConn()
	testutil.Must(t, errors.Join(err, near.SetDeadline(time.Now().Add(time.Minute))))

	ca, below, socket := testca.Authority(t, "ca"), newPollConn(&gatherConn{Conn: near}, raw), &heldConn{Conn: far}
	server := tls.Server(below, &tls.Config{Certificates: []tls.Certificate{ca.Node(t).TLS()}, SessionTicketsDisabled: true})
	client := tls.Client(socket, &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"})
	done := make(chan error, 1)
	go func() { done <- server.Handshake() }()
	testutil.Must(t, errors.Join(client.Handshake(), <-done))

	sent := make([]byte, 40_000)
	_, _ = rand.Read(sent)
	socket.held = new(bytes.Buffer)
	_, err = client.Write(sent)
	testutil.Must(t, err)
	var got bytes.Buffer
	poll := func() {
		below.Poll(true)
		defer below.Poll(false)
		if _, err := got.ReadFrom(server); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("after %d bytes: %v", got.Len(), err)
		}
	}
	for size := 0; socket.held.Len() > 0; size++ {
		_, err := far.Write(socket.held.Next(size))
		testutil.Must(t, err)
		poll()
	}
	if got.Len() == 0 {
		t.Error("polling returned no record")
	}
	testutil.Must(t, far.Close())
	poll()
	_, err = io.Copy(&got, server)
	testutil.Must(t, err)
	if !bytes.Equal(got.Bytes(), sent) {
		t.Errorf("got %d bytes, which differ from the %d sent", got.Len(), len(sent))
	}
}
