// Package acl matches requests against ACLs, with the operations and resource types of Kafka. It does no I/O.
package acl

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// Operation is an action on a resource, numbered as in the Kafka protocol.
type Operation int8

// The operations.
const (
	All Operation = iota + 2
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	operations // one more than the last
)

// Kind is a resource type, numbered as in the Kafka protocol.
type Kind int8

// The kinds of resources.
const (
	Topic Kind = iota + 2
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
	kinds // one more than the last
)

// TheCluster is the name of the one resource of kind Cluster.
const TheCluster = "kafka-cluster"

// AnyName is the wildcard that matches all resources of a kind.
const AnyName = "*"

// AnyHost is the wildcard that matches every address.
const AnyHost = "*"

// IsFrom reports whether an ACL with this host applies to an address.
func IsFrom(host string, address netip.Addr) bool {
	if host == AnyHost {
		return true
	}
	network, ok := ParseHost(host)
	return ok && network.Contains(address.Unmap().WithZone(""))
}

// ParseHost reads the host of an ACL: an IP address, or a network in CIDR notation (KIP-1276). An IPv4-mapped one means
// the same as its IPv4 form.
func ParseHost(host string) (network netip.Prefix, ok bool) {
	if address, err := netip.ParseAddr(host); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen()), true
	}
	network, err := netip.ParsePrefix(host)
	if err != nil {
		return network, false
	}
	if address := network.Addr(); address.Is4In6() {
		network = netip.PrefixFrom(address.Unmap(), network.Bits()-(128-32))
	}
	return network.Masked(), network.IsValid()
}

// Known reports whether o is a valid operation.
func (o Operation) Known() bool { return o >= All && o < operations }

// Known reports whether k is a valid resource type.
func (k Kind) Known() bool { return k >= Topic && k < kinds }

// Rule allows or denies an operation on some resources. It has no principal, because rules are stored by principal.
type Rule struct {
	Kind      Kind
	Name      string // AnyName: all
	Prefixed  bool   // the rule applies to all names that begin with Name
	Operation Operation
	Deny      bool
}

// Access is a principal's set of permissions, evaluated as in Kafka: a deny rule overrides any allow rule, and an
// operation that no rule allows is denied. Access is immutable. A nil Access allows everything.
type Access struct {
	parts []*ruleSet // the rules of all parts apply
	ruled *Access    // with allow.everyone.if.no.acl.found: the resources that have an ACL for any principal
}

// ruleSet is a compiled set of rules.
type ruleSet [kinds]verdicts

// verdict has a bit for each operation.
type verdict struct{ allowed, denied uint32 }

func (v verdict) with(o verdict) verdict { return verdict{v.allowed | o.allowed, v.denied | o.denied} }

// verdicts holds the compiled rules for one resource type.
type verdicts struct {
	all      verdict
	names    map[string]verdict
	prefixes map[string]verdict
	lengths  []int // of the prefixes, ascending
}

// Compile builds a principal's Access from the rules that apply to it. If ruled is not nil, every operation is allowed
// on resources for which ruled has no rule.
func Compile(rules iter.Seq[Rule], ruled *Access) *Access {
	set := new(ruleSet)
	for r := range rules {
		set[r.Kind].add(r)
	}
	return &Access{parts: []*ruleSet{set}, ruled: ruled}
}

// Combine is Compile for the rules of all parts together. It shares them instead of copying them. No part may be nil.
func Combine(parts []*Access, ruled *Access) *Access {
	a := &Access{ruled: ruled}
	for _, part := range parts {
		a.parts = append(a.parts, part.parts...)
	}
	return a
}

func (a *Access) on(kind Kind, name string) (found verdict) {
	for _, set := range a.parts {
		found = found.with(set[kind].on(name))
	}
	return found
}

const everyOperation uint32 = 1<<operations - 1

