package kafkaapi

import (
	"context"
	"crypto/subtle"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/audit"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// CheckPassword is a login without SASL, for other protocols, and tells who it is. The error is auth.ErrFailed, or one that passes. Whoever
// refuses a request for it waits that long first: who guesses has to bear it.
func (a *API) CheckPassword(ctx context.Context, from netip.Addr, user string, password auth.Secret) (who rights.Caller, wait time.Duration, err error) {
	exchange := auth.Begin(auth.Plain, auth.Means{Users: knownUsers{image: a.meta.Image, decoys: a.logins.decoys, now: a.now()}, Passwords: a.logins.passwords})
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	_, _, err = exchange.Step(ctx, []byte("\x00"+user+"\x00"+string(password)))
	return a.concludeLogin(from, "basic", user, err)
}

// CheckBearer is CheckPassword for a token of OAUTHBEARER.
func (a *API) CheckBearer(ctx context.Context, from netip.Addr, token auth.Secret) (who rights.Caller, wait time.Duration, err error) {
	if a.logins.tokens == nil {
		return who, 0, auth.ErrFailed
	}
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	user, _, err := a.logins.tokens.Check(ctx, string(token))
	return a.concludeLogin(from, "bearer", user, err)
}

// concludeLogin ends a login whose credentials were checked with the result err.
func (a *API) concludeLogin(from netip.Addr, way, user string, err error) (who rights.Caller, wait time.Duration, _ error) {
	id := identify(user)
	who = rights.Caller{Tenant: id.tenant, Principal: id.principal(), Address: from}
	if err == nil {
		err = a.admit(who, id)
	}
	switch {
	case err == auth.ErrFailed:
		wait = a.failedLogin(audit.Entry{Principal: user, Address: from, Resource: way})
	case err == nil:
		a.logins.brake.Succeeded(from)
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
	if ok && key.Key && !key.Expired(a.now().UnixMilli()) && subtle.ConstantTimeCompare(hash[:], key.Hash[:]) == 1 {
		a.logins.brake.Succeeded(from)
		return key, 0, a.admit(rights.Caller{Tenant: tenant, Principal: key.Owner}, identity{tenant: tenant})
	}
	failed := audit.Entry{Tenant: tenant, Address: from, Resource: "apikey"}
	if ok {
		_, failed.Principal = splitPrincipal(key.Owner)
	}
	return nil, a.failedLogin(failed), auth.ErrFailed
}

// failedLogin notes a failure, and says how long its answer has to wait.
func (a *API) failedLogin(e audit.Entry) time.Duration {
	a.logins.done.WithLabelValues(e.Resource, "failed").Inc()
	a.reportFailure(e)
	return a.logins.brake.Failed(e.Address, a.now())
}
