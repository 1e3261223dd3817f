// Package authn authenticates the clients of every API: SASL exchanges, and the Basic, Bearer and ApiKey schemes of
// HTTP. All of them share one view of the users, one login rate limiter, and one log of failures.
//
// sasl.ErrFailed means that the credentials are wrong, and never says why; the node's log does. The caller must delay
// its response by the time returned with that error, which slows password guessing. Any other error is temporary.
package authn

import (
	"context"
	"crypto/rand"
	"log/slog"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/jwks"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/sasl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Options are the dependencies of an Authenticator.
type Options struct {
	Image      func() *raftmeta.Image
	Rights     *authz.Judge       // decides which users may act in other tenants
	Tokens     config.TokenConfig // the zero value accepts no bearer tokens
	Now        func() time.Time
	Logger     *slog.Logger
	Audit      *audit.Log // nil if there is none
	Registerer prometheus.Registerer
}

// Authenticator checks credentials. Its methods may be called from any goroutine.
type Authenticator struct {
	o         Options
	passwords *sasl.Passwords
	tokens    *sasl.Tokens // nil without an identity provider
	keys      *jwks.Source // the keys that sign tokens
	limiter   sasl.Brake
	decoys    []byte // the key of this process, used while the cluster has no users
	logged    failureLog
	logins    *prometheus.CounterVec
}

const (
	// derivingShare limits password derivations to this fraction of the cores (one in derivingShare).
	derivingShare = 4
	// loginWait bounds the wait for a derivation slot or for the identity provider.
	loginWait = 10 * time.Second
)

// New returns an Authenticator and registers its metrics.
func New(o Options) *Authenticator {
	a := &Authenticator{
		o:         o,
		passwords: sasl.NewPasswords([]byte(rand.Text()), runtime.GOMAXPROCS(0)/derivingShare, o.Now),
		decoys:    []byte(rand.Text()),
		logins: promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
			Name: "chronik_logins_total",
			Help: "Authentications by mechanism and result. Rising failures: a client has wrong credentials or is guessing.",
		}, []string{"mechanism", "result"}),
	}
	if c := o.Tokens; c.Keys != "" {
		a.keys = jwks.New(c.Keys, nil, o.Now, o.Logger)
		a.tokens = &sasl.Tokens{
			Issuer: c.Issuer, Audience: c.Audience, Claim: c.Claim, TenantClaim: c.TenantClaim, Skew: c.Skew,
			Keys: a.keys.Keys, Mismatch: a.keys.Reread, Now: o.Now,
		}
		promauto.With(o.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
			Name: "chronik_jwks_up",
			Help: "1 if the last read of the identity provider's signing keys succeeded. At 0, new keys are unknown.",
		}, func() float64 {
			if a.keys.Up() {
				return 1
			}
			return 0
		})
	}
	return a
}

// Run keeps the identity provider's signing keys current until ctx ends.
func (a *Authenticator) Run(ctx context.Context) error {
	if a.keys != nil {
		a.keys.Run(ctx)
	}
	return nil
}
