package kafka

import (
	"fmt"

	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// Terms restrict how a connection may authenticate. The zero value allows everything.
type Terms struct {
	// Tenant is the only tenant that the client may authenticate to, as selected by the listener or the TLS server
	// name. That is not proof of identity, so nothing is served before authentication. If it is "", authentication
	// selects the tenant.
	Tenant string
	// Mechanisms lists the allowed SASL mechanisms. Empty means all.
	Mechanisms []sasl.Mechanism
}

func termsOf(s *wire.Session) Terms {
	t, _ := s.Terms.(Terms)
	return t
}

// Receive accepts a new connection on the given terms. principal is the identity from its certificate, or "". After an
// error, the connection must be closed.
func (a *API) Receive(t Terms, principal string) (peer wire.Peer, err error) {
	peer = wire.Peer{Principal: principal, Terms: t, LoginFirst: t.Tenant != ""}
	if t.Tenant == "" || principal == "" {
		return peer, nil
	}
	if tenant, ok := a.meta.Image().Tenant(t.Tenant); !ok || tenant.State != raftmeta.TenantActive {
		return peer, fmt.Errorf("%s: %w", t.Tenant, authn.ErrSuspended)
	}
	peer.Tenant = t.Tenant
	peer.Gone, err = a.tenants.Enter(t.Tenant)
	if err != nil {
		a.quotas.Rejected(t.Tenant, raftmeta.LimitConnections)
	}
	return peer, err
}
