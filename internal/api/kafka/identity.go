package kafka

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

var errLoginRevoked = errors.New("the user or token of this connection was deleted or revoked")

// enter counts an authenticated connection until it ends.
func (a *API) enter(r *wire.Request, tenant string) error {
	if tenant == r.Session.Tenant { // the default tenant, or already counted for a certificate or an earlier authentication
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

// checkTenant returns an error if the state of a connection's tenant requires closing it.
func (a *API) checkTenant(s *wire.Session) error {
	if s.Tenant == "" {
		return nil
	}
	t, ok := a.meta.Image().Tenant(s.Tenant)
	if !ok || t.State != raftmeta.TenantActive && !authz.Operates(s.Principal) {
		return authn.ErrSuspended
	}
	return nil
}

// checkStorage rejects records once a tenant has reached its storage limit.
func (a *API) checkStorage(tenant string) error {
	if err := a.tenants.MayStore(tenant); err != nil {
		a.quotas.Rejected(tenant, raftmeta.LimitStorageBytes)
		return refuse(kerr.PolicyViolation, err.Error())
	}
	return nil
}

// loggerOf returns the logger for events in a tenant.
func (a *API) loggerOf(tenant string) *slog.Logger {
	if tenant == "" {
		return a.logger
	}
	return a.logger.With("tenant", tenant)
}

// isLocal reports whether a connection uses the local socket and has not authenticated as another user.
func isLocal(s *wire.Session) bool { return s.Principal == authz.Local }

// findAnywhere looks up a topic for the cluster-wide APIs, which tenants cannot use. There, a tenant's topic is written
// as acme/orders, which is not a valid topic name.
func (a *API) findAnywhere(img *raftmeta.Image, who caller, name string) (*raftmeta.Topic, error) {
	if tenant, topic, ok := strings.Cut(name, "/"); ok && tenant != "" && who.MayAsSuper() {
		return a.find(img, tenant, topicRef{name: topic})
	}
	return a.find(img, who.tenant, topicRef{name: name})
}
