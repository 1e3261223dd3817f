package cli

import (
	"crypto/tls"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestHangups checks that SIGHUP reloads certificates, but ends the node if its terminal has closed.
func TestHangups(t *testing.T) {
	ca, dir := testca.Authority(t, "ca"), t.TempDir()
	cert, key := filepath.Join(dir, "node.pem"), filepath.Join(dir, "node.key")
	ca.Node(t).Write(t, cert, key)
	served := func(address string) (serial string) {
		conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: ca.Pool()})
		if err != nil {
			return ""
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	await := func(what string, cond func() bool) {
		t.Helper()
		for deadline := time.Now().Add(promptBack); !cond(); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal(what)
			}
		}
	}
	keyboard, screen := terminal(t)
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	p := start(t, screen, "serve", "--data-dir", filepath.Join(dir, "data"), "--tls-cert", cert, "--tls-key", key, "--kafka-listen", address,
		"--peer-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0")
	var old string
	await("the node does not serve TLS", func() bool { old = served(address); return old != "" })
	ca.Node(t).Write(t, cert, key)
	if err := p.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	await("the old certificate stays", func() bool { now := served(address); return now != "" && now != old })
	if err := keyboard.Close(); err != nil {
		t.Fatal(err)
	}
	p.endsWith(t, 0)
}
