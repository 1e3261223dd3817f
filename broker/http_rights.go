package broker

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/authn"
	"github.com/chronik-stream/chronik/httpapi"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/deadline"
	"github.com/chronik-stream/chronik/internal/limits/httpconn"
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
		return b.authn.Local(r)
	}
	anonymous, mode := authn.Anonymous(r), b.settings.Broker().Security
	strict = strict || b.authn.IsRestricted(r)
	if mode == config.SecurityOpen && !strict || r.Header.Get("Authorization") == "" {
		return anonymous, nil
	}
	login, wait, err := b.authn.CheckRequest(r)
	switch {
	case err == nil:
		httpconn.SetTenant(r, login.Tenant)
		return login.Caller, nil
	case mode == config.SecurityEnforcing || strict:
		return anonymous, refuseLogin(r.Context(), wait, err)
	}
	return anonymous, nil
}

// webUser is who sends a request that makes sense for users only.
func (b *Broker) webUser(r *http.Request) (keys.Login, error) {
	if r.Header.Get("Authorization") == "" {
		return keys.Login{}, errNoLogin
	}
	login, wait, err := b.authn.CheckRequest(r)
	if err != nil {
		return keys.Login{}, refuseLogin(r.Context(), wait, err)
	}
	return keys.Login(login), nil
}

var errNoLogin = errors.New("this needs a login")

func refuseLogin(ctx context.Context, wait time.Duration, err error) error {
	return errors.Join(err, deadline.Sleep(ctx, wait))
}

// admitWeb tells in which tenant somebody is, and why they may not see what they ask for, with a status; 0 if they may. While the node
// starts nobody knows, and its metrics tell how far it is.
func (b *Broker) admitWeb(r *http.Request, of httpapi.Scope) (tenant string, status int, why string) {
	if !b.isOpen() {
		return "", 0, ""
	}
	namesTenants := of == httpapi.OfCluster && b.rights.IsolatesTenants() // their topics and groups, that is
	who, err := b.callerOf(r, namesTenants || of == httpapi.OfTenants && b.requiresLogin())
	if slot, ok := r.Context().Value(callerKey{}).(*rights.Caller); ok {
		*slot = who
	}
	may := b.rights.Of(who)
	if namesTenants {
		may = b.rights.Enforced(who)
	}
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