// bits returns the operations that a rule covers. As in Kafka, allowing a change or a read also allows Describe, but
// denying one does not deny Describe.
func (r *Rule) bits() uint32 {
	switch {
	case r.Operation == All:
		return everyOperation
	case r.Deny:
	case r.Operation == Read || r.Operation == Write || r.Operation == Delete || r.Operation == Alter:
		return 1<<r.Operation | 1<<Describe
	case r.Operation == AlterConfigs:
		return 1<<AlterConfigs | 1<<DescribeConfigs
	}
	return 1 << r.Operation
}

// About reports whether r applies to an operation on a resource.
func (r *Rule) About(o Operation, kind Kind, name string) bool {
	named := r.Name == name || r.Name == AnyName
	if r.Prefixed {
		named = strings.HasPrefix(name, r.Name)
	}
	return r.Kind == kind && named && r.bits()&(1<<o) != 0
}

func (v *verdicts) add(r Rule) {
	one := verdict{allowed: r.bits()}
	if r.Deny {
		one = verdict{denied: r.bits()}
	}
	switch {
	case r.Prefixed:
		if v.prefixes == nil {
			v.prefixes = map[string]verdict{}
		}
		v.prefixes[r.Name] = v.prefixes[r.Name].with(one)
		if at, found := slices.BinarySearch(v.lengths, len(r.Name)); !found {
			v.lengths = slices.Insert(v.lengths, at, len(r.Name))
		}
	case r.Name == AnyName:
		v.all = v.all.with(one)
	default:
		if v.names == nil {
			v.names = map[string]verdict{}
		}
		v.names[r.Name] = v.names[r.Name].with(one)
	}
}

func (v *verdicts) on(name string) verdict {
	found := v.all.with(v.names[name])
	for _, n := range v.lengths {
		if n > len(name) {
			break
		}
		found = found.with(v.prefixes[name[:n]])
	}
	return found
}

// Operations has a bit for each operation that is allowed on a resource.
func (a *Access) Operations(kind Kind, name string) uint32 {
	if a == nil || a.ruled != nil && a.ruled.on(kind, name) == (verdict{}) {
		return everyOperation
	}
	v := a.on(kind, name)
	return v.allowed &^ v.denied
}

// May reports whether an operation is allowed on a resource. It allocates nothing.
func (a *Access) May(o Operation, kind Kind, name string) bool {
	return a.Operations(kind, name)&(1<<o) != 0
}

// MaySome reports whether an operation is allowed on at least one possible resource name of a kind.
func (a *Access) MaySome(o Operation, kind Kind) bool {
	const other = "\x00" // no resource name contains it, so a name that ends with it matches only prefix rules
	if a.May(o, kind, other) {
		return true
	}
	for _, set := range a.parts {
		for name, v := range set[kind].names {
			if v.allowed&(1<<o) != 0 && a.May(o, kind, name) {
				return true
			}
		}
		for prefix, v := range set[kind].prefixes {
			if v.allowed&(1<<o) != 0 && a.May(o, kind, prefix+other) {
				return true
			}
		}
	}
	return false
}

// Names as Kafka's tools write them.
var (
	operationNames = [operations]string{
		All: "ALL", Read: "READ", Write: "WRITE", Create: "CREATE", Delete: "DELETE", Alter: "ALTER", Describe: "DESCRIBE", ClusterAction: "CLUSTER_ACTION",
		DescribeConfigs: "DESCRIBE_CONFIGS", AlterConfigs: "ALTER_CONFIGS", IdempotentWrite: "IDEMPOTENT_WRITE",
		CreateTokens: "CREATE_TOKENS", DescribeTokens: "DESCRIBE_TOKENS",
	}
	kindNames = [kinds]string{
		Topic: "TOPIC", Group: "GROUP", Cluster: "CLUSTER", TransactionalID: "TRANSACTIONAL_ID", DelegationToken: "DELEGATION_TOKEN", User: "USER",
	}
)

func (o Operation) String() string {
	if !o.Known() {
		return fmt.Sprintf("Operation(%d)", int8(o))
	}
	return operationNames[o]
}

func (k Kind) String() string {
	if !k.Known() {
		return fmt.Sprintf("Kind(%d)", int8(k))
	}
	return kindNames[k]
}
