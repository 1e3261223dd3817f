package authn

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Login is the authenticated sender of an HTTP request.
type Login struct {
	authz.Caller
	Key    *raftmeta.Token // the API key that was used, or nil
	Bearer bool            // a token of the identity provider was used
}

// CheckRequest checks the Authorization header of a request, in any scheme. A missing header is sasl.ErrFailed.
func (a *Authenticator) CheckRequest(r *http.Request) (login Login, delay time.Duration, err error) {
	header, from := r.Header.Get("Authorization"), addressOf(r)
	if id, secret, given := sasl.ParseKey(header); given {
		key, delay, err := a.CheckKey(from, id, secret)
		if err != nil {
			return login, delay, err
		}
		who := authz.Caller{Tenant: key.Tenant, Principal: key.Owner, Address: from, Scope: keyscope.Of(key.Scope())}
		return Login{Caller: who, Key: key}, 0, nil
	}
	if token, given := sasl.ParseBearer(header); given {
		login.Bearer = true
		login.Caller, delay, err = a.CheckBearer(r.Context(), from, sasl.Secret(token))
		return login, delay, err
	}
	user, password, given := r.BasicAuth()
	if !given {
		return login, 0, sasl.ErrFailed
	}
	login.Caller, delay, err = a.CheckPassword(r.Context(), from, user, sasl.Secret(password))
	return login, delay, err
}

// IsRestricted reports whether the credentials of a request, valid or not, belong to a tenant or to an API key with a
// scope. They must be checked in every ACL mode, so that they behave the same before and after ACLs are enforced.
func (a *Authenticator) IsRestricted(r *http.Request) bool {
	header := r.Header.Get("Authorization")
	if _, given := sasl.ParseBearer(header); given {
		return a.o.Tokens.TenantClaim != ""
	}
	if id, _, given := sasl.ParseKey(header); given {
		key, ok := a.o.Image().Token("", id)
		return strings.Contains(id, "/") || ok && len(key.Scope()) > 0
	}
	name, _, _ := r.BasicAuth()
	return strings.Contains(name, "/")
}

// Anonymous returns the caller of a request whose credentials are missing or ignored.
func Anonymous(r *http.Request) authz.Caller {
	return authz.Caller{Principal: authz.Anonymous, Address: addressOf(r)}
}

// Local returns the caller of a request on the local socket: the owner of the data directory, in the default tenant or
// in that of the name acme/@local, which needs no password.
func (a *Authenticator) Local(r *http.Request) (authz.Caller, error) {
	who := authz.Caller{Principal: authz.Local}
	if name, _, given := r.BasicAuth(); given {
		who.Tenant = strings.TrimSuffix(name, "/@"+localUser)
		if _, ok := a.o.Image().Tenant(who.Tenant); !ok {
			return who, sasl.ErrFailed
		}
	}
	return who, nil
}

func addressOf(r *http.Request) (a netip.Addr) {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		a, _ = netip.ParseAddr(host) // the server has written it
	}
	return a
}
