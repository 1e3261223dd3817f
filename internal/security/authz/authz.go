// Package authz is the authorizer. It decides by the ACLs and super users in the current metadata, compiles a
// principal's permissions on first use, and recompiles them after a change.
//
// The config chronik.security sets whether ACLs are enforced. In open mode a check costs one comparison.
package authz

import (
	"cmp"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/cluster/liveconfig"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/keyscope"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/audit"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Principals with a special meaning in Kafka's ACLs.
const (
	Anonymous = "User:ANONYMOUS" // an unauthenticated client
	Everybody = "User:*"
)

// operating is the prefix of the principal of a default-tenant super user who acts in another tenant: User:@alice. No
// user name begins with @.
const operating = "User:@"

// Operator returns the principal that a user of the default tenant has in another tenant. Only super users have
// permissions there.
func Operator(user string) string { return operating + user }

// Operates reports whether a principal was returned by Operator.
func Operates(principal string) bool { return strings.HasPrefix(principal, operating) }

// Local is the principal of clients on the local socket, which only the owner of the data directory can use. It is a
// super user that cannot be locked out. No user can have this name.
const Local = "User:@local"

// Caller identifies the sender of a request. Outside the default tenant, ACLs are always enforced, and a principal with
// all operations on the cluster resource is a super user of its tenant.
type Caller struct {
	Tenant    string
	Principal string // "" if not authenticated
	Address   netip.Addr
	// Scope limits a caller with an API key. The HTTP routes enforce it, in every mode; the Judge does not.
	Scope keyscope.Scope
}

// Options are the dependencies of a Judge.
type Options struct {
	Image      func() *raftmeta.Image
	Settings   *liveconfig.Settings
	Now        func() time.Time
	Logger     *slog.Logger
	Audit      *audit.Log
	Registerer prometheus.Registerer
	// LoginRequired says that the node requires authentication. Then tenants are isolated in every ACL mode.
	LoginRequired bool
}

// Judge authorizes callers. Its methods may be called from any goroutine.
type Judge struct {
	o       Options
	refused *prometheus.CounterVec
	said    said

	mu      sync.RWMutex // guards the fields below
	tenants map[string]*tenantRules
	callers map[Caller]*cached
}

// New makes a Judge.
func New(o Options) *Judge {
	j := &Judge{o: o, tenants: map[string]*tenantRules{}, callers: map[Caller]*cached{}}
	j.refused = promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_access_refused_total",
		Help: "Operations that ACLs deny, by ACL mode (chronik.security). In observing mode they were still allowed.",
	}, []string{"security"})
	for _, mode := range []string{config.SecurityObserving, config.SecurityEnforcing} {
		j.refused.WithLabelValues(mode) // export the counter before its first increment
	}
	return j
}

// loginRequired reports whether this node or another requires authentication.
func (j *Judge) loginRequired() bool { return j.o.LoginRequired || j.o.Settings.Broker().LoginRequired }

// Of returns a caller's current permissions.
func (j *Judge) Of(c Caller) Rights { return j.Recall(c, nil) }

// Enforced is Of as if the cluster enforced ACLs.
func (j *Judge) Enforced(c Caller) Rights {
	c.Principal = cmp.Or(c.Principal, Anonymous)
	return Rights{judge: j, caller: c, access: j.recall(&c, nil)}
}

// Memo caches a connection's permissions, so that its requests take no shared lock. The zero value is empty. It may be
// used from any goroutine.
type Memo struct{ last atomic.Pointer[judgement] }

// judgement holds the result weakly: an idle connection must not keep outdated rules alive.
type judgement struct {
	caller Caller
	result weak.Pointer[cached]
}

// Recall is Of with a Memo, which may be nil.
func (j *Judge) Recall(c Caller, m *Memo) Rights {
	mode := j.o.Settings.Broker().Security
	switch {
	case c.Tenant != "":
		mode = config.SecurityEnforcing
	case mode == config.SecurityOpen && !j.loginRequired():
		return Rights{}
	}
	if c.Principal == "" {
		c.Principal = Anonymous
	}
	if mode == config.SecurityOpen {
		return Rights{judge: j, caller: c} // for MayAsSuper
	}
	return Rights{judge: j, caller: c, access: j.recall(&c, m), observing: mode == config.SecurityObserving}
}

func (j *Judge) recall(c *Caller, m *Memo) *acl.Access {
	now := basis{j.o.Image().ACLRevision(c.Tenant), j.o.Settings.Resolved()}
	if m == nil {
		return j.lookup(*c, now).access
	}
	if last := m.last.Load(); last != nil && last.caller == *c {
		if known := last.result.Value(); known != nil && known.basis == now {
			return known.access
		}
	}
	known := j.lookup(*c, now)
	m.last.Store(&judgement{*c, weak.Make(known)})
	return known.access
}

// ACL constants of the Kafka protocol that package sasl does not define.
const (
	Literal  = 3
	Prefixed = 4
	Deny     = 2
	Allow    = 3
)

// RuleOf converts an ACL to a rule. ok is false if the ACL is invalid.
func RuleOf(a *raftmeta.ACL) (r acl.Rule, ok bool) {
	r = acl.Rule{
		Kind: acl.Kind(a.Resource), Name: a.Name, Prefixed: a.Pattern == Prefixed, Operation: acl.Operation(a.Operation), Deny: a.Permission == Deny,
	}
	known := r.Kind.Known() && r.Operation.Known()
	return r, known && (a.Pattern == Literal || a.Pattern == Prefixed) && (a.Permission == Deny || a.Permission == Allow)
}

