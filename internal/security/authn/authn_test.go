package authn

import (
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// world enforces ACLs. It has the users root (a super user), alice, acme/bob and paused/carol, whose tenant is
// suspended. Every password, and the secret of every API key, is "right".
type world struct {
	*Authenticator
	t   *testing.T
	img *raftmeta.Image
	log strings.Builder
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, img: raftmeta.NewImage()}
	image, logger := func() *raftmeta.Image { return w.img }, slog.New(slog.NewTextHandler(&w.log, nil))
	config := liveconfig.New(1, map[string]string{"chronik.security": "enforcing", "super.users": "User:root"})
	w.Authenticator = New(Options{
		Image: image, Now: time.Now, Logger: logger,
		Rights: authz.New(authz.Options{Image: image, Settings: config, Now: time.Now, Logger: logger}),
	})
	credentials, err := w.TokenCredentials(t.Context(), "right")
	if err != nil {
		t.Fatal(err)
	}
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "acme"}})
	w.apply(&raftmeta.PutTenant{Tenant: raftmeta.Tenant{Name: "paused", State: raftmeta.TenantSuspended}})
	for _, name := range []string{"root", "alice", "acme/bob", "paused/carol"} {
		id := identify(name)
		w.apply(&raftmeta.AlterUser{Tenant: id.tenant, Name: id.user, DecoyKey: raftmeta.DecoyKey{1}, Put: credentials})
	}
	for _, key := range []raftmeta.Token{
		{ID: "key", Key: true, Owner: "User:alice"},
		{ID: "scoped", Key: true, Owner: "User:alice", Renewers: []string{"monitor"}},
		{ID: "expired", Key: true, Owner: "User:alice", ExpiresAt: 1},
		{ID: "delegation", Owner: "User:alice"},
		{Tenant: "acme", ID: "key", Key: true, Owner: "User:bob"},
	} {
		key.Hash = sasl.Secret("right").Hash()
		w.apply(&raftmeta.PutToken{Token: key})
	}
	return w
}

func (w *world) apply(cmd raftmeta.Command) {
	w.t.Helper()
	var err error
	w.img, _, err = raftmeta.Apply(w.img, w.img.Index()+1, 1, cmd)
	if err != nil {
		w.t.Fatalf("%T: %v", cmd, err)
	}
}

var errFull = errors.New("the tenant has all its connections")

func welcome(string) error { return nil }

func (w *world) plain(c Connection, name, password string, enter func(string) error) (*Session, time.Duration, error) {
	_, s, delay, err := w.Begin(sasl.Plain, c).Step(w.t.Context(), []byte("\x00"+name+"\x00"+password), enter)
	return s, delay, err
}

func request(scheme, credentials string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Authorization", scheme+" "+base64.StdEncoding.EncodeToString([]byte(credentials)))
	return r
}

func TestSASL(t *testing.T) {
	w := newWorld(t)
	alice := &authz.Caller{Principal: "User:alice"}
	for _, c := range []struct {
		conn           Connection
		name, password string
		want           string // tenant and principal
		err            error
	}{
		{Connection{}, "alice", "right", " User:alice", nil},
		{Connection{}, "alice", "wrong", "", sasl.ErrFailed},
		{Connection{}, "bob", "right", "", sasl.ErrFailed},
		{Connection{}, "acme/bob", "right", "acme User:bob", nil},
		{Connection{}, "acme/alice", "right", "", sasl.ErrFailed},
		{Connection{}, "paused/carol", "right", "", ErrSuspended},
		{Connection{}, "acme/@root", "right", "acme User:@root", nil},
		{Connection{}, "paused/@root", "right", "paused User:@root", nil},
		{Connection{}, "none/@root", "right", "", sasl.ErrFailed},
		{Connection{}, "acme/@alice", "right", "", sasl.ErrFailed},
		{Connection{}, "acme/@local", "any", "", sasl.ErrFailed},
		{Connection{Local: true}, "acme/@local", "any", "acme User:@local", nil},
		{Connection{Local: true}, "alice", "wrong", "", sasl.ErrFailed},
		{Connection{Tenant: "acme"}, "bob", "right", "acme User:bob", nil},
		{Connection{Tenant: "acme"}, "alice", "right", "", sasl.ErrFailed},
		{Connection{Tenant: "paused"}, "acme/bob", "right", "", sasl.ErrFailed},
		{Connection{Previous: alice}, "alice", "right", " User:alice", nil},
		{Connection{Previous: alice}, "root", "right", "", sasl.ErrFailed},
		{Connection{}, "alice", strings.Repeat("p", maxMessageBytes), "", sasl.ErrFailed},
	} {
		s, _, err := w.plain(c.conn, c.name, c.password, welcome)
		got := ""
		if s != nil {
			got = s.Tenant + " " + s.Principal
		}
		if got != c.want || err != c.err {
			t.Errorf("%s on %+v: %q, %v; want %q, %v", c.name, c.conn, got, err, c.want, c.err)
		}
	}
	for name, want := range map[string]error{"acme/bob": errFull, "acme/@root": nil} {
		if _, _, err := w.plain(Connection{}, name, "right", func(string) error { return errFull }); err != want {
			t.Errorf("%s in a full tenant: %v, want %v", name, err, want)
		}
	}
}

