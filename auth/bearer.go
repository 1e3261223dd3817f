package auth

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Tokens says which tokens of another service log in by OAUTHBEARER, and as whom.
type Tokens struct {
	Issuer   string        // who must have made a token
	Audience []string      // for one of whom it must be
	Claim    string        // has the name of the user
	Skew     time.Duration // by which clocks may differ

	// TenantClaim, unless it is "", has the tenant, and has to be in every token. The user is then called TENANT/NAME.
	TenantClaim string

	// Keys are the issuer's with an id, or all if that is "". An error is one that passes.
	Keys func(ctx context.Context, id string) ([]jose.JSONWebKey, error)
	Now  func() time.Time
}

// signatures are those by a private key. With a shared one, whoever checks tokens could make them.
var signatures = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// bearerExchange is OAUTHBEARER (RFC 7628): one message with a signed token (RFC 7519) in it.
//
//	n,a=alice,␁auth=Bearer TOKEN␁␁      a=… may be left out
type bearerExchange struct {
	noToken
	tokens *Tokens
	name   string
	until  time.Time
	over   bool
}

func (x *bearerExchange) User() string     { return x.name }
func (x *bearerExchange) Until() time.Time { return x.until }

func (x *bearerExchange) Step(ctx context.Context, message []byte) (answer []byte, done bool, err error) {
	as, token, ok := splitBearer(string(message))
	if x.over || !ok {
		return nil, false, ErrFailed
	}
	x.over = true
	if x.name, x.until, err = x.tokens.Check(ctx, token); err != nil {
		return nil, false, err
	}
	if _, bare, _ := strings.Cut(x.name, "/"); as != "" && as != x.name && as != bare {
		return nil, false, ErrFailed
	}
	return []byte{}, true, nil
}

// splitBearer takes a message apart: on whose behalf, and the token.
func splitBearer(message string) (as, token string, ok bool) {
	parts := strings.Split(message, "\x01")
	head := strings.Split(parts[0], ",")
	if len(parts) < 3 || len(head) != 3 || head[0] != "n" && head[0] != "y" || head[2] != "" {
		return "", "", false
	}
	if head[1] != "" {
		if as, ok = saslName(head[1], "a="); !ok {
			return "", "", false
		}
	}
	for _, pair := range parts[1:] {
		if value, found := strings.CutPrefix(pair, "auth="); found {
			token, ok = ParseBearer(value)
			return as, token, ok
		}
	}
	return "", "", false
}

// ParseBearer finds the token in what follows "auth=", or in the header Authorization.
func ParseBearer(credentials string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(credentials, " ")
	return token, strings.EqualFold(scheme, "Bearer") && token != ""
}

// Check says whom a token names, and until when it counts. An error is ErrFailed, or that of Keys.
func (t *Tokens) Check(ctx context.Context, token string) (name string, until time.Time, err error) {
	parsed, err := jwt.ParseSigned(token, signatures)
	if err != nil || len(parsed.Headers) != 1 {
		return "", until, ErrFailed
	}
	head := parsed.Headers[0]
	keys, err := t.Keys(ctx, head.KeyID)
	if err != nil {
		return "", until, err
	}
	var claims jwt.Claims
	var all map[string]any
	signed := slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool {
		return (k.Algorithm == "" || k.Algorithm == head.Algorithm) && k.IsPublic() && parsed.Claims(k.Key, &claims, &all) == nil
	})
	expected := jwt.Expected{Issuer: t.Issuer, AnyAudience: t.Audience, Time: t.Now()}
	if !signed || claims.Expiry == nil || claims.ValidateWithLeeway(expected, t.Skew) != nil {
		return "", until, ErrFailed
	}
	if name, _ = all[t.Claim].(string); CheckName(name) != nil {
		return "", until, ErrFailed
	}
	if t.TenantClaim != "" {
		tenant, _ := all[t.TenantClaim].(string)
		if CheckName(tenant) != nil {
			return "", until, ErrFailed
		}
		name = tenant + "/" + name
	}
	return name, claims.Expiry.Time().Add(t.Skew), nil
}
