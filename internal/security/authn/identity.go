package authn

import (
	"errors"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// identity is what a login name means:
//
//	alice         a user of the default tenant
//	acme/alice    a user of the tenant acme
//	acme/@alice   a super user of the default tenant who acts in acme: an operator
type identity struct {
	tenant, user string
	operates     bool
}

func identify(name string) identity {
	tenant, user, inTenant := strings.Cut(name, "/")
	if !inTenant {
		return identity{user: name}
	}
	operator, operates := strings.CutPrefix(user, "@")
	return identity{tenant, operator, operates}
}

// qualify prefixes the name of a user or delegation token with the listener's tenant, unless the name has a tenant.
func qualify(tenant, name string) string {
	if tenant == "" || strings.Contains(name, "/") {
		return name
	}
	return tenant + "/" + name
}

// home is the tenant that stores the user.
func (id identity) home() string {
	if id.operates {
		return ""
	}
	return id.tenant
}

func (id identity) principal() string {
	if id.operates {
		return authz.Operator(id.user)
	}
	return "User:" + id.user
}

// localUser stands for the owner of the data directory in acme/@local. No user can act under this name.
const localUser = "local"

func (id identity) isLocal() bool { return id.operates && id.user == localUser }

// ErrSuspended means that the credentials are valid, but their tenant serves no clients.
var ErrSuspended = errors.New("the tenant is suspended, or gone")

// admit checks whether a caller with valid credentials may act in its tenant.
func (a *Authenticator) admit(c authz.Caller, id identity) error {
	if c.Tenant == "" {
		return nil
	}
	t, ok := a.o.Image().Tenant(c.Tenant)
	home := authz.Caller{Principal: "User:" + id.user, Address: c.Address}
	switch {
	case !ok, id.operates && !id.isLocal() && !a.o.Rights.Of(home).MayAsSuper():
		return sasl.ErrFailed
	case id.operates && !a.o.Rights.Of(c).Super(), !id.operates && t.State == raftmeta.TenantDeleting:
		return sasl.ErrFailed
	case t.State != raftmeta.TenantActive && !id.operates:
		return ErrSuspended
	}
	return nil
}

// userOf returns the name in a principal such as User:alice.
func userOf(principal string) string {
	_, name, _ := strings.Cut(principal, ":")
	return name
}