// SuperUsers returns the principals that may do everything. The config separates them with semicolons, because
// certificate names contain commas. The result combines the dynamic config with the static one, which has only the
// principals that all nodes were started with.
func SuperUsers(l config.Layers) map[string]bool {
	super := map[string]bool{}
	for _, layer := range []map[string]string{l.Static, l.DynamicDefault, l.Dynamic} {
		for _, principal := range config.Principals(layer[config.SuperUsers]) {
			super[principal] = true
		}
	}
	return super
}

// Rights is a snapshot of one caller's permissions. The zero value allows everything.
type Rights struct {
	judge     *Judge
	caller    Caller
	access    *acl.Access
	observing bool
}

// Super reports whether every operation is allowed. That is true for a super user, and for all callers while the
// cluster does not enforce ACLs.
func (r Rights) Super() bool { return r.observing || r.access == nil }

// MayAsSuper reports whether the caller may do what is reserved for super users, and records a denial if not.
//
// While ACLs are not enforced, every caller may. The exception is a node that requires authentication and has tenants:
// a caller that could make itself a super user, or take the password of one, could enter any of them.
func (r Rights) MayAsSuper() bool { return r.asSuper(r.judge != nil && r.judge.IsolatesTenants()) }

// IsolatesTenants reports whether the node requires authentication and the cluster has tenants. Then whatever reaches
// into them is authorized in every ACL mode.
func (j *Judge) IsolatesTenants() bool {
	if j.loginRequired() {
		for range j.o.Image().Tenants() {
			return true
		}
	}
	return false
}

// MayManageTenants is MayAsSuper for changes of tenants, including the creation of the first.
func (r Rights) MayManageTenants() bool {
	return r.caller.Tenant == "" && r.asSuper(r.judge != nil && r.judge.loginRequired())
}

func (r Rights) asSuper(strict bool) bool {
	super := r.access == nil
	if strict {
		super = r.judge.recall(&r.caller, nil) == nil // in open mode, r has no access
	}
	if super {
		return true
	}
	allowed, text := r.observing && !strict, "refused: only super users may do this"
	if allowed {
		text = "done, but only super users may do this once chronik.security is enforcing"
	}
	r.judge.count(allowed)
	r.judge.report(refusal{r.caller, acl.All, acl.Cluster, acl.TheCluster}, text)
	return allowed
}

// Has reports whether an operation is allowed, without recording a denial.
func (r Rights) Has(o acl.Operation, kind acl.Kind, name string) bool {
	return r.access.May(o, kind, name)
}

// HasSome reports whether an operation is allowed on any resource of a kind.
func (r Rights) HasSome(o acl.Operation, kind acl.Kind) bool { return r.access.MaySome(o, kind) }

// May reports whether an operation may proceed, and records a denial if not.
func (r Rights) May(o acl.Operation, kind acl.Kind, name string) bool {
	if r.Has(o, kind, name) {
		return true
	}
	r.judge.refuse(r, o, kind, name)
	return r.observing
}

// Sees reports whether a listing may include a resource. In observe mode it logs listings that would be shorter, once a
// minute for each caller and kind, because one line for each resource would crowd out all other lines.
func (r Rights) Sees(kind acl.Kind, name string) bool {
	if r.Has(acl.Describe, kind, name) {
		return true
	}
	const text = "listed, but the list will lack entries once chronik.security is enforcing"
	if r.observing && kind != acl.Cluster && r.judge.report(refusal{r.caller, acl.Describe, kind, acl.AnyName}, text) {
		r.judge.count(true)
	}
	return r.observing
}

// Operations has a bit for each operation of valid that may be carried out on a resource.
func (r Rights) Operations(kind acl.Kind, name string, valid int32) int32 {
	if r.observing {
		return valid
	}
	return valid & int32(r.access.Operations(kind, name))
}

// refuse counts a denial, and logs the first of each kind in a minute.
func (j *Judge) refuse(r Rights, o acl.Operation, kind acl.Kind, name string) {
	text := "refused: there is no ACL that allows it, or one that denies it"
	if r.observing {
		text = "done, but to be refused once chronik.security is enforcing"
	}
	j.count(r.observing)
	j.report(refusal{r.caller, o, kind, strings.Clone(name[:min(len(name), maxSaidName)])}, text)
}

func (j *Judge) count(observed bool) {
	mode := config.SecurityEnforcing
	if observed {
		mode = config.SecurityObserving
	}
	j.refused.WithLabelValues(mode).Inc()
}

// report writes a denial to the node's log and the audit log, unless it did so in the last minute.
func (j *Judge) report(r refusal, text string) (written bool) {
	if !j.said.first(r, j.o.Now()) {
		return false
	}
	c := r.caller
	j.o.Audit.Note(audit.Entry{
		Tenant: c.Tenant, Principal: c.Principal, Address: c.Address, Outcome: text,
		Act: strings.ToLower(r.operation.String()), Resource: strings.ToLower(r.kind.String()) + " " + r.name,
	})
	j.o.Logger.Warn(text, "tenant", c.Tenant, "principal", c.Principal, "address", c.Address,
		"operation", r.operation, "resource", r.kind, "name", r.name)
	return true
}

type refusal struct {
	caller    Caller
	operation acl.Operation
	kind      acl.Kind
	name      string
}

// said remembers what was logged in the last minute.
type said struct {
	mu    sync.Mutex // guards the fields below
	since time.Time
	what  map[refusal]bool
}

const (
	maxSaid     = 1000 // lines in a minute
	maxSaidName = 1024 // maximum length of a name in a line
)

func (s *said) first(r refusal, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.what == nil || now.Sub(s.since) >= time.Minute {
		s.what, s.since = map[refusal]bool{}, now
	}
	if s.what[r] || len(s.what) >= maxSaid {
		return false
	}
	s.what[r] = true
	return true
}
