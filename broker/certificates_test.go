package broker

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestACertificateIsALogin checks that a certificate authenticates under Kafka's name for it, and that a password takes
// precedence. The HTTP port also accepts both TLS and plaintext.
func TestACertificateIsALogin(t *testing.T) {
	ca, clients := testca.Authority(t, "ca"), testca.Authority(t, "clients")
	files, web := t.TempDir(), httpListener(t)
	n := &testNode{t: t, dir: t.TempDir()}
	s := &n.options.Security
	s.CertFile, s.KeyFile, s.ClientCAFile = filepath.Join(files, "node.pem"), filepath.Join(files, "node.key"), filepath.Join(files, "clients.pem")
	ca.Node(t).Write(t, s.CertFile, s.KeyFile)
	clients.Write(t, s.ClientCAFile, "")
	s.KafkaTLS, s.KafkaAuth = "required", "required"
	var said lockedText
	n.logTo, n.options.HTTP = slog.New(slog.NewTextHandler(&said, nil)), web
	n.start()

	trusting := &tls.Config{RootCAs: ca.Pool()}
	alice := clients.Issue(t, pkix.Name{CommonName: "alice", Organization: []string{"A, B"}}, time.Now().Add(time.Hour))
	known := &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{alice.TLS()}}
	if err := n.ping(nil); err == nil || !strings.Contains(said.String(), "security.protocol=SSL") {
		t.Errorf("without TLS: %v\n%s", err, said.String())
	}
	if err := n.ping(nil, kgo.DialTLSConfig(known)); err != nil {
		t.Fatalf("with a certificate: %v", err)
	}
	if err := n.ping(nil, kgo.DialTLSConfig(trusting)); err == nil {
		t.Error("nobody has logged in")
	}
	conn, err := tls.Dial("tcp", n.addr, known)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := &rawConn{t: t, conn: conn}
	c.alterUsers([]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{credential("bob", "secret", 4096)})
	if want := fmt.Sprintf("by=%q", `User:CN=alice,O=A\, B`); !strings.Contains(said.String(), want) {
		t.Errorf("the log does not have %s", want)
	}
	if err := n.ping(scram256("bob", "secret"), kgo.DialTLSConfig(trusting)); err != nil {
		t.Errorf("with a password: %v", err)
	}
	for scheme, client := range map[string]*http.Client{"http": {Transport: &http.Transport{}}, "https": {Transport: &http.Transport{TLSClientConfig: trusting}}} {
		resp, err := client.Get(scheme + "://" + web.Addr().String() + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %s %v", scheme, resp.Status, err)
		}
		_ = resp.Body.Close()
		client.CloseIdleConnections()
	}
}

func httpListener(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}
