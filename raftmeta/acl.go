package raftmeta

import (
	"iter"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// ACL allows or denies an operation to a principal. Its numeric fields use Kafka's codes, which package rights
// interprets.
type ACL struct {
	Tenant     string
	Principal  string // "User:alice"
	Host       string // "*" or an address
	Resource   byte
	Pattern    byte
	Name       string
	Operation  byte
	Permission byte
}

// maxACLs limits the ACLs of all tenants together.
const maxACLs = 100_000

func aclFields(c *coder, a *ACL) {
	c.string(&a.Tenant, maxTenant)
	c.name(&a.Principal)
	aclRest(c, a)
}

// aclRest encodes the fields after the tenant and the principal. They are also part of the key.
func aclRest(c *coder, a *ACL) {
	c.name(&a.Host)
	c.byte(&a.Resource)
	c.byte(&a.Pattern)
	c.name(&a.Name)
	c.byte(&a.Operation)
	c.byte(&a.Permission)
}

// ACLs is a snapshot of the ACLs of all tenants. Two values that are == have the same contents.
type ACLs struct{ tree *radix.Tree[*ACL] }

// ACLs returns the ACLs of this image.
func (im *Image) ACLs() ACLs { return ACLs{im.acls} }

// In iterates over a tenant's ACLs, by principal.
func (a ACLs) In(tenant string) iter.Seq[*ACL] {
	return values(a.tree.Root(), appendNameKey(nil, tenant, ""))
}

// About iterates over the ACLs of one principal.
func (a ACLs) About(tenant, principal string) iter.Seq[*ACL] {
	return values(a.tree.Root(), appendPrincipalKey(nil, tenant, principal))
}

// AlterACLs removes and adds ACLs. Adding an existing one, or removing a missing one, changes nothing.
type AlterACLs struct {
	Add, Remove []ACL
}

func (*AlterACLs) kind() kind { return kindAlterACLs }

func (x *AlterACLs) fields(c *coder) {
	list(c, &x.Add, 8, aclFields)
	list(c, &x.Remove, 8, aclFields)
}

func (x *AlterACLs) apply(e *edit) (Result, error) {
	if slices.ContainsFunc(x.Add, func(a ACL) bool { return !a.valid() }) {
		return Result{}, ErrInvalidRequest
	}
	for i := range x.Add {
		if err := e.checkTenant(x.Add[i].Tenant); err != nil {
			return Result{}, err
		}
	}
	if e.overOldLimit(aclCount, len(x.Add), maxACLs) {
		return Result{}, ErrTooManyACLs
	}
	for i := range x.Remove {
		e.removeACL(&x.Remove[i])
	}
	for _, a := range x.Add {
		e.putACL(&a)
	}
	return Result{}, nil
}

// valid checks only what the tree's keys require. The proposer validates the rest.
func (a *ACL) valid() bool {
	return validTenant(a.Tenant) && a.Principal != "" && strings.IndexByte(a.Principal, 0) < 0
}

func (e *edit) encodedACL(a *ACL) []byte {
	return e.encoded(recordACL, func(c *coder) { aclFields(c, a) })
}

// putACL does not notify reconcilers, because authorization reads the image directly.
func (e *edit) putACL(a *ACL) {
	key := appendACLKey(nil, a)
	if _, ok := e.acls.get(key); ok {
		return
	}
	e.acls.set(key, a)
	e.charge(a.Tenant, a.usage())
	e.reviseACLs(a.Tenant)
	e.base.sum.add(e.encodedACL(a))
}

func (e *edit) removeACL(a *ACL) {
	key := appendACLKey(nil, a)
	if _, ok := e.acls.get(key); !ok {
		return
	}
	e.acls.remove(key)
	e.refund(a.Tenant, a.usage())
	e.reviseACLs(a.Tenant)
	e.base.sum.subtract(e.encodedACL(a))
}
