package authn

import (
	"context"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// maxMessageBytes bounds a SASL message, parts of which an Exchange keeps until it ends. A listener that requires
// authentication accepts no larger request.
const maxMessageBytes = 64 << 10

// Mechanisms returns the SASL mechanisms for a connection. PLAIN and OAUTHBEARER send the secret itself, so they are
// offered only on a private connection, which others cannot read.
func (a *Authenticator) Mechanisms(private bool) []sasl.Mechanism {
	offered := []sasl.Mechanism{sasl.SCRAM256, sasl.SCRAM512}
	if private {
		offered = append(offered, sasl.Plain)
		if a.tokens != nil {
			offered = append(offered, sasl.Bearer)
		}
	}
	return offered
}

// Connection is what is known of a client before a SASL exchange.
type Connection struct {
	From     netip.Addr
	ClientID string
	// Tenant is the only one to log in to, as the listener or the TLS server name has selected it. With "", the login
	// name selects one.
	Tenant string
	// Local marks the owner of the data directory, who can enter any tenant: by PLAIN, as NAME/@local, with any password.
	Local bool
	// Previous is the result of the connection's last login, without an address, or nil. It must not change.
	Previous *authz.Caller
}

// Session is the result of a successful exchange.
type Session struct {
	Tenant, Principal string
	Expires           time.Time // zero if the credentials do not expire
	Token             string    // the id of the delegation token that was used, or ""
	// Revoked reports whether the user or token has been deleted since, or its logins ended. It may be called from any
	// goroutine. It is nil for principals that the metadata does not hold.
	Revoked func() bool
}

// Exchange is one SASL authentication. It belongs to one goroutine.
type Exchange struct {
	a         *Authenticator
	conn      Connection
	mechanism sasl.Mechanism
	began     uint64 // the metadata index when the exchange began
	steps     sasl.Exchange
}

// Begin starts an exchange with one of the Mechanisms.
func (a *Authenticator) Begin(m sasl.Mechanism, c Connection) *Exchange {
	x := &Exchange{a: a, conn: c, mechanism: m, began: a.o.Image().Index(), steps: a.begin(m, c.Tenant)}
	if c.Local && c.Previous == nil && m == sasl.Plain {
		x.steps = &localExchange{Exchange: x.steps}
	}
	return x
}

// Step takes the client's next message and returns the reply. A session or an error ends the exchange. Step overwrites
// the message, which may hold a password.
//
// After the credentials of a tenant's own user are verified, Step calls enter, whose error postpones the login.
func (x *Exchange) Step(
	ctx context.Context, message []byte, enter func(tenant string) error,
) (reply []byte, s *Session, delay time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	done, reason, err := false, "the SASL message is larger than 64 KiB", sasl.ErrFailed
	if len(message) <= maxMessageBytes {
		reply, done, err = x.steps.Step(ctx, message)
		reason = reasonOf(x.steps)
	}
	clear(message)
	if err == nil && !done {
		return reply, nil, 0, nil
	}
	id := x.identity()
	if err == nil {
		reason, err = x.admit(id, enter)
	}
	delay = x.a.record(audit.Entry{
		Principal: qualify(x.conn.Tenant, x.steps.User()), Address: x.conn.From, Client: x.conn.ClientID,
		Resource: string(x.mechanism),
	}, reason, err)
	if err != nil {
		return nil, nil, delay, err
	}
	x.a.logins.WithLabelValues(string(x.mechanism), "ok").Inc()
	return reply, &Session{
		Tenant: id.tenant, Principal: id.principal(), Expires: x.steps.Until(), Token: x.steps.Token(),
		Revoked: x.revoked(id),
	}, 0, nil
}

func (x *Exchange) identity() identity {
	switch {
	case x.steps.Token() != "": // the owner's name can hold any character, and names no tenant
		return identity{tenant: identify(qualify(x.conn.Tenant, x.steps.Token())).tenant, user: x.steps.User()}
	case x.mechanism == sasl.Bearer: // one issuer serves all tenants, so only the token's claim selects the tenant
		return identify(x.steps.User())
	default:
		return identify(qualify(x.conn.Tenant, x.steps.User()))
	}
}

// admit checks a client whose credentials are valid. The reason explains sasl.ErrFailed.
func (x *Exchange) admit(id identity, enter func(tenant string) error) (reason string, err error) {
	who := authz.Caller{Tenant: id.tenant, Principal: id.principal()}
	switch {
	case x.conn.Tenant != "" && x.conn.Tenant != who.Tenant:
		return "the listener serves another tenant", sasl.ErrFailed
	case x.conn.Previous != nil && *x.conn.Previous != who: // earlier requests belong to the first user
		return "re-authentication must not change the user", sasl.ErrFailed
	}
	if err := x.a.admit(who, id); err != nil || id.operates {
		return notAdmitted, err
	}
	return "", enter(who.Tenant)
}

// revoked returns Session.Revoked. While no user or token changes, a call costs one comparison.
func (x *Exchange) revoked(id identity) func() bool {
	if x.mechanism == sasl.Bearer || id.isLocal() {
		return nil
	}
	image, began, token := x.a.o.Image, x.began, x.steps.Token() // the connection must not keep x alive
	var seen atomic.Pointer[raftmeta.Logins]
	seen.Store(&raftmeta.Logins{})
	return func() bool {
		img := image()
		if img.Logins() == *seen.Load() {
			return false
		}
		user, valid := img.User(id.home(), id.user)
		valid = valid && user.LoginsEnded <= began
		if token != "" {
			_, valid = img.Token(id.tenant, identify(token).user)
		}
		if valid {
			seen.Store(new(img.Logins()))
		}
		return !valid
	}
}

// localExchange accepts NAME/@local with any password. Other names authenticate as usual.
type localExchange struct {
	sasl.Exchange
	name string
}

func (x *localExchange) User() string {
	if x.name != "" {
		return x.name
	}
	return x.Exchange.User()
}

func (x *localExchange) Step(ctx context.Context, message []byte) (reply []byte, done bool, err error) {
	if parts := strings.Split(string(message), "\x00"); len(parts) == 3 && strings.HasSuffix(parts[1], "/@"+localUser) {
		x.name = parts[1]
		return []byte{}, true, nil
	}
	return x.Exchange.Step(ctx, message)
}
