package kafka

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/deadline"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/security/quota"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
)

// meter enforces request time quotas on the callers of an API. If no quotas exist, it costs one comparison.
func (a *API) meter(api wire.API) wire.API {
	if a == nil || api.Key == int16(kmsg.SASLHandshake) || api.Key == int16(kmsg.SASLAuthenticate) { // authentication is deliberately slow
		return api
	}
	handle := api.Handle
	api.Handle = func(r *wire.Request) {
		limits := a.limits(r)
		if limits == nil {
			handle(r)
			return
		}
		began := r.Started()
		a.hold(r, limits, raftmeta.RequestPercentage, limits.Debt(raftmeta.RequestPercentage, began))
		waits := api.Waits || api.Key == int16(kmsg.Produce) &&
			(limits.Backlog(began) > 0 || limits.TenantDebt(raftmeta.ProducerByteRate, began) > 0)
		handle(r)
		took := r.Took()
		if waits {
			took = min(took, workOfWaiting)
		}
		limits.Take(raftmeta.RequestPercentage, 100*took.Seconds(), began)
	}
	return api
}

// workOfWaiting caps the time that is charged for a request that waits for a disk or for other nodes.
const workOfWaiting = time.Millisecond

// limits returns the caller's quota limits, or nil if no quotas exist. Call it only inside the handler.
func (a *API) limits(r *wire.Request) *quota.Limits {
	s := r.Session
	found, _ := s.Limits.(*quota.Limits)
	if found == nil && !a.quotas.Any(s.Tenant) || s.Principal == authz.Local {
		return nil
	}
	user := strings.TrimPrefix(cmp.Or(s.Principal, authz.Anonymous), "User:")
	limits := a.quotas.Of(quota.Client{Tenant: s.Tenant, User: user, ID: r.ClientID}, found)
	if limits != found {
		if !a.quotas.Any(s.Tenant) {
			limits = nil
		}
		r.UpdateSession(func(s *wire.Session) { s.Limits = limits })
	}
	return limits
}

// hold throttles the caller for d.
func (a *API) hold(r *wire.Request, limits *quota.Limits, key raftmeta.QuotaKey, d time.Duration) {
	if d > 0 {
		r.Throttle(d)
		limits.Held(key, d)
	}
}

// chargeProduce counts a Produce request before its records are appended, and throttles the connection.
//
// Throttling alone does not stop a client that opens a new connection for each request. So the first request of a
// connection waits until its quota has recovered from earlier requests. Every request also waits for its tenant's limit,
// and is rejected if that would take a whole window.
func (a *API) chargeProduce(r *wire.Request) error {
	const key = raftmeta.ProducerByteRate
	limits, _ := r.Session.Limits.(*quota.Limits) // set by meter
	if limits == nil {
		return nil
	}
	now := r.Started()
	if wait := limits.Backlog(now); wait > 0 {
		limits.Held(key, wait)
		_ = deadline.Sleep(r.Context(), wait) // as in Kafka, a request that has arrived is served even if the client is gone
		now = time.Now()
	}
	limits.Produced()
	backlog := limits.TenantDebt(key, now)
	if backlog >= quota.Window {
		a.quotas.Rejected(r.Session.Tenant, raftmeta.LimitProduceBytes)
		a.hold(r, limits, key, quota.Window)
		return errTenantRate
	}
	wait := limits.Take(key, float64(r.Size), now)
	if backlog > backlogSlack {
		if err := deadline.Sleep(r.Context(), backlog-backlogSlack); err != nil {
			return err
		}
	}
	if wait > 0 {
		a.hold(r, limits, key, wait-time.Since(now))
	}
	return nil
}

// backlogSlack is how far a tenant can be ahead of produce_bytes before its requests wait.
const backlogSlack = time.Second

// errTenantRate uses the only error code that all producers retry.
var errTenantRate = refuse(kerr.RequestTimedOut, "the tenant exceeds its limit produce_bytes; nothing was written")

// mutations counts the partitions that a request creates and deletes. Its methods may be called from any goroutine.
type mutations struct {
	limits *quota.Limits
	strict bool // the client can handle a rejection
}

// mutations starts counting the mutations of a request. understoodFrom is the first version that supports
// THROTTLING_QUOTA_EXCEEDED.
func (a *API) mutations(r *wire.Request, understoodFrom int16) mutations {
	return mutations{a.limits(r), r.Version >= understoodFrom}
}

// notUnderstood is for responses that have no field for the rejection.
const notUnderstood = math.MaxInt16

func (m mutations) add(partitions int) error {
	now := time.Now()
	if !m.strict {
		m.limits.Take(raftmeta.ControllerMutationRate, float64(partitions), now)
		return nil
	}
	if !m.limits.Spend(raftmeta.ControllerMutationRate, float64(partitions), now) {
		return errTooManyMutations
	}
	return nil
}

// once returns a function like add that counts only once, for an operation that may be retried.
func (m mutations) once() func(partitions int) error {
	counted := false
	return func(partitions int) (err error) {
		if !counted {
			err = m.add(partitions)
			counted = err == nil
		}
		return err
	}
}

var errTooManyMutations = refuse(kerr.ThrottlingQuotaExceeded, "the quota controller_mutation_rate is used up for now: try again after the throttle time in this response")

// holdMutations delays the response until the quota covers all mutations that were added.
func (a *API) holdMutations(r *wire.Request, m mutations) {
	a.hold(r, m.limits, raftmeta.ControllerMutationRate, m.limits.Debt(raftmeta.ControllerMutationRate, time.Now()))
}

// keepsGroup records that a connection sends a group member's heartbeats. Its throttle time is then limited, so that the
// member's session does not expire.
func keepsGroup(r *wire.Request, session time.Duration) {
	most := session / 3
	if now := r.Session.MaxThrottle; most > 0 && (now == 0 || most < now) {
		r.UpdateSession(func(s *wire.Session) { s.MaxThrottle = most })
	}
}

// mayKeepGroup is keepsGroup for a request that does not state its session timeout. It assumes the shortest allowed
// one, unless the connection has already stated one.
func (a *API) mayKeepGroup(r *wire.Request) {
	if r.Session.MaxThrottle == 0 {
		keepsGroup(r, a.settings.Broker().GroupMinSessionTimeout)
	}
}

// throttled sends an immediate, empty response to a fetch from a client that has exceeded its quota. It reports whether
// it did.
func (a *API) throttled(r *wire.Request, limits *quota.Limits, req *kmsg.FetchRequest) bool {
	debt := limits.Debt(raftmeta.ConsumerByteRate, time.Now())
	if debt == 0 {
		return false
	}
	a.hold(r, limits, raftmeta.ConsumerByteRate, debt)
	if req.Version == 0 { // v0 cannot explain an empty response, and some clients treat it as an error
		return false
	}
	resp := kmsg.NewFetchResponse()
	if req.SessionEpoch > 0 && req.Version >= 7 { // the fetch still advances the session's epoch
		plan, code := a.sessions.open(r.Session, req)
		resp.SessionID, resp.ErrorCode = plan.sessionID, code
	}
	r.Reply(&resp)
	return true
}
