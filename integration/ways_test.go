package integration

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-stream/chronik/internal/testkit/testca"
)

// TestWaysWithoutAPassword runs a matrix row for each authentication method without a password, on a node that enforces
// ACLs. TestClientsOnThreeNodes covers PLAIN and SCRAM.
func TestWaysWithoutAPassword(t *testing.T) {
	if isReference() {
		t.Skip("the reference is set up in another way")
	}
	l, flags := newLogin(t)
	signed, settings := signedToken(t, l.User)
	b, clients := startBroker(t, append(settings, cleansAtOnce)...), testca.Authority(t, "clients")
	clients.Write(t, filepath.Join(b.dir, "clients.pem"), "")
	addUser(t, b.kafka, l)
	commands := []string{"user create root --super"}
	for _, who := range []string{"acl create alice", "acl create CN=bob"} {
		commands = append(commands, who+" all --topic *", who+" all --group *", who+" describe describe_configs --cluster")
	}
	for _, command := range append(commands, "security enforce") {
		chronikCLI(t, "", append(strings.Fields(command), "-b", filepath.Join(b.dataDir(), "admin.sock"))...)
	}
	b.stop(t)
	b.args = append(append(b.args, flags...), "--tls-client-ca", filepath.Join(b.dir, "clients.pem"), "--kafka-auth", "required")
	b.start(t)
	logins.Store(b.kafka, l)
	defer logins.Delete(b.kafka)

	admin, err := newFranz(b.kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.close()
	token, err := admin.adm.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{MaxLifetime: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	delegated := scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	certified := l.tls.Clone()
	certified.Certificates = []tls.Certificate{clients.Issue(t, pkix.Name{CommonName: "bob"}, time.Now().Add(time.Hour)).TLS()}
	for way, opts := range map[string][]kgo.Opt{
		"certificate": {kgo.DialTLSConfig(certified)},
		"oauthbearer": {kgo.DialTLSConfig(l.tls), kgo.SASL(oauth.Auth{Token: signed}.AsMechanism())},
		"delegation":  {kgo.DialTLSConfig(l.tls), kgo.SASL(delegated.AsSha256Mechanism())},
	} {
		logins.Store(b.kafka, &login{instead: opts})
		t.Run(way, func(t *testing.T) { runRows(t, rows(t)[:1], []string{b.kafka}, 1, way, 10*time.Minute) })
	}
}

// signedToken returns a token for a user, and the configs that make a node trust its issuer through a key file.
func signedToken(t *testing.T, user string) (token string, settings []string) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "keys.json")
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	if err := errors.Join(err, os.WriteFile(path, set, 0o600)); err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.Claims{Issuer: "test", Audience: jwt.Audience{"chronik"}, Subject: user, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}
	token, err = jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token, []string{"sasl.oauthbearer.jwks.endpoint.url=file://" + path, "sasl.oauthbearer.expected.issuer=test", "sasl.oauthbearer.expected.audience=chronik"}
}
