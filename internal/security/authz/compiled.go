package authz

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/raftmeta"
)

// maxCallers bounds the callers whose Access is cached, for all tenants together. Each takes about 300 bytes.
const maxCallers = 10_000

// basis is what the permissions in a tenant depend on.
type basis struct {
	acls    raftmeta.Revision
	configs *config.Resolved
}

// tenantRules holds the compiled ACLs of one tenant for one basis. Each ACL is compiled once, and callers share the
// result, so the memory follows the number of ACLs and not that times the number of callers.
type tenantRules struct {
	basis basis
	super map[string]bool

	mu         sync.Mutex                 // guards the fields below; held while compiling, which holds up this tenant only
	ruled      *acl.Access                // the resources that have any ACL; nil until needed
	principals map[string]*principalRules // only those that have ACLs
}

// principalRules are the ACLs of one principal, grouped by host network.
type principalRules struct {
	anyHost *acl.Access
	byHost  map[netip.Prefix]*acl.Access
}

// cached holds the compiled permissions of a caller.
type cached struct {
	basis  basis
	access *acl.Access
}

// lookup returns the permissions of a caller at a basis, or at a later one.
func (j *Judge) lookup(c Caller, now basis) *cached {
	j.mu.RLock()
	known := j.callers[c]
	j.mu.RUnlock()
	if known != nil && known.basis == now {
		return known
	}
	t, acls := j.rulesOf(c.Tenant)
	known = &cached{t.basis, t.accessOf(c, acls, j.o.Settings.Broker(), j.loginRequired())}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.callers) >= maxCallers {
		clear(j.callers)
	}
	if j.tenants[c.Tenant] == t { // or it would keep outdated rules alive
		j.callers[c] = known
	}
	return known
}

// rulesOf returns the current rules of a tenant, and the ACLs to compile them from. When it has to make new rules, it
// drops all that are outdated.
func (j *Judge) rulesOf(tenant string) (*tenantRules, raftmeta.ACLs) {
	j.mu.Lock()
	defer j.mu.Unlock()
	img, configs := j.o.Image(), j.o.Settings.Resolved()
	now := basis{img.ACLRevision(tenant), configs}
	if t := j.tenants[tenant]; t != nil && t.basis == now {
		return t, img.ACLs()
	}
	for name, t := range j.tenants {
		if t.basis != (basis{img.ACLRevision(name), configs}) {
			delete(j.tenants, name)
		}
	}
	for c := range j.callers {
		if j.tenants[c.Tenant] == nil {
			delete(j.callers, c)
		}
	}
	t := &tenantRules{basis: now, super: SuperUsers(j.o.Settings.Layers()), principals: map[string]*principalRules{}}
	j.tenants[tenant] = t
	return t, img.ACLs()
}

// accessOf returns a caller's permissions. nil allows everything.
func (t *tenantRules) accessOf(c Caller, acls raftmeta.ACLs, settings *config.BrokerConfig, loginRequired bool) *acl.Access {
	operator, operates := strings.CutPrefix(c.Principal, operating)
	switch {
	case c.Principal == Local || c.Tenant == "" && t.super[c.Principal]:
		return nil
	case c.Tenant != "" && operates:
		if t.super["User:"+operator] || settings.Security != config.SecurityEnforcing && !loginRequired {
			return nil
		}
		return acl.Combine(nil, nil) // not even the ACLs for all users of the tenant apply
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.Tenant == "" && settings.EveryoneIfNoACL && t.ruled == nil {
		t.ruled = acl.Compile(rules(acls.In(c.Tenant)), nil)
	}
	var parts []*acl.Access
	for _, principal := range []string{c.Principal, Everybody} {
		if p := t.principalLocked(acls, c.Tenant, principal); p != nil {
			parts = append(parts, p.anyHost)
			for network, access := range p.byHost {
				if network.Contains(c.Address.Unmap().WithZone("")) {
					parts = append(parts, access)
				}
			}
		}
	}
	access := acl.Combine(parts, t.ruled)
	if c.Tenant != "" && access.May(acl.All, acl.Cluster, acl.TheCluster) {
		return nil
	}
	return access
}

// principalLocked returns the compiled ACLs of a principal, nil if it has none.
func (t *tenantRules) principalLocked(acls raftmeta.ACLs, tenant, principal string) *principalRules {
	if p := t.principals[principal]; p != nil {
		return p
	}
	var anyHost []*raftmeta.ACL
	byHost := map[netip.Prefix][]*raftmeta.ACL{}
	for a := range acls.About(tenant, principal) {
		if a.Host == acl.AnyHost {
			anyHost = append(anyHost, a)
		} else if network, ok := acl.ParseHost(a.Host); ok {
			byHost[network] = append(byHost[network], a)
		}
	}
	if len(anyHost)+len(byHost) == 0 {
		return nil
	}
	p := &principalRules{acl.Compile(rules(slices.Values(anyHost)), nil), map[netip.Prefix]*acl.Access{}}
	for host, list := range byHost {
		p.byHost[host] = acl.Compile(rules(slices.Values(list)), nil)
	}
	t.principals[principal] = p
	return p
}

// rules converts ACLs to rules, and skips invalid ones.
func rules(acls iter.Seq[*raftmeta.ACL]) iter.Seq[acl.Rule] {
	return func(yield func(acl.Rule) bool) {
		for a := range acls {
			if r, ok := RuleOf(a); ok && !yield(r) {
				return
			}
		}
	}
}
