package httpserver

import (
	"errors"
	"net/http"
	"strings"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/api/alerts"
	"github.com/chronik-stream/chronik/internal/api/elastic"
	"github.com/chronik-stream/chronik/internal/api/rest"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/base/httpconn"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
)

// Gate authenticates requests. An error of its methods is status 401, or 503 if it is Temporary.
type Gate struct {
	Authn    *authn.Authenticator
	Rights   *authz.Judge
	Settings *liveconfig.Settings
	// LoginRequired rejects anonymous requests in every ACL mode. AnonymousSearch exempts those that only search. Other
	// nodes can make both stricter.
	LoginRequired, AnonymousSearch bool
}

var errAnonymous = errors.New("this request needs authentication: send a user and password, an API key or a token")

// Caller returns the sender of a request.
func (g *Gate) Caller(r *http.Request) (authz.Caller, error) {
	required := g.loginRequired()
	who, err := g.identify(r, required)
	if err == nil && required && who.Principal == authz.Anonymous {
		err = errAnonymous
	}
	return who, err
}

// Searcher is like Caller, for the search API.
func (g *Gate) Searcher(r *http.Request) (authz.Caller, error) {
	if g.AnonymousSearch && g.Settings.Broker().Safest[config.AnonymousSearch] != "false" && elastic.OnlyReads(r) {
		return g.identify(r, g.loginRequired())
	}
	return g.Caller(r)
}

func (g *Gate) loginRequired() bool { return g.LoginRequired || g.Settings.Broker().LoginRequired }

// User is like Caller, but requires an authenticated user in every ACL mode.
func (g *Gate) User(r *http.Request) (authn.Login, error) {
	if r.Header.Get("Authorization") == "" {
		return authn.Login{}, errAnonymous
	}
	login, wait, err := g.Authn.CheckRequest(r)
	if err != nil {
		return authn.Login{}, errors.Join(err, deadline.Sleep(r.Context(), wait))
	}
	return login, nil
}

// identify accepts anonymous requests. Unless strict, it also treats wrong credentials as none while ACLs are not
// enforced, because programs send some to nodes that never asked for any.
func (g *Gate) identify(r *http.Request, strict bool) (authz.Caller, error) {
	if r.Context().Value(localKey{}) != nil {
		return g.Authn.Local(r)
	}
	anonymous, mode := authn.Anonymous(r), g.Settings.Broker().Security
	strict = strict || mode == config.SecurityEnforcing || g.Authn.IsRestricted(r)
	// A saved search needs its owner once ACLs are enforced.
	owned := strings.HasPrefix(r.URL.Path, "/v1/searches/") || strings.HasPrefix(r.URL.Path, alerts.Prefix)
	if mode == config.SecurityOpen && !strict && !owned || r.Header.Get("Authorization") == "" {
		return anonymous, nil
	}
	login, wait, err := g.Authn.CheckRequest(r)
	switch {
	case err == nil:
		httpconn.SetTenant(r, login.Tenant)
		return login.Caller, nil
	case strict:
		return anonymous, errors.Join(err, deadline.Sleep(r.Context(), wait))
	}
	return anonymous, nil
}

// admit authorizes a request for a route of package rest. It returns the tenant, or a status and a reason.
func (g *Gate) admit(r *http.Request, of rest.Scope) (tenant string, status int, why string) {
	namesTenants := of == rest.OfCluster && g.Rights.IsolatesTenants() // the response has their topics and groups
	authenticate := g.Caller
	if r.Pattern == "GET /metrics" { // a scraper needs credentials only where it needs a permission
		authenticate = func(r *http.Request) (authz.Caller, error) { return g.identify(r, namesTenants) }
	}
	who, err := authenticate(r)
	if slot, ok := r.Context().Value(callerKey{}).(*authz.Caller); ok {
		*slot = who
	}
	may := g.Rights.Of(who)
	if namesTenants {
		may = g.Rights.Enforced(who)
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case err != nil:
		return "", rest.LoginStatus(err), err.Error()
	case who.Scope.Limited() && (of == rest.OfTenants || !reads):
		return "", http.StatusForbidden, "an API key with a scope cannot use this route"
	case !who.Scope.Monitors():
		return "", http.StatusForbidden, "the scope of this API key does not include monitoring"
	case of != rest.OfTenant && who.Tenant != "":
		return "", http.StatusForbidden, "tenants cannot access cluster-wide information"
	case of == rest.OfTenants && (reads && may.MayAsSuper() || !reads && may.MayManageTenants()):
		return "", 0, ""
	case of != rest.OfTenants && may.May(acl.Describe, acl.Cluster, acl.TheCluster):
		return who.Tenant, 0, ""
	case who.Principal == authz.Anonymous:
		return "", http.StatusUnauthorized, errAnonymous.Error()
	case of == rest.OfTenants:
		return "", http.StatusForbidden, "only super users may access or change this"
	}
	return "", http.StatusForbidden, who.Principal + " may not describe the cluster"
}
