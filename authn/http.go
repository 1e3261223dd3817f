package authn

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/security/keyscope"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// Login is the authenticated sender of an HTTP request.
type Login struct {
	rights.Caller
	Key    *raftmeta.Token // the API key that was used, or nil
	Bearer bool            // a token of the identity provider was used
}

// CheckRequest checks the Authorization header of a request, in any scheme. A missing header is auth.ErrFailed.
func (a *Authenticator) CheckRequest(r *http.Request) (login Login, delay time.Duration, err error) {
	header, from := r.Header.Get("Authorization"), addressOf(r)
	if id, secret, given := auth.ParseKey(header); given {
		key, delay, err := a.CheckKey(from, id, secret)
		if err != nil {
			return login, delay, err
		}
		who := rights.Caller{Tenant: key.Tenant, Principal: key.Owner, Address: from, Scope: keyscope.Of(key.Scope())}
		return Login{Caller: who, Key: key}, 0, nil
	}
	if token, given := auth.ParseBearer(header); given {
		login.Bearer = true
		login.Caller, delay, err = a.CheckBearer(r.Context(), from, auth.Secret(token))
		return login, delay, err
	}
	user, password, given := r.BasicAuth()
	if !given {
		return login, 0, auth.ErrFailed
	}
	login.Caller, delay, err = a.CheckPassword(r.Context(), from, user, auth.Secret(password))
	return login, delay, err
}

// IsRestricted reports whether the credentials of a request, valid or not, belong to a tenant or to an API key with a
// scope. They must be checked in every ACL mode, so that they behave the same before and after ACLs are enforced.
func (a *Authenticator) IsRestricted(r *http.Request) bool {
	header := r.Header.Get("Authorization")
	if _, given := auth.ParseBearer(header); given {
		return a.o.Tokens.TenantClaim != ""
	}
	if id, _, given := auth.ParseKey(header); given {
		key, ok := a.o.Image().Token("", id)
		return strings.Contains(id, "/") || ok && len(key.Scope()) > 0
	}
	name, _, _ := r.BasicAuth()
	return strings.Contains(name, "/")
}

// Anonymous returns the caller of a request whose credentials are missing or ignored.
func Anonymous(r *http.Request) rights.Caller {
	return rights.Caller{Principal: rights.Anonymous, Address: addressOf(r)}
}

// Local returns the caller of a request on the local socket: the owner of the data directory, in the default tenant or
// in that of the name acme/@local, which needs no password.
func (a *Authenticator) Local(r *http.Request) (rights.Caller, error) {
	who := rights.Caller{Principal: rights.Local}
	if name, _, given := r.BasicAuth(); given {
		who.Tenant = strings.TrimSuffix(name, "/@"+localUser)
		if _, ok := a.o.Image().Tenant(who.Tenant); !ok {
			return who, auth.ErrFailed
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
