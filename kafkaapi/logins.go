package kafkaapi

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/audit"
	"github.com/chronik-stream/chronik/internal/config"
	"github.com/chronik-stream/chronik/internal/jwks"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
	"github.com/chronik-stream/chronik/wire"
)

// logins is what the logins of all connections share.
type logins struct {
	passwords *auth.Passwords
	tokens    *auth.Tokens // nil: nobody logs in by them
	keys      *jwks.Source // of tokens
	limiter   auth.Brake
	decoys    []byte // of this process, as long as the cluster has no users
	logged    failureLog
	done      *prometheus.CounterVec
}

// login is how far a connection is. It belongs to the reader of the connection.
type login struct {
	mechanism auth.Mechanism
	terms     Terms
	seen      uint64         // the index of the metadata by which it is judged
	exchange  auth.Exchange  // nil once it is over
	token     string         // the id of the delegation token that it was by
	again     *rights.Caller // whom the login before on this connection was for; nil: there was none
}

const (
	// derivingShare of the cores derive passwords at a time.
	derivingShare = 4
	// loginWait bounds the wait for a turn at that.
	loginWait = 10 * time.Second
	// maxTokenBytes bounds a SASL message, parts of which a connection keeps until its login ends. A listener that
	// requires a login takes no larger request.
	maxTokenBytes = 64 << 10
)

func newLogins(now func() time.Time, logger *slog.Logger, tokens config.TokenConfig, reg prometheus.Registerer) *logins {
	l := &logins{
		passwords: auth.NewPasswords([]byte(rand.Text()), runtime.GOMAXPROCS(0)/derivingShare, now),
		decoys:    []byte(rand.Text()),
		done: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_logins_total",
			Help: "Authentications by mechanism and result. Rising failures: a client has wrong credentials or is guessing.",
		}, []string{"mechanism", "result"}),
	}
	if c := tokens; c.Keys != "" {
		l.keys = jwks.New(c.Keys, nil, now, logger)
		l.tokens = &auth.Tokens{
			Issuer: c.Issuer, Audience: c.Audience, Claim: c.Claim, TenantClaim: c.TenantClaim, Skew: c.Skew,
			Keys: l.keys.Keys, Now: now,
		}
		promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
			Name: "chronik_jwks_up",
			Help: "1 if the last read of the identity provider's signing keys succeeded. At 0, new keys are unknown.",
		}, func() float64 {
			if l.keys.Up() {
				return 1
			}
			return 0
		})
	}
	return l
}

// run keeps the signing keys of tokens current until ctx ends.
func (l *logins) run(ctx context.Context) error {
	if l.keys != nil {
		l.keys.Run(ctx)
	}
	return nil
}

// scramNumbers are the mechanisms of credentials in the metadata log.
var scramNumbers = map[auth.Mechanism]raftmeta.ScramMechanism{auth.SCRAM256: raftmeta.ScramSHA256, auth.SCRAM512: raftmeta.ScramSHA512}

// knownUsers are the users in the metadata, by the names that they log in with; see identify. It holds no image, which
// a client could keep alive by never finishing its login.
type knownUsers struct {
	image  func() *raftmeta.Image
	decoys []byte // if the cluster has no key: then it has no users, and there is nobody to hide
	now    time.Time
	terms  Terms
}

func (u knownUsers) Verifier(name string, m auth.Mechanism) (v auth.Verifier, ok bool) {
	id := identify(u.terms.qualify(name))
	user, ok := u.image().User(id.home(), id.user)
	if !ok || id.operates && id.user == localUser {
		return v, false
	}
	c, ok := user.Credential(scramNumbers[m])
	v = verifierOf(c)
	if older, counts := user.OlderCredential(scramNumbers[m], u.now.UnixMilli()); counts {
		was := verifierOf(older)
		v.Older = &was
	}
	return v, ok
}

// Token finds a token by the name with which it logs in: ID, or acme/ID.
func (u knownUsers) Token(name string, m auth.Mechanism) (t auth.Token, ok bool) {
	id := identify(u.terms.qualify(name))
	if id.operates {
		return t, false
	}
	kept, ok := u.image().Token(id.tenant, id.user)
	if !ok || kept.Expired(u.now.UnixMilli()) {
		return t, false
	}
	c, ok := kept.Credential(scramNumbers[m])
	_, owner := splitPrincipal(kept.Owner)
	return auth.Token{Verifier: verifierOf(c), Owner: owner, Until: time.UnixMilli(kept.ExpiresAt)}, ok
}

func verifierOf(c raftmeta.Credential) auth.Verifier {
	return auth.Verifier{Salt: c.Salt, Iterations: int(c.Iterations), StoredKey: c.StoredKey, ServerKey: c.ServerKey}
}

// Canonical: acme/@alice has the salt of alice, so it has to have it, too, if there is none of them.
func (u knownUsers) Canonical(name string) string {
	name = u.terms.qualify(name)
	if id := identify(name); id.operates && id.user != localUser {
		return id.user
	}
	return name
}

func (u knownUsers) DecoyKey() []byte {
	if key := u.image().DecoyKey(); key != (raftmeta.DecoyKey{}) {
		return key[:]
	}
	return u.decoys
}

