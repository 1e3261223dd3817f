package kafkaapi

import (
	"sync"
	"time"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/internal/audit"
)

// notAdmitted is the reason when admit rejects valid credentials.
const notAdmitted = "the tenant does not exist, or the user is not a super user and cannot act in it"

// reasonOf explains why an exchange returned auth.ErrFailed.
func reasonOf(x auth.Exchange) string {
	if local, ok := x.(*localExchange); ok {
		x = local.Exchange
	}
	if explained, ok := x.(interface{ Reason() string }); ok {
		return explained.Reason()
	}
	return ""
}

// failedLogin records rejected credentials and returns how long the response must wait. The Principal of e is the name
// as the client gave it, and its Resource the mechanism.
func (a *API) failedLogin(e audit.Entry, reason string) time.Duration {
	a.logins.done.WithLabelValues(e.Resource, "failed").Inc()
	e.Principal = a.loggableName(e.Principal)
	a.logFailure("login failed", e, reason)
	e.Principal, e.Act, e.Outcome = "User:"+e.Principal, "login", "failed"
	a.audit.Note(e)
	return a.logins.limiter.Failed(e.Address, a.now())
}

// postponedLogin records an attempt that failed through no fault of its credentials.
func (a *API) postponedLogin(e audit.Entry, err error) {
	a.logins.done.WithLabelValues(e.Resource, "unavailable").Inc()
	e.Principal = a.loggableName(e.Principal)
	a.logFailure("login failed temporarily; the client can retry", e, err.Error())
}

// loggableName hides names that are not users: people type passwords where names belong.
func (a *API) loggableName(name string) string {
	id := identify(name)
	if _, ok := a.meta.Image().User(id.home(), id.user); !ok {
		return "(unknown)"
	}
	return name
}

func (a *API) logFailure(message string, e audit.Entry, reason string) {
	if omitted, ok := a.logins.logged.admit(e.Address.String()+" "+e.Principal+" "+reason, a.now()); ok {
		a.logger.Warn(message, "remote", e.Address, "client", e.Client, "mechanism", e.Resource, "user", e.Principal,
			"reason", reason, "omitted", omitted)
	}
}

// maxFailureLines bounds the lines about failed logins in one second.
const maxFailureLines = 20

// failureLog admits each distinct failure once a second, so that one client in a retry loop hides no other.
type failureLog struct {
	mu      sync.Mutex // guards the fields below
	since   time.Time
	seen    map[string]bool
	omitted int
}

// admit reports whether to log a failure, and how many were omitted since the last one that was logged.
func (l *failureLog) admit(failure string, now time.Time) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen == nil || now.Sub(l.since) >= time.Second {
		l.seen, l.since = map[string]bool{}, now
	}
	if l.seen[failure] || len(l.seen) >= maxFailureLines {
		l.omitted++
		return 0, false
	}
	l.seen[failure] = true
	omitted, l.omitted = l.omitted, 0
	return omitted, true
}
