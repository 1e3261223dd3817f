package authn

import (
	"context"
	"crypto/subtle"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// CheckPassword authenticates a user outside SASL.
func (a *Authenticator) CheckPassword(
	ctx context.Context, from netip.Addr, user string, password sasl.Secret,
) (who authz.Caller, delay time.Duration, err error) {
	return a.checkMessage(ctx, from, "basic", sasl.Plain, "\x00"+user+"\x00"+string(password))
}

// CheckBearer authenticates a token of the identity provider outside SASL.
func (a *Authenticator) CheckBearer(
	ctx context.Context, from netip.Addr, token sasl.Secret,
) (who authz.Caller, delay time.Duration, err error) {
	if a.tokens == nil {
		a.logFailure("login failed", audit.Entry{Address: from, Resource: "bearer"}, config.TokenKeys+" is not set")
		return who, 0, sasl.ErrFailed
	}
	return a.checkMessage(ctx, from, "bearer", sasl.Bearer, "n,,\x01auth=Bearer "+string(token)+"\x01\x01")
}

// checkMessage runs an exchange that consists of one message. scheme names it in logs and metrics.
func (a *Authenticator) checkMessage(
	ctx context.Context, from netip.Addr, scheme string, m sasl.Mechanism, message string,
) (who authz.Caller, delay time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	x := a.begin(m, "")
	_, _, err = x.Step(ctx, []byte(message))
	id, reason := identify(x.User()), reasonOf(x)
	who = authz.Caller{Tenant: id.tenant, Principal: id.principal(), Address: from}
	if err == nil {
		err, reason = a.admit(who, id), notAdmitted
	}
	return who, a.record(audit.Entry{Principal: x.User(), Address: from, Resource: scheme}, reason, err), err
}

// CheckKey authenticates an API key, whose name is ID or acme/ID.
func (a *Authenticator) CheckKey(
	from netip.Addr, name string, secret sasl.Secret,
) (key *raftmeta.Token, delay time.Duration, err error) {
	tenant, id, qualified := strings.Cut(name, "/")
	if !qualified {
		tenant, id = "", name
	}
	hash := secret.Hash()
	key, ok := a.o.Image().Token(tenant, id)
	attempt, reason := audit.Entry{Tenant: tenant, Address: from, Resource: "apikey"}, ""
	if ok {
		attempt.Principal = userOf(key.Owner)
	}
	switch {
	case !ok || !key.Key:
		reason = "unknown or deleted API key"
	case subtle.ConstantTimeCompare(hash[:], key.Hash[:]) != 1:
		reason = "wrong secret for API key " + key.ID
	case key.Expired(a.o.Now().UnixMilli()):
		reason = "API key " + key.ID + " has expired"
	default:
		a.limiter.Succeeded(from)
		err = a.admit(authz.Caller{Tenant: tenant, Principal: key.Owner}, identity{tenant: tenant})
		if err != nil {
			a.logFailure("login failed", attempt, "the tenant is suspended or deleted")
		}
		return key, 0, err
	}
	return nil, a.record(attempt, reason, sasl.ErrFailed), sasl.ErrFailed
}
