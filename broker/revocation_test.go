package broker

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
	"github.com/chronik-stream/chronik/internal/testkit/testutil"
	"github.com/chronik-stream/chronik/raftmeta"
)

// The connections of these tests send nothing after their credentials have ended.

func TestRevokedCertificatesCloseTheirConnections(t *testing.T) {
	t.Parallel()
	ca, clients, next := testca.Authority(t, "ca"), testca.Authority(t, "clients"), testca.Authority(t, "next")
	files, reload := t.TempDir(), make(chan struct{})
	n := &testNode{t: t, dir: t.TempDir(), options: Options{Reload: reload}}
	s := &n.options.Security
	s.CertFile, s.KeyFile, s.ClientCAFile = filepath.Join(files, "node.pem"), filepath.Join(files, "node.key"), filepath.Join(files, "clients.pem")
	ca.Node(t).Write(t, s.CertFile, s.KeyFile)
	clients.Write(t, s.ClientCAFile, "")
	n.start()
	n.addUser("bob", "right")
	dial := func(c *testca.Certificate) *rawConn {
		conn, err := tls.Dial("tcp", n.addr, &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{c.TLS()}})
		testutil.Must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return &rawConn{t: t, conn: conn}
	}
	leaked, sound := clients.Node(t), clients.Issue(t, pkix.Name{CommonName: "alice"}, time.Now().Add(time.Hour))
	plain, withPassword, other := dial(leaked), dial(leaked), dial(sound)
	plain.knownBrokers()
	if code, _ := withPassword.saslLogin(scram256("bob", "right")); code != 0 {
		t.Fatal(code)
	}

	testutil.Must(t, os.WriteFile(s.ClientCAFile, clients.BundleRevoking(t, leaked), 0o600))
	reload <- struct{}{}
	if !plain.closed() || !withPassword.closed() {
		t.Error("a connection outlives the revocation of its certificate")
	}
	if _, err := dial(leaked).frame(); err == nil || !strings.Contains(err.Error(), "bad certificate") {
		t.Errorf("a new connection with a revoked certificate: %v", err)
	}
	other.knownBrokers()

	next.Write(t, s.ClientCAFile, "")
	reload <- struct{}{}
	if !other.closed() {
		t.Error("a connection outlives its CA")
	}
	if !dial(next.Issue(t, pkix.Name{CommonName: "brief"}, time.Now().Add(2*time.Second))).closed() {
		t.Error("a connection outlives its certificate")
	}
}

func TestExpiredTokenClosesAnIdleConnection(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir(), options: Options{
		Now: func() time.Time { return time.Now().Add(-time.Hour) }, // it accepts the token; a session ends by the real clock
	}}
	n.start()
	n.addUser("alice", "right")
	c := n.raw()
	if code, _ := c.saslLogin(tokenLogins(n.login("alice").createToken(3, 30*time.Minute, ""))[0]); code != 0 {
		t.Fatal(code)
	}
	if !c.closed() {
		t.Error("a connection outlives its token")
	}
}

func TestNewPasswordEndsConsoleSessions(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir()}
	n.start()
	signIn := func(user string) string {
		cookie, _, _ := strings.Cut(n.askConsole("POST session", fmt.Sprintf(`{"user":%q,"password":"right"}`, user)).Header().Get("Set-Cookie"), ";")
		return cookie
	}
	n.addUser("alice", "right")
	n.addUser("bob", "right")
	bob, connection := signIn("bob"), n.login("alice")
	_, err := n.b.meta.Propose(t.Context(), &raftmeta.PutToken{Token: raftmeta.Token{ID: "key", Key: true, Name: "grafana", Owner: "User:alice"}})
	testutil.Must(t, err)
	for _, c := range []struct {
		change  func()
		revokes bool
	}{
		{func() { n.addUser("alice", "right") }, false},
		{func() { n.expectConsole("POST users", `{"user":"alice","password":"right","change":true}`, 200, "") }, false},
		{func() {
			n.expectConsole("POST users", `{"user":"alice","password":"right","change":true,"revoke":true}`, 200, "")
		}, true},
	} {
		alice := signIn("alice")
		n.expectConsole("GET session", "", 200, `"user":"alice"`, "Cookie", alice)
		c.change()
		n.expectConsole("GET topics", "", 401, "session_ended", "Cookie", alice)
		n.expectConsole("GET session", "", 200, `"user":"bob"`, "Cookie", bob)
		if _, kept := n.b.meta.Image().Token("", "key"); kept == c.revokes {
			t.Errorf("revoke is %v, and the API key is kept: %v", c.revokes, kept)
		}
		if !c.revokes {
			connection.knownBrokers()
		} else if !connection.closed() {
			t.Error("a revoked connection stays open")
		}
	}
}

func TestConsoleSessionEndsWithTheOldPassword(t *testing.T) {
	t.Parallel()
	n := &testNode{t: t, dir: t.TempDir()}
	n.start()
	n.addUser("alice", "right")
	alice, _ := n.b.meta.Image().User("", "alice")
	newer := slices.Clone(alice.Credentials)
	newer[0].StoredKey = make([]byte, len(newer[0].StoredKey))
	end := time.Now().Add(time.Hour).UnixMilli()
	_, err := n.b.meta.Propose(t.Context(), &raftmeta.AlterUser{Name: "alice", Put: newer, DecoyKey: raftmeta.DecoyKey{1}, KeepOldUntil: end})
	testutil.Must(t, err)
	n.askConsole("POST session", `{"user":"alice","password":"right"}`)
	sessions := slices.Collect(n.b.meta.Image().Tokens(""))
	if len(sessions) != 1 || sessions[0].ExpiresAt != end {
		t.Errorf("the password ends at %d; sessions: %+v", end, sessions)
	}
}