func TestHTTP(t *testing.T) {
	w := newWorld(t)
	for _, c := range []struct {
		scheme, credentials string
		want                authz.Caller // without a principal: rejected
		restricted          bool
	}{
		{"Basic", "alice:right", authz.Caller{Principal: "User:alice"}, false},
		{"Basic", "alice:wrong", authz.Caller{}, false},
		{"Basic", "acme/bob:right", authz.Caller{Tenant: "acme", Principal: "User:bob"}, true},
		{"Basic", "acme/@alice:right", authz.Caller{}, true},
		{"Basic", "acme/@local:any", authz.Caller{}, true},
		{"ApiKey", "key:right", authz.Caller{Principal: "User:alice"}, false},
		{"ApiKey", "key:wrong", authz.Caller{}, false},
		{"ApiKey", "acme/key:right", authz.Caller{Tenant: "acme", Principal: "User:bob"}, true},
		{"ApiKey", "scoped:right", authz.Caller{Principal: "User:alice", Scope: keyscope.Of([]string{"monitor"})}, true},
		{"ApiKey", "expired:right", authz.Caller{}, false},
		{"ApiKey", "delegation:right", authz.Caller{}, false},
		{"Bearer", "without a provider", authz.Caller{}, false},
		{"Digest", "alice:right", authz.Caller{}, false},
	} {
		r := request(c.scheme, c.credentials)
		login, _, err := w.CheckRequest(r)
		if c.want.Principal == "" && err != sasl.ErrFailed {
			t.Errorf("%s %s: %v, want a failure", c.scheme, c.credentials, err)
		}
		c.want.Address = addressOf(r)
		if c.want.Principal != "" && (err != nil || login.Caller != c.want) {
			t.Errorf("%s %s: %+v, %v", c.scheme, c.credentials, login.Caller, err)
		}
		if got := w.IsRestricted(r); got != c.restricted {
			t.Errorf("%s %s: restricted is %t", c.scheme, c.credentials, got)
		}
	}
}

func TestAllSchemesShareOneLimiter(t *testing.T) {
	w := newWorld(t)
	for _, r := range []*http.Request{request("Basic", "alice:wrong"), request("ApiKey", "key:wrong")} {
		for range 2 {
			if _, delay, _ := w.CheckRequest(r); delay != 0 {
				t.Errorf("one of the first four failures waits %v", delay)
			}
		}
	}
	for from, delayed := range map[netip.Addr]bool{addressOf(request("", "")): true, netip.IPv6Loopback(): false} {
		if _, delay, _ := w.plain(Connection{From: from}, "a-mistyped-password", "x", welcome); (delay > 0) != delayed {
			t.Errorf("a failure from %v waits %v", from, delay)
		}
	}
	if log := w.log.String(); !strings.Contains(log, "wrong password") || strings.Contains(log, "a-mistyped-password") {
		t.Errorf("the log must give the reason, and no unknown name:\n%s", log)
	}
}

func TestSessionEndsWithItsUser(t *testing.T) {
	w := newWorld(t)
	s, _, err := w.plain(Connection{}, "alice", "right", welcome)
	if err != nil {
		t.Fatal(err)
	}
	both := []raftmeta.ScramMechanism{raftmeta.ScramSHA256, raftmeta.ScramSHA512}
	for _, name := range []string{"root", "alice"} {
		w.apply(&raftmeta.AlterUser{Name: name, DecoyKey: raftmeta.DecoyKey{1}, Remove: both})
		if s.Revoked() != (name == "alice") {
			t.Errorf("after %s was deleted, revoked is %t", name, s.Revoked())
		}
	}
}
