package authn

import (
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/internal/security/sasl"
)

// notAdmitted is the reason when admit rejects valid credentials.
const notAdmitted = "the tenant does not exist, or the user is not a super user and cannot act in it"

// reasonOf explains why an exchange returned sasl.ErrFailed.
func reasonOf(x sasl.Exchange) string {
	if local, ok := x.(*localExchange); ok {
		x = local.Exchange
	}
	if explained, ok := x.(interface{ Reason() string }); ok {
		return explained.Reason()
	}
	return ""
}

// record notes the outcome of an attempt and returns how long the response must wait. The Principal of e is the name as
// the client gave it, and its Resource the mechanism. reason explains sasl.ErrFailed.
func (a *Authenticator) record(e audit.Entry, reason string, err error) time.Duration {
	if err == nil {
		a.limiter.Succeeded(e.Address)
		return 0
	}
	e.Principal = a.loggableName(e.Principal)
	if err != sasl.ErrFailed {
		a.logins.WithLabelValues(e.Resource, "unavailable").Inc()
		a.logFailure("login failed temporarily; the client can retry", e, err.Error())
		return 0
	}
	a.logins.WithLabelValues(e.Resource, "failed").Inc()
	a.logFailure("login failed", e, reason)
	e.Principal, e.Act, e.Outcome = "User:"+e.Principal, "login", "failed"
	a.o.Audit.Note(e)
	return a.limiter.Failed(e.Address, a.o.Now())
}

// loggableName hides names that are not users: people type passwords where names belong.
func (a *Authenticator) loggableName(name string) string {
	id := identify(name)
	if _, ok := a.o.Image().User(id.home(), id.user); !ok {
		return "(unknown)"
	}
	return name
}

func (a *Authenticator) logFailure(message string, e audit.Entry, reason string) {
	if omitted, ok := a.logged.admit(e.Address.String()+" "+e.Principal+" "+reason, a.o.Now()); ok {
		a.o.Logger.Warn(message, "remote", e.Address, "client", e.Client, "mechanism", e.Resource, "user", e.Principal,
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
