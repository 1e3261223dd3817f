package kafkaapi

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
	"github.com/chronik-stream/chronik/wire"
)

// identity is whom a name means that somebody logs in with: alice; acme/alice, who is a user of the tenant acme; or acme/@alice, a super
// user of the default tenant who acts in acme.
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

// identity is whom the exchange is for.
func (l *login) identity() identity {
	switch x := l.exchange; {
	case x.Token() != "": // names of owners can hold any letter, and say nothing of a tenant
		return identity{tenant: identify(l.terms.qualify(x.Token())).tenant, user: x.User()}
	case l.mechanism == auth.Bearer: // one issuer serves all tenants, so only its word counts
		return identify(x.User())
	default:
		return identify(l.terms.qualify(x.User()))
	}
}

// home is the tenant whose user it is.
func (id identity) home() string {
	if id.operates {
		return ""
	}
	return id.tenant
}

func (id identity) principal() string {
	if id.operates {
		return rights.Operator(id.user)
	}
	return "User:" + id.user
}

// localUser stands for the owner of the data directory where a name is wanted: acme/@local. No other user can act under it.
const localUser = "local"

var errLoginRevoked = errors.New("the user or token of this connection was deleted or revoked")

var errSuspended = errors.New("the tenant is suspended, or gone")

// admit tells whether somebody whose password is right may act in their tenant. auth.ErrFailed is final; what passes is another error.
func (a *API) admit(c rights.Caller, id identity) error {
	if c.Tenant == "" {
		return nil
	}
	t, ok := a.meta.Image().Tenant(c.Tenant)
	home := rights.Caller{Principal: "User:" + id.user, Address: c.Address}
	switch {
	case !ok, id.operates && id.user != localUser && !a.rights.Of(home).MayAsSuper():
		return auth.ErrFailed
	case id.operates && !a.rights.Of(c).Super(), !id.operates && t.State == raftmeta.TenantDeleting:
		return auth.ErrFailed
	case t.State != raftmeta.TenantActive && !id.operates:
		return errSuspended
	}
	return nil
}

// enter counts a connection that has logged in, until it ends.
func (a *API) enter(r *wire.Request, tenant string) error {
	if tenant == r.Session.Tenant { // the default one, or a certificate or an earlier login has counted it
		return nil
	}
	leave, err := a.tenants.Enter(tenant)
	if err != nil {
		a.quotas.Rejected(tenant, raftmeta.LimitConnections)
		return err
	}
	context.AfterFunc(r.Context(), leave)
	return nil
}

// checkTenant tells why a connection must end, because of what has become of its tenant.
func (a *API) checkTenant(s *wire.Session) error {
	if s.Tenant == "" {
		return nil
	}
	t, ok := a.meta.Image().Tenant(s.Tenant)
	if !ok || t.State != raftmeta.TenantActive && !rights.Operates(s.Principal) {
		return errSuspended
	}
	return nil
}

// checkStorage refuses records beyond what a tenant may store.
func (a *API) checkStorage(tenant string) error {
	if err := a.tenants.MayStore(tenant); err != nil {
		a.quotas.Rejected(tenant, raftmeta.LimitStorageBytes)
		return refuse(kerr.PolicyViolation, err.Error())
	}
	return nil
}

// loggerOf is for what happens in a tenant.
func (a *API) loggerOf(tenant string) *slog.Logger {
	if tenant == "" {
		return a.logger
	}
	return a.logger.With("tenant", tenant)
}

// localExchange lets the owner of the data directory act in any tenant: by PLAIN, as NAME/@local, with any password. Everybody else logs in
// as ever.
type localExchange struct {
	auth.Exchange
	name string
}

func (x *localExchange) User() string {
	if x.name != "" {
		return x.name
	}
	return x.Exchange.User()
}

func (x *localExchange) Step(ctx context.Context, token []byte) (answer []byte, done bool, err error) {
	if parts := strings.Split(string(token), "\x00"); len(parts) == 3 && strings.HasSuffix(parts[1], "/@"+localUser) {
		x.name = parts[1]
		return []byte{}, true, nil
	}
	return x.Exchange.Step(ctx, token)
}

// isLocal tells whether a connection came by the local socket, and has not logged in as somebody else.
func isLocal(s *wire.Session) bool { return s.Principal == rights.Local }

// findAnywhere finds a topic for the APIs about the whole cluster, which are not served in tenants: super users name one of a tenant as
// acme/orders. No topic has such a name.
func (a *API) findAnywhere(img *raftmeta.Image, who caller, name string) (*raftmeta.Topic, error) {
	if tenant, topic, ok := strings.Cut(name, "/"); ok && tenant != "" && who.MayAsSuper() {
		return a.find(img, tenant, topicRef{name: topic})
	}
	return a.find(img, who.tenant, topicRef{name: name})
}
