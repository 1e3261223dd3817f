package wire

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// arrivingConn is one end of a TLS connection. After the handshake, it buffers the written bytes, and delivers the next
// piece only when a Read is waiting.
type arrivingConn struct {
	net.Conn
	scripted, polling bool
	written, arrived  bytes.Buffer
	pieces            [][]byte
}

func (c *arrivingConn) Poll(on bool) { c.polling = on }

func (c *arrivingConn) Write(p []byte) (int, error) {
	if c.scripted {
		return c.written.Write(p)
	}
	return c.Conn.Write(p)
}

func (c *arrivingConn) Read(p []byte) (int, error) {
	switch {
	case !c.scripted:
		return c.Conn.Read(p)
	case c.arrived.Len() == 0 && c.polling:
		return 0, os.ErrDeadlineExceeded
	case c.arrived.Len() == 0 && len(c.pieces) > 0:
		c.arrived.Write(c.pieces[0])
		c.pieces = c.pieces[1:]
	}
	return c.arrived.Read(p)
}

func TestFramesOverTLSAreReadAhead(t *testing.T) {
	const frames, frameBytes, all = 12, 20_000, 1 << 20
	ca := testca.Authority(t, "ca")
	for _, pieceBytes := range []int{100, 9_000, 17_000, 50_000, all} {
		a, b := net.Pipe()
		near, far := &arrivingConn{Conn: a}, &arrivingConn{Conn: b}
		server := tls.Server(near, &tls.Config{Certificates: []tls.Certificate{ca.Node(t).TLS()}, SessionTicketsDisabled: true})
		client := tls.Client(far, &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1", DynamicRecordSizingDisabled: true})
		done := make(chan error, 1)
		go func() { done <- server.Handshake() }()
		testutil.Must(t, errors.Join(client.Handshake(), <-done, a.Close(), b.Close()))
		near.scripted, far.scripted = true, true

		content := func(i int) []byte { return bytes.Repeat([]byte{byte(i + 1)}, frameBytes) }
		for i := range frames {
			_, err := client.Write(append(binary.BigEndian.AppendUint32(nil, frameBytes), content(i)...))
			testutil.Must(t, err)
		}
		near.pieces = slices.Collect(slices.Chunk(far.written.Bytes(), pieceBytes))

		f := newFrameReader(server, budget.NewPool("buffers", 1<<30), noClock{}, 1<<20, 1<<20, true)
		for i := range frames {
			if got, err := f.next(); err != nil || !bytes.Equal(got, content(i)) {
				t.Fatalf("pieces of %d bytes: frame %d has %d bytes: %v", pieceBytes, i, len(got), err)
			}
			if i == 0 && pieceBytes == all && !f.hasFrame() {
				t.Error("the second frame had arrived, and was not read with the first")
			}
		}
		if _, err := f.next(); !errors.Is(err, io.EOF) {
			t.Errorf("pieces of %d bytes: after the last frame: %v", pieceBytes, err)
		}
		f.close()
	}
}
