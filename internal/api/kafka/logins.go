package kafka

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/chronik-stream/chronik/internal/security/authn"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// login is the state of SASL on a connection. It belongs to the connection's reader.
type login struct {
	mechanism sasl.Mechanism
	exchange  *authn.Exchange // nil once it is over
	token     string          // the id of the delegation token that was used, or ""
}

// offered returns the mechanisms that a connection may use.
func (a *API) offered(s *wire.Session) []sasl.Mechanism {
	offered := a.authn.Mechanisms(isPrivate(s))
	if only := termsOf(s).Mechanisms; len(only) > 0 {
		offered = slices.DeleteFunc(offered, func(m sasl.Mechanism) bool { return !slices.Contains(only, m) })
	}
	return offered
}

// mayBegin reports whether a connection may authenticate now. It may do so only once, unless its authentication
// expires, and must then use the same mechanism.
func mayBegin(s *wire.Session, m sasl.Mechanism) bool {
	before, ok := s.Login.(*login)
	return !ok || before.exchange == nil && before.mechanism == m && !s.Expires.IsZero()
}

func addressOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

func (a *API) beginLogin(r *wire.Request, m sasl.Mechanism) {
	s := r.Session
	conn := authn.Connection{
		From: addressOf(s.RemoteAddr), ClientID: r.ClientID, Tenant: termsOf(s).Tenant, Local: isLocal(s),
	}
	if s.Login != nil {
		conn.Previous = &authz.Caller{Tenant: s.Tenant, Principal: s.Principal}
	}
	l := &login{mechanism: m, exchange: a.authn.Begin(m, conn)}
	r.UpdateSession(func(s *wire.Session) { s.Login = l })
}

// takeToken continues a connection's authentication and calls answer, possibly later. A response with an error is the
// last on the connection. The token is overwritten, because it may hold a password.
func (a *API) takeToken(r *wire.Request, token []byte, answer func(token []byte, err error)) {
	l := r.Session.Login.(*login)
	enter := func(tenant string) error { return a.enter(r, tenant) }
	reply, session, delay, err := l.exchange.Step(r.Context(), token, enter)
	switch {
	case err == sasl.ErrFailed:
		l.exchange = nil
		r.Last(err)
		if delay == 0 {
			answer(nil, err)
			return
		}
		a.deadlines.At(time.Now().Add(delay), func() { answer(nil, err) })
		return
	case err != nil:
		r.Reset(err) // it is temporary, and most clients treat an error code as final
		return
	case session != nil:
		l.exchange, l.token = nil, session.Token
		a.openSession(r, l.mechanism, session)
	}
	answer(reply, nil)
}

func (a *API) openSession(r *wire.Request, m sasl.Mechanism, session *authn.Session) {
	expires := session.Expires
	if life := a.settings.Broker().LoginLife; life > 0 && (expires.IsZero() || r.Received.Add(life).Before(expires)) {
		expires = r.Received.Add(life)
	}
	r.UpdateSession(func(s *wire.Session) {
		s.Tenant, s.Principal, s.Expires = session.Tenant, session.Principal, expires
		s.Ended = ended(session, s.PeerEnded)
	})
	how := string(m)
	if session.Token != "" {
		how += " by token " + session.Token
	}
	a.note(r, "login", how, "ok")
}

// ended returns wire.Session.Ended for a session on a connection whose certificate may end too.
func ended(session *authn.Session, certificateEnded func() bool) func() bool {
	return func() bool {
		expired := !session.Expires.IsZero() && time.Now().After(session.Expires)
		return expired || session.Revoked != nil && session.Revoked() || certificateEnded != nil && certificateEnded()
	}
}

// CheckPassword forwards to authn.Authenticator.CheckPassword.
func (a *API) CheckPassword(
	ctx context.Context, from netip.Addr, user string, password sasl.Secret,
) (who authz.Caller, wait time.Duration, err error) {
	return a.authn.CheckPassword(ctx, from, user, password)
}

// CheckBearer forwards to authn.Authenticator.CheckBearer.
func (a *API) CheckBearer(
	ctx context.Context, from netip.Addr, token sasl.Secret,
) (who authz.Caller, wait time.Duration, err error) {
	return a.authn.CheckBearer(ctx, from, token)
}

// CheckKey forwards to authn.Authenticator.CheckKey.
func (a *API) CheckKey(
	from netip.Addr, name string, secret sasl.Secret,
) (key *raftmeta.Token, wait time.Duration, err error) {
	return a.authn.CheckKey(from, name, secret)
}
