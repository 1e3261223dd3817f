package broker

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// plainLogin authenticates with PLAIN, and returns the session lifetime.
func (c *rawConn) plainLogin(user, password string) (code int16, life time.Duration) {
	c.t.Helper()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = "PLAIN"
	if code := c.ask(handshake, 1).(*kmsg.SASLHandshakeResponse).ErrorCode; code != 0 {
		return code, 0
	}
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SASLAuthBytes = []byte("\x00" + user + "\x00" + password)
	resp := c.ask(req, 2).(*kmsg.SASLAuthenticateResponse)
	return resp.ErrorCode, time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
}

// TestLoginsExpire covers KIP-368. A client that reauthenticates in time keeps its connection, and one that does not is
// disconnected at its next request. Reauthentication cannot change the principal.
func TestLoginsExpire(t *testing.T) {
	t.Parallel()
	const life = time.Second
	n := startNode(t, map[string]string{"connections.max.reauth.ms": "1000"})
	n.addUser("alice", "right")
	n.addUser("bob", "right")

	client, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.SASL(scram256("alice", "right")), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	began := time.Now()
	until(t, "a client has been there for longer than two logins count", func() bool {
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client); err != nil {
			t.Fatalf("a client that logs in again: %v", err)
		}
		return time.Since(began) > 2*life
	})
	if logins := n.metric("chronik_logins_total"); logins < 3 {
		t.Errorf("%v logins", logins)
	}

	faithful, changed, careless := n.raw(), n.raw(), n.raw()
	login := func(c *rawConn) {
		if code, lasts := c.plainLogin("alice", "right"); code != 0 || lasts != life {
			t.Fatalf("code %d, the login counts for %v", code, lasts)
		}
	}
	login(faithful)
	login(faithful)
	login(changed)
	if code, _ := changed.plainLogin("bob", "right"); code != kerr.SaslAuthenticationFailed.Code || !changed.closed() {
		t.Errorf("another user on the same connection: code %d", code)
	}
	began = time.Now()
	login(careless)
	until(t, "a login does not count any more", func() bool {
		careless.send(kmsg.NewPtrMetadataRequest(), 5)
		return careless.closed()
	})
	if lasted := time.Since(began); lasted < life {
		t.Errorf("a login for %v counted for %v", life, lasted)
	}
	if code, _ := faithful.plainLogin("alice", "right"); code != 0 {
		t.Errorf("after its login has expired a client may still log in again: code %d", code)
	}
	if resp := faithful.ask(kmsg.NewPtrMetadataRequest(), 5).(*kmsg.MetadataResponse); len(resp.Brokers) != 1 {
		t.Errorf("%+v", resp)
	}
}

// issuer returns the configs of a node that trusts it through a key file, and a function that logs in with a token for
// alice with extra claims.
func issuer(t *testing.T) (config map[string]string, issue func(more map[string]any) sasl.Mechanism) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k"}}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(path, set, 0o600); err != nil {
		t.Fatal(err)
	}
	config = map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url": "file://" + path, "sasl.oauthbearer.expected.issuer": "https://id", "sasl.oauthbearer.expected.audience": "chronik",
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, (&jose.SignerOptions{}).WithHeader("kid", "k"))
	if err != nil {
		t.Fatal(err)
	}
	return config, func(more map[string]any) sasl.Mechanism {
		claims := jwt.Claims{Issuer: "https://id", Audience: jwt.Audience{"chronik"}, Subject: "alice", Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}
		token, err := jwt.Signed(signer).Claims(claims).Claims(more).Serialize()
		if err != nil {
			t.Fatal(err)
		}
		return oauth.Auth{Token: token}.AsMechanism()
	}
}

// TestTokensLogIn is OAUTHBEARER with a stock client and keys in a file.
func TestTokensLogIn(t *testing.T) {
	config, issue := issuer(t)
	n := startNode(t, config)
	for audience, good := range map[string]bool{"chronik": true, "mail": false} {
		err := n.ping(issue(map[string]any{"aud": audience}))
		if (err == nil) != good || !good && !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("a token for %s: %v", audience, err)
		}
	}
}