// offered are the mechanisms that a connection may log in with. Some send the password or token itself, so those are not for
// connections which others can read.
func (l *logins) offered(s *wire.Session) []auth.Mechanism {
	offered := []auth.Mechanism{auth.SCRAM256, auth.SCRAM512}
	if isPrivate(s) {
		offered = append(offered, auth.Plain)
		if l.tokens != nil {
			offered = append(offered, auth.Bearer)
		}
	}
	if only := termsOf(s).Mechanisms; len(only) > 0 {
		offered = slices.DeleteFunc(offered, func(m auth.Mechanism) bool { return !slices.Contains(only, m) })
	}
	return offered
}

// mayBegin says whether a connection may log in now: once, unless its login expires. Then it goes on as it has begun.
func mayBegin(s *wire.Session, m auth.Mechanism) bool {
	before, ok := s.Login.(*login)
	return !ok || before.exchange == nil && before.mechanism == m && !s.Expires.IsZero()
}

func addressOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

func (a *API) beginLogin(r *wire.Request, m auth.Mechanism) {
	img, terms := a.meta.Image(), termsOf(r.Session)
	means := auth.Means{
		Users: knownUsers{a.meta.Image, a.logins.decoys, a.now(), terms}, Nonce: rand.Text, Passwords: a.logins.passwords, Tokens: a.logins.tokens,
	}
	l := &login{mechanism: m, terms: terms, seen: img.Index(), exchange: auth.Begin(m, means)}
	switch {
	case r.Session.Login != nil:
		l.again = &rights.Caller{Tenant: r.Session.Tenant, Principal: r.Session.Principal}
	case isLocal(r.Session) && m == auth.Plain:
		l.exchange = &localExchange{Exchange: l.exchange}
	}
	r.UpdateSession(func(s *wire.Session) { s.Login = l })
}

// takeToken goes on with the login of a connection and calls answer, perhaps later, with auth.ErrFailed if it has failed. Then that
// is the last answer. The token is overwritten: it may hold a password.
func (a *API) takeToken(r *wire.Request, token []byte, answer func(token []byte, err error)) {
	l := r.Session.Login.(*login)
	ctx, cancel := context.WithTimeout(r.Context(), loginWait)
	defer cancel()
	said, done, err := []byte(nil), false, auth.ErrFailed
	if len(token) <= maxTokenBytes {
		said, done, err = l.exchange.Step(ctx, token)
	}
	clear(token)
	id, from := l.identity(), addressOf(r.Session.RemoteAddr)
	who := rights.Caller{Tenant: id.tenant, Principal: id.principal()}
	reason := reasonOf(l.exchange)
	switch {
	case len(token) > maxTokenBytes:
		reason = "the SASL message is larger than 64 KiB"
	case !done:
	case l.terms.Tenant != "" && l.terms.Tenant != who.Tenant:
		err, reason = auth.ErrFailed, "the listener serves another tenant"
	case l.again != nil && *l.again != who: // earlier requests belong to the first user
		err, reason = auth.ErrFailed, "re-authentication must not change the user"
	default:
		if err, reason = a.admit(who, id), notAdmitted; err == nil && !id.operates {
			err = a.enter(r, who.Tenant)
		}
	}
	attempt := audit.Entry{
		Principal: l.terms.qualify(l.exchange.User()), Address: from, Client: r.ClientID, Resource: string(l.mechanism),
	}
	switch {
	case err == auth.ErrFailed:
		delay := a.failedLogin(attempt, reason)
		l.exchange = nil
		r.Last(err)
		if delay == 0 {
			answer(nil, err)
			return
		}
		a.deadlines.At(time.Now().Add(delay), func() { answer(nil, err) })
		return
	case err != nil:
		a.postponedLogin(attempt, err)
		r.Reset(err) // it passes, and an error would be final for most clients
		return
	case done:
		a.logins.done.WithLabelValues(string(l.mechanism), "ok").Inc()
		a.logins.limiter.Succeeded(from)
		expires := l.exchange.Until()
		l.token = l.exchange.Token()
		l.exchange = nil
		if life := a.settings.Broker().LoginLife; life > 0 && (expires.IsZero() || r.Received.Add(life).Before(expires)) {
			expires = r.Received.Add(life)
		}
		r.UpdateSession(func(s *wire.Session) {
			s.Tenant, s.Principal, s.Expires, s.Ended = who.Tenant, who.Principal, expires, a.endOf(l, id)
		})
		how := string(l.mechanism)
		if l.token != "" {
			how += " by token " + l.token
		}
		a.note(r, "login", how, "ok")
	}
	answer(said, nil)
}

// endOf tells whether the user or the token is gone by which somebody has logged in, or all logins of that time have been ended. As long as there is no change of any, that costs a comparison.
// Who came by other means is known elsewhere.
func (a *API) endOf(l *login, id identity) func() bool {
	if l.mechanism == auth.Bearer || id.operates && id.user == localUser {
		return nil
	}
	token := identify(l.token)
	var seen atomic.Pointer[raftmeta.Logins] // a parked fetch asks from another goroutine
	seen.Store(&raftmeta.Logins{})
	return func() bool {
		img := a.meta.Image()
		if img.Logins() == *seen.Load() {
			return false
		}
		user, there := img.User(id.home(), id.user)
		there = there && user.LoginsEnded <= l.seen
		if l.token != "" {
			_, there = img.Token(id.tenant, token.user)
		}
		if there {
			seen.Store(new(img.Logins()))
		}
		return !there
	}
}
