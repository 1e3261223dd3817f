package tlsport

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// replace writes a new certificate to the port's files.
func replace(t *testing.T, o *Options, ca *testca.Certificate, name string, until time.Time) {
	t.Helper()
	ca.Issue(t, pkix.Name{CommonName: name}, until).Write(t, o.Cert, o.Key)
}

func testOptions(t *testing.T, said io.Writer) Options {
	dir := t.TempDir()
	return Options{
		Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"), Listener: "TEST", Now: time.Now,
		Logger: slog.New(slog.NewTextHandler(said, nil)), Registerer: prometheus.NewRegistry(),
	}
}

// serve does the TLS handshake on each connection in turn, and echoes a byte.
func serve(t *testing.T, p *Port) (addr string, errs chan error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	errs = make(chan error, 10)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			conn, err := p.Secure(ctx, nc)
			cancel()
			errs <- err
			if err == nil {
				_, _ = io.CopyN(conn, conn, 1)
			}
			_ = nc.Close()
		}
	}()
	t.Cleanup(func() { _ = ln.Close(); <-done })
	return ln.Addr().String(), errs
}

func say(t *testing.T, conn net.Conn, err error) error {
	t.Helper()
	if err != nil {
		return err
	}
	defer conn.Close()
	answer := []byte{0}
	if _, err := conn.Write([]byte{7}); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, answer); err != nil {
		return err
	}
	if answer[0] != 7 {
		t.Errorf("answer %d", answer)
	}
	return nil
}

func TestOnePortForBoth(t *testing.T) {
	ca := testca.Authority(t, "ca")
	o := testOptions(t, io.Discard)
	replace(t, &o, ca, "node", time.Now().Add(time.Hour))
	for _, plain := range []bool{true, false} {
		o.Plain, o.Registerer = plain, prometheus.NewRegistry()
		p, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		addr, errs := serve(t, p)
		conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: ca.Pool()})
		if err := errors.Join(say(t, conn, err), <-errs); err != nil {
			t.Errorf("TLS: %v", err)
		}
		nc, err := net.Dial("tcp", addr)
		if err := say(t, nc, err); (err == nil) != plain {
			t.Errorf("plain is allowed %v: %v", plain, err)
		}
		if err := <-errs; !plain && err != ErrPlain {
			t.Errorf("the port says %v", err)
		}
		nc, err = net.Dial("tcp", addr) // a silent client is disconnected
		if err != nil {
			t.Fatal(err)
		}
		if err := <-errs; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a silent client: %v", err)
		}
		_ = nc.Close()
	}
}

// TestAServerThatKnowsNothingOfTLS serves both TLS and plaintext clients, and stops while one client has sent nothing.
func TestAServerThatKnowsNothingOfTLS(t *testing.T) {
	ca := testca.Authority(t, "ca")
	o := testOptions(t, io.Discard)
	o.Plain = true
	replace(t, &o, ca, "node", time.Now().Add(time.Hour))
	p, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") })}
	done := make(chan error, 1)
	go func() { done <- web.Serve(p.Listener(ln)) }()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}}
	for _, scheme := range []string{"http", "https"} {
		for range 2 {
			resp, err := client.Get(scheme + "://" + ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(resp.Body)
			if err := errors.Join(err, resp.Body.Close()); err != nil || string(text) != "hello" {
				t.Errorf("%s: %q, %v", scheme, text, err)
			}
		}
	}
	silent, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client.CloseIdleConnections()
	if err := web.Close(); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, http.ErrServerClosed) {
		t.Error(err)
	}
}

func TestCertificatesOfClients(t *testing.T) {
	ca, clients, strangers := testca.Authority(t, "ca"), testca.Authority(t, "clients"), testca.Authority(t, "strangers")
	o := testOptions(t, io.Discard)
	o.ClientCA = o.Cert + ".ca"
	replace(t, &o, ca, "node", time.Now().Add(time.Hour))
	clients.Write(t, o.ClientCA, "")
	p, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	addr, errs := serve(t, p)
	for from, good := range map[*testca.Certificate]bool{clients: true, strangers: false} {
		alice := from.Issue(t, pkix.Name{CommonName: "alice"}, time.Now().Add(time.Hour)).TLS()
		conn, err := tls.Dial("tcp", addr, &tls.Config{
			RootCAs: ca.Pool(),
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return &alice, nil
			},
		})
		if err := say(t, conn, err); (err == nil) != good || (<-errs == nil) != good {
			t.Errorf("a certificate of %s: %v", from.Subject, err)
		}
	}
	o.NotFrom = clients.Pool()
	if _, err := Open(o); err == nil || !strings.Contains(err.Error(), "authority of the nodes") {
		t.Errorf("one authority for nodes and clients: %v", err)
	}
}

// TestANewCertificate checks that a new certificate is loaded. If it is invalid, the old one stays in use and the error
// is logged once.
func TestANewCertificate(t *testing.T) {
	ca := testca.Authority(t, "ca")
	var said bytes.Buffer
	o := testOptions(t, &said)
	replace(t, &o, ca, "old", time.Now().Add(time.Hour))
	p, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	addr, errs := serve(t, p)
	name := func() string {
		conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: ca.Pool()})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = say(t, conn, nil); <-errs }()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	var last [sha256.Size]byte
	look := func() { last = p.Look(last) }
	replace(t, &o, ca, "new", time.Now().Add(time.Hour))
	if got := name(); got != "old" {
		t.Errorf("%s before anybody looked", got)
	}
	look()
	if name() != "new" {
		t.Error("the new one is not used")
	}
	said.Reset()
	for what, spoil := range map[string]func(){
		"expired": func() { replace(t, &o, ca, "late", time.Now().Add(-time.Minute)) },
		"half":    func() { ca.Write(t, o.Cert, "") },
		"truncated": func() {
			text, _ := os.ReadFile(o.Cert)
			_ = os.WriteFile(o.Cert, append(text, text[:100]...), 0o600)
		},
		"no text":  func() { _ = os.WriteFile(o.Cert, []byte("x"), 0o600) },
		"not here": func() { _ = os.Remove(o.Cert) },
	} {
		replace(t, &o, ca, "new", time.Now().Add(time.Hour))
		look()
		spoil()
		said.Reset()
		for range 3 {
			look()
		}
		if name() != "new" || strings.Count(said.String(), "failed to reload") != 1 {
			t.Errorf("%s: %s", what, said.String())
		}
	}
}

// TestLookingNow checks that a reload does not wait for the next poll.
func TestLookingNow(t *testing.T) {
	ca := testca.Authority(t, "ca")
	o := testOptions(t, io.Discard)
	replace(t, &o, ca, "old", time.Now().Add(time.Hour))
	p, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	now, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		Run(ctx, []*Port{p}, now)
	}()
	replace(t, &o, ca, "new", time.Now().Add(2*time.Hour))
	now <- struct{}{}
	now <- struct{}{} // received only after the previous reload has finished
	if left := time.Until(p.Expires()); left < 90*time.Minute {
		t.Errorf("the certificate in use expires in %v", left)
	}
	cancel()
	<-done
}
