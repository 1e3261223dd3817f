package kafkaapi

import (
	"fmt"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/auth"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/rights"
)

// checkACL refuses what would never match, or never mean anything.
func checkACL(a *raftmeta.ACL, level uint16) error {
	kind, name, typed := auth.Kind(a.Resource), "", false
	if _, name, typed = strings.Cut(a.Principal, ":"); !typed || name == "" {
		return refuse(kerr.InvalidRequest, fmt.Sprintf("invalid principal %q: want User:NAME", a.Principal))
	}
	_, isHost := auth.ParseHost(a.Host)
	_, means := rights.RuleOf(a)
	switch {
	case strings.ContainsRune(a.Principal, 0):
		return refuse(kerr.InvalidRequest, "a principal is text")
	case !means:
		return refuse(kerr.InvalidRequest, "an ACL has one kind of resource, a literal name or the beginning of names, one operation or all, and allows or denies it")
	case a.Name == "":
		return refuse(kerr.InvalidRequest, "the resource has no name; * stands for all")
	case kind == auth.Cluster && a.Name != auth.TheCluster:
		return refuse(kerr.InvalidRequest, fmt.Sprintf("the cluster is called %s, not %q", auth.TheCluster, a.Name))
	case a.Host != auth.AnyHost && !isHost:
		return refuse(kerr.InvalidRequest,
			fmt.Sprintf("%q is not an IP address or CIDR network; host names are not resolved", a.Host))
	case strings.Contains(a.Host, "/") && level < raftmeta.ComparisonLevel: // an older node would ignore a DENY
		return needsUpgrade("ACLs for networks")
	}
	return nil
}

// aclFilter finds ACLs. What is null is any.
type aclFilter struct {
	resource              kmsg.ACLResourceType
	pattern               kmsg.ACLResourcePatternType
	name, principal, host *string
	operation             kmsg.ACLOperation
	permission            kmsg.ACLPermissionType
}

// check refuses a filter of a newer protocol: it may mean less than what it would find.
func (f *aclFilter) check() error {
	any := f.resource == kmsg.ACLResourceTypeAny || auth.Kind(f.resource).Known()
	any = any && f.pattern >= kmsg.ACLResourcePatternTypeAny && f.pattern <= kmsg.ACLResourcePatternTypePrefixed
	any = any && (f.operation == kmsg.ACLOperationAny || auth.Operation(f.operation).Known())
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

// matchesName knows two kinds of filters beside those for literal names and for beginnings: any, for what is called so, and match, for all
// that is about a resource of that name.
func (f *aclFilter) matchesName(a *raftmeta.ACL) bool {
	switch {
	case f.pattern == kmsg.ACLResourcePatternTypeLiteral || f.pattern == kmsg.ACLResourcePatternTypePrefixed:
		return byte(f.pattern) == a.Pattern && (f.name == nil || *f.name == a.Name)
	case f.name == nil || *f.name == a.Name:
		return true
	case f.pattern == kmsg.ACLResourcePatternTypeAny:
		return false
	case a.Pattern == rights.Prefixed:
		return strings.HasPrefix(*f.name, a.Name)
	}
	return a.Name == auth.AnyName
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

// needsUpgrade says what to do where the cluster cannot keep what a newer release brought.
func needsUpgrade(what string) error {
	return refuse(kerr.UnsupportedVersion, "the cluster cannot keep "+what+" yet: when all nodes run this release, run `chronik cluster upgrade`")
}
