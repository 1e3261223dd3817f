package wire

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// TestTLSWriteEndsAtItsFirstTimeout: a tls.Conn repeats a timeout at once, so another attempt would spin.
func TestTLSWriteEndsAtItsFirstTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		defer far.Close()
		ca := testca.Authority(t, "ca")
		server := tls.Server(near, &tls.Config{Certificates: []tls.Certificate{ca.Node(t).TLS()}})
		client := tls.Client(far, &tls.Config{RootCAs: ca.Pool(), ServerName: "127.0.0.1"})
		read := make(chan error)
		go func() {
			_, err := io.ReadFull(client, make([]byte, 100))
			read <- err
		}()
		w, began := replyWriter{nc: server, timeout: time.Minute}, time.Now()
		if err := w.send(make([]byte, 1<<20)); err == nil || w.sent == 0 || time.Since(began) != w.timeout {
			t.Errorf("%v after %v and %d bytes", err, time.Since(began), w.sent)
		}
		testutil.Must(t, <-read)
	})
}
