package sasl

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// noon is the time at which these tests verify tokens.
var noon = time.Unix(1_700_000_000, 0)

// issuer signs tokens.
type issuer struct {
	t   testing.TB
	key *ecdsa.PrivateKey
}

func newIssuer(t testing.TB) issuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return issuer{t, key}
}

func (i issuer) sign(algorithm jose.SignatureAlgorithm, key any, claims map[string]any) string {
	i.t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, (&jose.SignerOptions{}).WithHeader("kid", "k1"))
	if err != nil {
		i.t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return token
}

func (i issuer) tokens() *Tokens {
	return &Tokens{
		Issuer: "https://id", Audience: []string{"chronik", "kafka"}, Claim: "sub", Skew: 30 * time.Second, Now: func() time.Time { return noon },
		Keys: func(_ context.Context, id string) ([]jose.JSONWebKey, error) {
			if id != "k1" {
				return nil, nil
			}
			return []jose.JSONWebKey{{Key: i.key.Public(), KeyID: id, Algorithm: string(jose.ES256)}}, nil
		},
	}
}

// A token is valid only if the issuer signed it with its own key, for this service and a user, and it has not expired.
func TestTokensThatLogIn(t *testing.T) {
	i := newIssuer(t)
	public, err := x509.MarshalPKIXPublicKey(i.key.Public())
	if err != nil {
		t.Fatal(err)
	}
	claims := func(change ...any) map[string]any {
		c := map[string]any{"iss": "https://id", "aud": "chronik", "sub": "alice", "exp": noon.Unix() + 60}
		for at := 0; at < len(change); at += 2 {
			c[change[at].(string)] = change[at+1]
			if change[at+1] == nil {
				delete(c, change[at].(string))
			}
		}
		return c
	}
	good := i.sign(jose.ES256, i.key, claims())
	parts := strings.Split(good, ".")
	reasons := map[string]string{
		"for somebody else": "authzid", "expired": "expired at", "without an end": "no exp", "of tomorrow": "future",
		"of another issuer": `iss is "https://other"`, "for another service": `aud is ["mail"]`, "for nobody": "missing",
		"another client_id": `client_id is ["mail"]`, "for a name that is kept": "reserved", "not signed": `"none"`,
		"signed by another": "signature does not match", "signed with what is open": "HS256", "no message": "malformed",
	}
	for name, c := range map[string]struct {
		message string
		user    string // "": it fails
	}{
		"good":                     {"n,,\x01auth=Bearer " + good + "\x01\x01", "alice"},
		"with an extension":        {"n,,\x01traceid=1\x01auth=bearer " + good + "\x01\x01", "alice"},
		"for oneself":              {"n,a=alice,\x01auth=Bearer " + good + "\x01\x01", "alice"},
		"for somebody else":        {"n,a=root,\x01auth=Bearer " + good + "\x01\x01", ""},
		"several audiences":        {i.sign(jose.ES256, i.key, claims("aud", []string{"x", "kafka"})), "alice"},
		"expired within the skew":  {i.sign(jose.ES256, i.key, claims("exp", noon.Unix()-20)), "alice"},
		"expired":                  {i.sign(jose.ES256, i.key, claims("exp", noon.Unix()-40)), ""},
		"without an end":           {i.sign(jose.ES256, i.key, claims("exp", nil)), ""},
		"of tomorrow":              {i.sign(jose.ES256, i.key, claims("nbf", noon.Unix()+3600)), ""},
		"of another issuer":        {i.sign(jose.ES256, i.key, claims("iss", "https://other")), ""},
		"for another service":      {i.sign(jose.ES256, i.key, claims("aud", "mail")), ""},
		"without an audience":      {i.sign(jose.ES256, i.key, claims("aud", nil)), ""},
		"for nobody":               {i.sign(jose.ES256, i.key, claims("sub", nil)), ""},
		"for a name that is kept":  {i.sign(jose.ES256, i.key, claims("sub", "@local")), ""},
		"a slash is not a tenant":  {i.sign(jose.ES256, i.key, claims("sub", "acme/alice")), "/acme/alice"},
		"nor an operator":          {i.sign(jose.ES256, i.key, claims("sub", "/@local")), "//@local"},
		"for the anonymous user":   {i.sign(jose.ES256, i.key, claims("sub", "ANONYMOUS")), ""},
		"for invalid Unicode":      {i.sign(jose.ES256, i.key, claims("sub", "a\xff")), ""},
		"client_id without aud":    {i.sign(jose.ES256, i.key, claims("aud", nil, "client_id", "kafka")), "alice"},
		"another client_id":        {i.sign(jose.ES256, i.key, claims("aud", nil, "client_id", "mail")), ""},
		"client_id beside aud":     {i.sign(jose.ES256, i.key, claims("aud", "mail", "client_id", "kafka")), ""},
		"for a number":             {i.sign(jose.ES256, i.key, claims("sub", 7)), ""},
		"signed by another":        {i.sign(jose.ES256, newIssuer(t).key, claims()), ""},
		"signed with what is open": {i.sign(jose.HS256, public, claims()), ""},
		"not signed":               {"eyJhbGciOiJub25lIn0." + parts[1] + ".", ""},
		"signed for other claims":  {parts[0] + "." + strings.Split(i.sign(jose.ES256, i.key, claims("sub", "root")), ".")[1] + "." + parts[2], ""},
		"no token":                 {"n,,\x01auth=Bearer \x01\x01", ""},
		"no message":               {"n,,", ""},
	} {
		message := c.message
		if !strings.HasPrefix(message, "n,") {
			message = "n,,\x01auth=Bearer " + message + "\x01\x01"
		}
		x := Begin(Bearer, Means{Tokens: i.tokens()})
		_, done, err := x.Step(t.Context(), []byte(message))
		if c.user == "" {
			if done || err != ErrFailed {
				t.Errorf("%s: done %v, %v", name, done, err)
			}
			if reason := x.(*bearerExchange).Reason(); !strings.Contains(reason, reasons[name]) {
				t.Errorf("%s: the reason %q lacks %q", name, reason, reasons[name])
			}
			continue
		}
		if !done || err != nil || x.User() != c.user || x.Until().IsZero() {
			t.Errorf("%s: done %v, %v, user %q until %v", name, done, err, x.User(), x.Until())
		}
		if _, _, err := x.Step(t.Context(), []byte(message)); err != ErrFailed {
			t.Errorf("%s: a second message: %v", name, err)
		}
	}
}

// If the keys cannot be read, the token cannot be verified. That failure is temporary.
func TestTokensWithoutKeys(t *testing.T) {
	i, gone := newIssuer(t), errors.New("gone")
	tokens := i.tokens()
	tokens.Keys = func(context.Context, string) ([]jose.JSONWebKey, error) { return nil, gone }
	message := "n,,\x01auth=Bearer " + i.sign(jose.ES256, i.key, map[string]any{"sub": "alice"}) + "\x01\x01"
	if _, _, err := Begin(Bearer, Means{Tokens: tokens}).Step(t.Context(), []byte(message)); err != gone {
		t.Error(err)
	}
}

func FuzzBearer(f *testing.F) {
	i := newIssuer(f)
	f.Add("n,,\x01auth=Bearer " + i.sign(jose.ES256, i.key, map[string]any{"sub": "alice"}) + "\x01\x01")
	f.Add("n,a=x=2C,\x01auth=Bearer a.b.c\x01\x01")
	testutil.Fuzz(f, func(t *testing.T, message string) {
		if _, done, err := Begin(Bearer, Means{Tokens: i.tokens()}).Step(t.Context(), []byte(message)); done || err != ErrFailed {
			t.Errorf("%q logs in: %v", message, err)
		}
	})
}
