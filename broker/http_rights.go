package broker

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/httpconn"
	"github.com/chronik-stream/chronik/internal/keyscope"
	"github.com/chronik-stream/chronik/keys"
	"github.com/chronik-stream/chronik/rights"
)

// webCaller is who sends a request to the HTTP port: a user with a password, a token or an API key, or nobody in particular. Credentials count only
// where rights do: programs send some to nodes that never asked for any.
func (b *Broker) webCaller(r *http.Request) (rights.Caller, error) { return b.callerOf(r, false) }

// requiresLogin reports whether a Kafka port of this node is closed to anonymous clients by configuration.
func (b *Broker) requiresLogin() bool {
	return slices.ContainsFunc(b.ports, func(p *clientPort) bool {
		return p.security.KafkaAuth == "required" || p.security.ClientCert == "required"
	})
}

// callerOf is webCaller. With strict, credentials count in every ACL mode.
func (b *Broker) callerOf(r *http.Request, strict bool) (rights.Caller, error) {
	if r.Context().Value(localRequest{}) != nil {
		return b.localCaller(r)
	}
	nobody := rights.Caller{Principal: rights.Anonymous, Address: addressOf(r)}
	mode := b.settings.Broker().Security
	strict = strict || b.isOfTenant(r) || b.showsScopedKey(r) // where rights always count
	if mode == config.SecurityOpen && !strict || r.Header.Get("Authorization") == "" {
		return nobody, nil
	}
	login, wait, err := b.webLogin(r)
	switch {
	case err == nil:
		httpconn.SetTenant(r, login.Tenant)
		return login.Caller, nil
	case mode == config.SecurityEnforcing || strict:
		return nobody, refuseLogin(r.Context(), wait, err)
	}
	return nobody, nil
}

// webUser is who sends a request that makes sense for users only.
func (b *Broker) webUser(r *http.Request) (keys.Login, error) {
	if r.Header.Get("Authorization") == "" {
		return keys.Login{}, errNoLogin
	}
	login, wait, err := b.webLogin(r)
	if err != nil {
		return login, refuseLogin(r.Context(), wait, err)
	}
	return login, nil
}

var errNoLogin = errors.New("this needs a login")

// webLogin looks at the credentials of a request. Whoever refuses the request for an error waits that long first.
func (b *Broker) webLogin(r *http.Request) (login keys.Login, wait time.Duration, err error) {
	login.Address = addressOf(r)
	if id, secret, given := auth.ParseKey(r.Header.Get("Authorization")); given {
		if login.Key, wait, err = b.api.CheckKey(login.Address, id, secret); err == nil {
			login.Tenant, login.Principal = login.Key.Tenant, login.Key.Owner
			login.Scope = keyscope.Of(login.Key.Scope())
		}
		return login, wait, err
	}
	if token, given := auth.ParseBearer(r.Header.Get("Authorization")); given {
		login.Bearer = true
		login.Caller, wait, err = b.api.CheckBearer(r.Context(), login.Address, auth.Secret(token))
		return login, wait, err
	}
	user, password, given := r.BasicAuth()
	if !given {
		return login, 0, auth.ErrFailed
	}
	login.Caller, wait, err = b.api.CheckPassword(r.Context(), login.Address, user, auth.Secret(password))
	return login, wait, err
}

// isOfTenant tells whether credentials name a tenant: as acme/alice does.
func (b *Broker) isOfTenant(r *http.Request) bool {
	if _, given := auth.ParseBearer(r.Header.Get("Authorization")); given {
		return b.settings.Broker().Tokens.TenantClaim != ""
	}
	name, _, _ := r.BasicAuth()
	if id, _, given := auth.ParseKey(r.Header.Get("Authorization")); given {
		name = id
	}
	return strings.Contains(name, "/")
}

// showsScopedKey reports whether a request names a key of the default tenant that has a scope. A scope applies in every
// mode, so that a key behaves the same before and after ACLs are enforced.
func (b *Broker) showsScopedKey(r *http.Request) bool {
	id, _, given := auth.ParseKey(r.Header.Get("Authorization"))
	if !given {
		return false
	}
	key, ok := b.meta.Image().Token("", id)
	return ok && len(key.Scope()) > 0
}

func refuseLogin(ctx context.Context, wait time.Duration, err error) error {
	return errors.Join(err, deadline.Sleep(ctx, wait))
}

func addressOf(r *http.Request) (a netip.Addr) {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		a, _ = netip.ParseAddr(host) // the server has written it
	}
	return a
}

// admitWeb tells in which tenant somebody is, and why they may not see what they ask for, with a status; 0 if they may. While the node
// starts nobody knows, and its metrics tell how far it is.
func (b *Broker) admitWeb(r *http.Request, of httpapi.Scope) (tenant string, status int, why string) {
	if !b.isOpen() {
		return "", 0, ""
	}
	who, err := b.callerOf(r, of == httpapi.OfTenants && b.requiresLogin())
	if slot, ok := r.Context().Value(callerKey{}).(*rights.Caller); ok {
		*slot = who
	}
	may := b.rights.Of(who)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case err != nil:
		return "", httpapi.LoginStatus(err), err.Error()
	case who.Scope.Limited() && (of == httpapi.OfTenants || !reads):
		return "", http.StatusForbidden, "an API key with a scope cannot use this route"
	case !who.Scope.Monitors():
		return "", http.StatusForbidden, "the scope of this API key does not include monitoring"
	case of != httpapi.OfTenant && who.Tenant != "":
		return "", http.StatusForbidden, "tenants cannot access cluster-wide information"
	case of == httpapi.OfTenants && (reads && may.MayAsSuper() || !reads && may.MayManageTenants()):
		return "", 0, ""
	case of != httpapi.OfTenants && may.May(auth.Describe, auth.Cluster, auth.TheCluster):
		return who.Tenant, 0, ""
	case who.Principal == rights.Anonymous:
		return "", http.StatusUnauthorized, errNoLogin.Error()
	case of == httpapi.OfTenants:
		return "", http.StatusForbidden, "only super users may access or change this"
	}
	return "", http.StatusForbidden, who.Principal + " may not describe the cluster"
}

// localCaller is the owner of the data directory: in the default tenant, or in that of the name acme/@local, which needs no password.
func (b *Broker) localCaller(r *http.Request) (rights.Caller, error) {
	who := rights.Caller{Principal: rights.Local}
	if name, _, given := r.BasicAuth(); given {
		who.Tenant = strings.TrimSuffix(name, "/@local")
		if _, ok := b.meta.Image().Tenant(who.Tenant); !ok {
			return who, auth.ErrFailed
		}
	}
	return who, nil
}
