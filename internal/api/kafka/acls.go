package kafka

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/security/authz"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// checkACL rejects an ACL that could never match or have any effect.
func checkACL(img *raftmeta.Image, a *raftmeta.ACL) error {
	kind, name, typed := acl.Kind(a.Resource), "", false
	_, name, typed = strings.Cut(a.Principal, ":")
	if !typed || name == "" {
		return refuse(kerr.InvalidRequest, fmt.Sprintf("invalid principal %q: want User:NAME", a.Principal))
	}
	_, isHost := acl.ParseHost(a.Host)
	_, means := authz.RuleOf(a)
	switch {
	case strings.ContainsRune(a.Principal, 0):
		return refuse(kerr.InvalidRequest, "a principal is text")
	case !means:
		return refuse(kerr.InvalidRequest, "an ACL has one kind of resource, a literal name or the beginning of names, one operation or all, and allows or denies it")
	case a.Name == "":
		return refuse(kerr.InvalidRequest, "the resource has no name; * stands for all")
	case kind == acl.Cluster && a.Name != acl.TheCluster:
		return refuse(kerr.InvalidRequest, fmt.Sprintf("the cluster is called %s, not %q", acl.TheCluster, a.Name))
	case a.Host != acl.AnyHost && !isHost:
		return refuse(kerr.InvalidRequest,
			fmt.Sprintf("%q is not an IP address or CIDR network; host names are not resolved", a.Host))
	}
	if err := cmp.Or(admin.CheckPrincipal(img, a.Tenant, a.Principal), principal.CheckVisible(a.Name)); err != nil {
		return refuse(kerr.InvalidRequest, err.Error())
	}
	return nil
}

// aclFilter selects ACLs. A null field matches anything.
type aclFilter struct {
	resource              kmsg.ACLResourceType
	pattern               kmsg.ACLResourcePatternType
	name, principal, host *string
	operation             kmsg.ACLOperation
	permission            kmsg.ACLPermissionType
}

// check rejects a filter from a newer protocol, which might be meant to match fewer ACLs than it would here.
func (f *aclFilter) check() error {
	any := f.resource == kmsg.ACLResourceTypeAny || acl.Kind(f.resource).Known()
	any = any && f.pattern >= kmsg.ACLResourcePatternTypeAny && f.pattern <= kmsg.ACLResourcePatternTypePrefixed
	any = any && (f.operation == kmsg.ACLOperationAny || acl.Operation(f.operation).Known())
	if any && f.permission >= kmsg.ACLPermissionTypeAny && f.permission <= kmsg.ACLPermissionTypeAllow {
		return nil
	}
	return refuse(kerr.InvalidRequest, "the filter has a value that is not known here")
}

func (f *aclFilter) matches(a *raftmeta.ACL) bool {
	is := func(wanted *string, has string) bool { return wanted == nil || *wanted == has }
	return (f.resource == kmsg.ACLResourceTypeAny || byte(f.resource) == a.Resource) &&
		(f.operation == kmsg.ACLOperationAny || byte(f.operation) == a.Operation) &&
		(f.permission == kmsg.ACLPermissionTypeAny || byte(f.permission) == a.Permission) &&
		is(f.principal, a.Principal) && is(f.host, a.Host) && f.matchesName(a)
}

// matchesName supports two pattern types besides literal and prefixed: any, which matches ACLs with exactly this name,
// and match, which matches all ACLs that apply to a resource of this name.
func (f *aclFilter) matchesName(a *raftmeta.ACL) bool {
	switch {
	case f.pattern == kmsg.ACLResourcePatternTypeLiteral || f.pattern == kmsg.ACLResourcePatternTypePrefixed:
		return byte(f.pattern) == a.Pattern && (f.name == nil || *f.name == a.Name)
	case f.name == nil || *f.name == a.Name:
		return true
	case f.pattern == kmsg.ACLResourcePatternTypeAny:
		return false
	case a.Pattern == authz.Prefixed:
		return strings.HasPrefix(*f.name, a.Name)
	}
	return a.Name == acl.AnyName
}

// find yields the ACLs of a tenant that the filter matches, by principal.
func (f *aclFilter) find(img *raftmeta.Image, tenant string) iter.Seq[*raftmeta.ACL] {
	candidates := img.ACLs().In(tenant)
	if f.principal != nil {
		candidates = img.ACLs().About(tenant, *f.principal)
	}
	return func(yield func(*raftmeta.ACL) bool) {
		for a := range candidates {
			if f.matches(a) && !yield(a) {
				return
			}
		}
	}
}
