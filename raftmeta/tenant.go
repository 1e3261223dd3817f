package raftmeta

import (
	"crypto/sha256"
	"iter"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

// Tenant is a namespace of topics, groups, users and ACLs, which looks like a separate cluster to its users. The default
// tenant "" always exists, and has no limits.
type Tenant struct {
	Name     string // a DNS label
	State    TenantState
	Limits   map[string]int64 // keyed by the Limit constants; a missing key means no limit
	Revision uint64           // log index of the last change
}

// TenantState says what may be done in a tenant.
type TenantState uint8

// The states of a tenant. The last one is final.
const (
	TenantActive    TenantState = iota
	TenantSuspended             // authentication is blocked; all data is kept
	TenantDeleting              // its resources are being removed, and no new ones can be created
)

// Names of limits. The limit on partitions is enforced here, and the others by the nodes that serve the requests.
const (
	LimitProduceBytes = "produce_bytes" // per second
	LimitFetchBytes   = "fetch_bytes"   // per second
	LimitStorageBytes = "storage_bytes"
	LimitPartitions   = "partitions"
	LimitConnections  = "connections"
	LimitSearchMS     = "search_ms"  // milliseconds of work per second; 1000 is one core
	LimitIndexMS      = "index_ms"   // the same
	LimitRequestMS    = "request_ms" // the same, on Kafka requests
	LimitSchemaBytes  = "schema_bytes"
)

// tenantBatch is how many objects of a deleted tenant one command removes.
const tenantBatch = 100

// Tenant finds a tenant other than "".
func (im *Image) Tenant(name string) (*Tenant, bool) { return im.tenants.Root().Get([]byte(name)) }

// Tenants iterates by name over all tenants except the default one.
func (im *Image) Tenants() iter.Seq[*Tenant] { return values(im.tenants.Root(), nil) }

// TenantPartitions is how many partitions the topics of a tenant other than "" have.
func (im *Image) TenantPartitions(name string) int64 {
	count, _ := im.partitionCounts.Root().Get([]byte(name))
	return count
}

// ClusterIDOf returns the cluster ID that a tenant sees. It differs between tenants, and is the same on all brokers.
func (im *Image) ClusterIDOf(tenant string) uuid.ID {
	if tenant == "" {
		return im.clusterID
	}
	sum := sha256.Sum256(append(im.clusterID[:], tenant...))
	return uuid.ID(sum[:len(uuid.ID{})])
}

// ValidTenantName reports whether a tenant other than "" may have this name: 1 to 63 of [a-z0-9-], '-' neither first nor last.
func ValidTenantName(name string) bool {
	if name == "" || len(name) > 63 || name[0] == '-' || name[len(name)-1] == '-' {
		return false
	}
	for i := range len(name) {
		if c := name[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return false
		}
	}
	return true
}

// validTenant reports whether a tenant can be part of a key.
func validTenant(name string) bool { return name == "" || ValidTenantName(name) }

func tenantFields(c *coder, t *Tenant) {
	c.string(&t.Name, maxTenant)
	state := byte(t.State)
	c.byte(&state)
	if c.decoding { // an object that is being encoded is shared with readers, so it must not be written
		if c.err == nil && state > byte(TenantDeleting) {
			c.corrupt("tenant state %d", state)
		}
		t.State = TenantState(state)
	}
	c.numbers(&t.Limits)
	c.uint64(&t.Revision)
}

func (t *Tenant) valid() bool {
	for name, limit := range t.Limits {
		if name == "" || limit < 0 {
			return false
		}
	}
	return ValidTenantName(t.Name)
}

// PutTenant creates or changes a tenant. Its Revision is the one that the proposer saw, or 0 for a new tenant. It fails
// with ErrTenantChanged if the tenant has changed since.
type PutTenant struct {
	Tenant Tenant
}

func (*PutTenant) kind() kind        { return kindPutTenant }
func (x *PutTenant) fields(c *coder) { tenantFields(c, &x.Tenant) }

func (x *PutTenant) apply(e *edit) (Result, error) {
	next := x.Tenant // no copy is needed, because the decoded command is not shared
	if !next.valid() {
		return Result{}, ErrInvalidRequest
	}
	seen := uint64(0)
	if old, ok := e.tenant(next.Name); ok {
		seen = old.Revision
		if old.State == TenantDeleting {
			return Result{}, ErrUnknownTenant
		}
	}
	if next.Revision != seen {
		return Result{}, ErrTenantChanged
	}
	next.Revision = e.base.index
	e.putTenant(&next)
	return Result{}, nil
}

// RemoveTenant removes some of the resources of a tenant that is being deleted. Once none are left, and no broker holds
// files of its topics, it removes the tenant itself. The caller repeats the command until then. ErrTenantHasFiles means
// that some brokers have yet to confirm.
type RemoveTenant struct {
	Name string
}

func (*RemoveTenant) kind() kind        { return kindRemoveTenant }
func (x *RemoveTenant) fields(c *coder) { c.string(&x.Name, maxTenant) }

func (x *RemoveTenant) apply(e *edit) (Result, error) {
	t, ok := e.tenant(x.Name)
	switch {
	case !ok:
		return Result{}, nil
	case t.State != TenantDeleting:
		return Result{}, ErrInvalidRequest
	case e.removeSomeOf(t.Name):
		return Result{}, nil
	}
	for buried := range values(e.tombstones.root(), nil) {
		if buried.Tenant == t.Name {
			return Result{}, ErrTenantHasFiles
		}
	}
	e.removeTenant(t)
	return Result{}, nil
}

// removeSomeOf removes a batch of a tenant's objects, and reports whether it found any. Every tree that is keyed by
// tenant must be listed here.
func (e *edit) removeSomeOf(tenant string) bool {
	prefix := appendNameKey(nil, tenant, "")
	return removeSome(&e.topics, prefix, e.deleteTopic) ||
		removeSome(&e.txns, prefix, e.removeTxn) ||
		removeSome(&e.groups, prefix, e.deleteGroup) ||
		removeSome(&e.tokens, prefix, e.removeToken) ||
		removeSome(&e.users, prefix, e.removeUser) ||
		e.removeConfigsOf(tenant) ||
		e.removeSomeSchemas(prefix) ||
		removeSome(&e.quotas, prefix, e.removeQuota) ||
		removeSome(&e.acls, prefix, e.removeACL)
}

func (e *edit) removeConfigsOf(tenant string) bool {
	keys := configKeys(e.configs.root(), ConfigKey{Type: GroupResource, Tenant: tenant})
	keys = append(keys, configKeys(e.configs.root(), ConfigKey{Type: SearchResource, Tenant: tenant})...)
	keys = keys[:min(len(keys), tenantBatch)]
	for _, key := range keys {
		e.putConfig(key, nil)
	}
	return len(keys) > 0
}

// removeSome removes a batch of the objects under a prefix. It collects them first, because a tree must not change under
// an iterator.
func removeSome[T any](t *table[T], prefix []byte, remove func(T)) bool {
	doomed := make([]T, 0, tenantBatch)
	for x := range values(t.root(), prefix) {
		doomed = append(doomed, x)
		if len(doomed) == tenantBatch {
			break
		}
	}
	for _, x := range doomed {
		remove(x)
	}
	return len(doomed) > 0
}

func (e *edit) tenant(name string) (*Tenant, bool) { return e.tenants.get([]byte(name)) }

// checkTenant rejects new objects in a tenant that does not exist, or is being deleted.
func (e *edit) checkTenant(name string) error {
	if name == "" {
		return nil
	}
	if t, ok := e.tenant(name); !ok || t.State == TenantDeleting {
		return ErrUnknownTenant
	}
	return nil
}

// checkPartitions rejects partitions beyond the limit of their tenant.
func (e *edit) checkPartitions(tenant string, more int) error {
	t, ok := e.tenant(tenant)
	if !ok {
		return nil
	}
	limit, limited := t.Limits[LimitPartitions]
	if count, _ := e.partitionCounts.get([]byte(tenant)); limited && count+int64(more) > limit {
		return ErrTenantFull
	}
	return nil
}

// countPartitions maintains the count that checkPartitions checks. It is derived from the topics, so it is not
// persisted.
func (e *edit) countPartitions(tenant string, change int) {
	if tenant == "" || change == 0 {
		return
	}
	key := []byte(tenant)
	count, _ := e.partitionCounts.get(key)
	count += int64(change)
	if count == 0 {
		e.partitionCounts.remove(key)
		return
	}
	e.partitionCounts.set(key, count)
}

func (e *edit) encodedTenant(t *Tenant) []byte {
	return e.encoded(recordTenant, func(c *coder) { tenantFields(c, t) })
}

// putTenant does not notify reconcilers, because request handling reads the image directly.
func (e *edit) putTenant(t *Tenant) {
	if old, ok := e.tenants.set([]byte(t.Name), t); ok {
		e.base.sum.subtract(e.encodedTenant(old))
	} else {
		e.charge("", tenantUsage)
	}
	e.base.sum.add(e.encodedTenant(t))
}

func (e *edit) removeTenant(t *Tenant) {
	e.tenants.remove([]byte(t.Name))
	e.refund("", tenantUsage)
	e.base.sum.subtract(e.encodedTenant(t))
}
