package sasl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Tokens configures OAUTHBEARER: which tokens are accepted, and which user each one maps to.
type Tokens struct {
	Issuer   string        // the required iss claim
	Audience []string      // aud must contain one of these; in a token without aud, client_id must
	Claim    string        // the claim that holds the user name
	Skew     time.Duration // the allowed clock skew

	// TenantClaim, if set, is the claim that holds the tenant. Every token must have it, and the user is named
	// TENANT/NAME.
	TenantClaim string

	// Keys returns the issuer's keys with the given id, or all keys if id is "". Its errors are temporary.
	Keys func(ctx context.Context, id string) ([]jose.JSONWebKey, error)
	Now  func() time.Time

	// Mismatch, unless it is nil, is called when a token's signature matches none of its keys: the issuer may have
	// replaced one without a new id. It must not block.
	Mismatch func()
}

// signatures lists the accepted algorithms, which are all asymmetric. With a shared key, any service that verifies
// tokens could also forge them.
var signatures = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// bearerExchange is OAUTHBEARER (RFC 7628): one message with a signed token (RFC 7519) in it.
//
//	n,a=alice,␁auth=Bearer TOKEN␁␁      a=… may be left out
type bearerExchange struct {
	noToken
	failure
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
	x.name, x.until, err = x.tokens.check(ctx, token)
	if reason, ok := errors.AsType[rejection](err); ok {
		return x.fail(string(reason))
	} else if err != nil {
		return nil, false, err
	}
	if _, bare, _ := strings.Cut(x.name, "/"); as != "" && as != x.name && as != bare {
		return x.fail(otherAuthzid)
	}
	return []byte{}, true, nil
}

// splitBearer splits a message into the authorization id and the token.
func splitBearer(message string) (as, token string, ok bool) {
	parts := strings.Split(message, "\x01")
	head := strings.Split(parts[0], ",")
	if len(parts) < 3 || len(head) != 3 || head[0] != "n" && head[0] != "y" || head[2] != "" {
		return "", "", false
	}
	if head[1] != "" {
		as, ok = saslName(head[1], "a=")
		if !ok {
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
	token = strings.TrimSpace(token)
	return token, strings.EqualFold(scheme, "Bearer") && token != ""
}

// Check returns the user that a token names, and when it expires. An error is ErrFailed, or that of Keys.
//
// What precedes the first slash of name is the tenant, and only TenantClaim can set it. So without a tenant claim the
// subject spiffe://acme/billing is returned as /spiffe://acme/billing: a user of the default tenant.
func (t *Tokens) Check(ctx context.Context, token string) (name string, until time.Time, err error) {
	name, until, err = t.check(ctx, token)
	if _, ok := errors.AsType[rejection](err); ok {
		err = ErrFailed
	}
	return name, until, err
}

// rejection is the reason why a token is invalid.
type rejection string

func (r rejection) Error() string { return string(r) }

func rejectf(format string, args ...any) error { return rejection(fmt.Sprintf(format, args...)) }

func (t *Tokens) check(ctx context.Context, token string) (name string, until time.Time, err error) {
	claims, all, err := t.verify(ctx, token)
	if err != nil {
		return "", until, err
	}
	if err := t.checkClaims(claims, all); err != nil {
		return "", until, err
	}
	name, err = t.userOf(all)
	if err != nil {
		return "", until, err
	}
	return name, claims.Expiry.Time().Add(t.Skew), nil
}

// verify returns the claims of a token that the issuer has signed.
func (t *Tokens) verify(ctx context.Context, token string) (claims jwt.Claims, all map[string]any, err error) {
	parsed, err := jwt.ParseSigned(token, signatures)
	if unexpected, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return claims, nil, rejectf("the token's signature algorithm %.20q is not supported", unexpected.Got)
	} else if err != nil || len(parsed.Headers) != 1 {
		return claims, nil, rejection("the token is not a signed JWT; opaque and encrypted tokens are not supported")
	}
	head := parsed.Headers[0]
	keys, err := t.Keys(ctx, head.KeyID)
	if err != nil {
		return claims, nil, err
	}
	if len(keys) == 0 {
		return claims, nil, rejectf("the JWKS has no key with the token's kid %.80q", head.KeyID)
	}
	signer := slices.IndexFunc(keys, func(k jose.JSONWebKey) bool {
		return (k.Algorithm == "" || k.Algorithm == head.Algorithm) && k.IsPublic() && parsed.Claims(k.Key) == nil
	})
	if signer < 0 {
		if t.Mismatch != nil {
			t.Mismatch()
		}
		return claims, nil, rejectf("the token's %s signature does not match the key %.80q", head.Algorithm, head.KeyID)
	}
	if err := parsed.UnsafeClaimsWithoutVerification(&claims, &all); err != nil { // verified above
		return claims, nil, rejectf("the token's claims are malformed: %.200v", err)
	}
	return claims, all, nil
}

func (t *Tokens) checkClaims(claims jwt.Claims, all map[string]any) error {
	// Amazon Cognito's access tokens have no aud. They name the application that they are for in client_id.
	audienceClaim := "aud"
	if client, ok := all["client_id"].(string); ok && len(claims.Audience) == 0 {
		audienceClaim, claims.Audience = "client_id", jwt.Audience{client}
	}
	err := claims.ValidateWithLeeway(jwt.Expected{Issuer: t.Issuer, AnyAudience: t.Audience, Time: t.Now()}, t.Skew)
	switch {
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return rejectf("the token's iss is %.200q, expected %q", claims.Issuer, t.Issuer)
	case errors.Is(err, jwt.ErrInvalidAudience):
		return rejectf("the token's %s is %.200q, expected one of %q", audienceClaim, claims.Audience, t.Audience)
	case errors.Is(err, jwt.ErrExpired):
		return rejectf("the token expired at %s", claims.Expiry.Time().UTC().Format(time.RFC3339))
	case err != nil:
		return rejection("the token's nbf or iat is in the future; check the clocks of the provider and this node")
	case claims.Expiry == nil:
		return rejection("the token has no exp claim")
	}
	return nil
}

// userOf returns the name as Check does.
func (t *Tokens) userOf(claims map[string]any) (string, error) {
	name, ok := claims[t.Claim].(string)
	if !ok {
		return "", rejectf("the token's %s claim is missing or not a string", t.Claim)
	}
	if err := checkSubject(name); err != nil {
		return "", rejectf("the token's %s claim %.80q is invalid: %v", t.Claim, name, err)
	}
	tenant, _ := claims[t.TenantClaim].(string)
	switch {
	case t.TenantClaim == "" && strings.Contains(name, "/"):
		return "/" + name, nil
	case t.TenantClaim == "":
		return name, nil
	case CheckName(tenant) != nil:
		return "", rejectf("the token's %s claim is missing or not a tenant name", t.TenantClaim)
	}
	return tenant + "/" + name, nil
}

// checkSubject is CheckName for the subject of a token, which may contain slashes. It rejects subjects that would
// share a principal with other clients.
func checkSubject(name string) error {
	switch {
	case name == "ANONYMOUS" || name == "*" || strings.HasPrefix(name, "@"):
		return errors.New("the name is reserved")
	case strings.ContainsRune(name, utf8.RuneError): // JSON decoding turns all invalid text into this character
		return errors.New("the name is not valid Unicode")
	}
	return CheckName(strings.ReplaceAll(name, "/", "_"))
}
