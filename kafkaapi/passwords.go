package kafkaapi

import (
	"context"
	"crypto/subtle"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/audit"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// CheckPassword is a login without SASL, for other protocols, and tells who it is. The error is auth.ErrFailed, or one that passes. Whoever
// refuses a request for it waits that long first: who guesses has to bear it.
func (a *API) CheckPassword(ctx context.Context, from netip.Addr, user string, password auth.Secret) (who rights.Caller, wait time.Duration, err error) {
	exchange := auth.Begin(auth.Plain, auth.Means{Users: knownUsers{image: a.meta.Image, decoys: a.logins.decoys, now: a.now()}, Passwords: a.logins.passwords})
	return a.checkMessage(ctx, from, "basic", exchange, "\x00"+user+"\x00"+string(password))
}

// CheckBearer is CheckPassword for a token of OAUTHBEARER.
func (a *API) CheckBearer(ctx context.Context, from netip.Addr, token auth.Secret) (who rights.Caller, wait time.Duration, err error) {
	if a.logins.tokens == nil {
		a.logFailure("login failed", audit.Entry{Address: from, Resource: "bearer"}, config.TokenKeys+" is not set")
		return who, 0, auth.ErrFailed
	}
	exchange := auth.Begin(auth.Bearer, auth.Means{Tokens: a.logins.tokens})
	return a.checkMessage(ctx, from, "bearer", exchange, "n,,\x01auth=Bearer "+string(token)+"\x01\x01")
}

// checkMessage runs an exchange that consists of one message.
func (a *API) checkMessage(
	ctx context.Context, from netip.Addr, way string, x auth.Exchange, message string,
) (who rights.Caller, wait time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	_, _, err = x.Step(ctx, []byte(message))
	id, reason := identify(x.User()), reasonOf(x)
	who = rights.Caller{Tenant: id.tenant, Principal: id.principal(), Address: from}
	if err == nil {
		err, reason = a.admit(who, id), notAdmitted
	}
	switch attempt := (audit.Entry{Principal: x.User(), Address: from, Resource: way}); {
	case err == auth.ErrFailed:
		wait = a.failedLogin(attempt, reason)
	case err != nil:
		a.postponedLogin(attempt, err)
	default:
		a.logins.limiter.Succeeded(from)
	}
	return who, wait, err
}

// CheckKey finds the API key that somebody has shown. Its error and wait are those of CheckPassword.
func (a *API) CheckKey(from netip.Addr, name string, secret auth.Secret) (key *raftmeta.Token, wait time.Duration, err error) {
	tenant, id, qualified := strings.Cut(name, "/")
	if !qualified {
		tenant, id = "", name
	}
	hash := secret.Hash()
	key, ok := a.meta.Image().Token(tenant, id)
	attempt, reason := audit.Entry{Tenant: tenant, Address: from, Resource: "apikey"}, ""
	if ok {
		_, attempt.Principal = splitPrincipal(key.Owner)
	}
	switch {
	case !ok || !key.Key:
		reason = "unknown or deleted API key"
	case subtle.ConstantTimeCompare(hash[:], key.Hash[:]) != 1:
		reason = "wrong secret for API key " + key.ID
	case key.Expired(a.now().UnixMilli()):
		reason = "API key " + key.ID + " has expired"
	default:
		a.logins.limiter.Succeeded(from)
		if err = a.admit(rights.Caller{Tenant: tenant, Principal: key.Owner}, identity{tenant: tenant}); err != nil {
			a.logFailure("login failed", attempt, "the tenant is suspended or deleted")
		}
		return key, 0, err
	}
	return nil, a.failedLogin(attempt, reason), auth.ErrFailed
}
