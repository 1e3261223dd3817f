package raftmeta

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// Quota holds the limits of one entity. A quota without limits does not exist.
type Quota struct {
	Entity QuotaEntity
	Limits []QuotaLimit // by key, ascending
}

// QuotaEntity identifies the subject of a quota: a user, a client ID, both together, or an IP address.
type QuotaEntity struct {
	Tenant           string
	User, Client, IP QuotaName
}

// QuotaName is one part of a QuotaEntity. The zero value means that the entity does not have this part.
type QuotaName struct {
	Given bool
	Name  string // "" is the default, which applies to names without their own quota
}

// QuotaLimit is one limit of a quota.
type QuotaLimit struct {
	Key   QuotaKey
	Value float64 // more than 0
}

// QuotaKey says what a limit bounds. Its number is stored.
type QuotaKey byte

// The kinds of limits. Never reuse a number.
const (
	ProducerByteRate QuotaKey = iota
	ConsumerByteRate
	RequestPercentage
	ControllerMutationRate
	ConnectionCreationRate
	QuotaKeys // the number of keys
)

// String is the key's name in Kafka's protocol.
func (k QuotaKey) String() string {
	return [QuotaKeys]string{
		"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate",
	}[k]
}

// maxQuotas bounds the entities with quotas of all tenants together.
const maxQuotas = 100_000

// Limit returns the quota's value for a key.
func (q *Quota) Limit(key QuotaKey) (value float64, ok bool) {
	at, ok := slices.BinarySearchFunc(q.Limits, key, compareLimit)
	if !ok {
		return 0, false
	}
	return q.Limits[at].Value, true
}

func compareLimit(l QuotaLimit, key QuotaKey) int { return int(l.Key) - int(key) }

// valid checks what the tree's keys require, and that an entity does not combine an address with a user or client ID.
func (e *QuotaEntity) valid() bool {
	client := e.User.Given || e.Client.Given
	return validTenant(e.Tenant) && client != e.IP.Given && e.User.valid() && e.Client.valid() && e.IP.valid()
}

func (n QuotaName) valid() bool { return n.Given || n.Name == "" }

func quotaFields(c *coder, q *Quota) {
	entityFields(c, &q.Entity)
	list(c, &q.Limits, 9, limitFields)
	if !c.decoding || c.err != nil {
		return
	}
	for i := 1; i < len(q.Limits); i++ {
		if q.Limits[i-1].Key >= q.Limits[i].Key {
			c.corrupt("limits out of order")
		}
	}
}

func entityFields(c *coder, e *QuotaEntity) {
	c.string(&e.Tenant, maxTenant)
	partFields(c, e)
}

// partFields encodes the fields after the tenant. They are also part of the key.
func partFields(c *coder, e *QuotaEntity) {
	for _, n := range []*QuotaName{&e.User, &e.Client, &e.IP} {
		c.bool(&n.Given)
		c.name(&n.Name)
	}
}

func limitFields(c *coder, l *QuotaLimit) {
	key := byte(l.Key)
	c.byte(&key)
	var bits [8]byte
	binary.BigEndian.PutUint64(bits[:], math.Float64bits(l.Value))
	c.fixed(bits[:])
	if !c.decoding || c.err != nil { // an object that is being encoded is shared with readers, so it must not be written
		return
	}
	if key >= byte(QuotaKeys) {
		c.corrupt("quota of kind %d", key)
	}
	l.Key, l.Value = QuotaKey(key), math.Float64frombits(binary.BigEndian.Uint64(bits[:]))
}

// Quotas is a snapshot of the quotas of all tenants. Two values that are == have the same contents.
type Quotas struct{ tree *radix.Tree[*Quota] }

// Quotas returns the quotas of this image.
func (im *Image) Quotas() Quotas { return Quotas{im.quotas} }

// Empty reports whether there are no quotas.
func (q Quotas) Empty() bool { return q.tree.Len() == 0 }

// In iterates over a tenant's quotas.
func (q Quotas) In(tenant string) iter.Seq[*Quota] {
	return values(q.tree.Root(), appendNameKey(nil, tenant, ""))
}

// Of finds the quota of exactly this entity.
func (q Quotas) Of(e QuotaEntity) (*Quota, bool) { return q.tree.Root().Get(appendEntityKey(nil, &e)) }

// AlterQuotas sets limits, replacing those with the same key. A value of 0 removes a limit.
type AlterQuotas struct {
	Changes []Quota
}

func (*AlterQuotas) kind() kind { return kindAlterQuotas }

func (x *AlterQuotas) fields(c *coder) { list(c, &x.Changes, 8, quotaFields) }

func (x *AlterQuotas) apply(e *edit) (Result, error) {
	if slices.ContainsFunc(x.Changes, func(q Quota) bool { return !q.Entity.valid() || !validLimits(q.Limits, 0) }) {
		return Result{}, ErrInvalidRequest
	}
	for i := range x.Changes {
		if err := e.checkTenant(x.Changes[i].Entity.Tenant); err != nil {
			return Result{}, err
		}
	}
	if e.overOldLimit(quotaCount, len(x.Changes), maxQuotas) {
		return Result{}, ErrTooManyQuotas
	}
	for _, change := range x.Changes {
		old, exists := e.quotas.get(appendEntityKey(nil, &change.Entity))
		next := &Quota{Entity: change.Entity}
		if exists {
			next.Limits = old.Limits
		}
		next.Limits = mergeLimits(next.Limits, change.Limits)
		switch {
		case len(next.Limits) > 0:
			e.putQuota(next)
		case exists:
			e.removeQuota(old)
		}
	}
	return Result{}, nil
}

// mergeLimits returns old with the changes, as a new list.
func mergeLimits(old, changes []QuotaLimit) (merged []QuotaLimit) {
	for key := range QuotaKeys {
		from := old
		at, changed := slices.BinarySearchFunc(changes, key, compareLimit)
		if changed {
			from = changes
		} else {
			at, _ = slices.BinarySearchFunc(old, key, compareLimit)
		}
		if at < len(from) && from[at].Key == key && from[at].Value > 0 {
			merged = append(merged, from[at])
		}
	}
	return merged
}

// validLimits reports whether the limits are sorted by key, and each is a number of at least lowest.
func validLimits(limits []QuotaLimit, lowest float64) bool {
	for i, l := range limits {
		if i > 0 && limits[i-1].Key >= l.Key || l.Key >= QuotaKeys || !(l.Value >= lowest) || math.IsInf(l.Value, 0) {
			return false
		}
	}
	return true
}

// stored reports whether a quota is valid for storing.
func (q *Quota) stored() bool {
	return q.Entity.valid() && len(q.Limits) > 0 && validLimits(q.Limits, math.SmallestNonzeroFloat64)
}

func (e *edit) encodedQuota(q *Quota) []byte {
	return e.encoded(recordQuota, func(c *coder) { quotaFields(c, q) })
}

// putQuota does not notify reconcilers, because request accounting reads the image directly.
func (e *edit) putQuota(q *Quota) {
	if old, ok := e.quotas.set(appendEntityKey(nil, &q.Entity), q); ok {
		e.base.sum.subtract(e.encodedQuota(old))
	} else {
		e.charge(q.Entity.Tenant, q.Entity.usage())
	}
	e.base.sum.add(e.encodedQuota(q))
}

func (e *edit) removeQuota(q *Quota) {
	e.quotas.remove(appendEntityKey(nil, &q.Entity))
	e.refund(q.Entity.Tenant, q.Entity.usage())
	e.base.sum.subtract(e.encodedQuota(q))
}

// appendEntityKey appends an entity's key, which contains all its fields.
func appendEntityKey(dst []byte, e *QuotaEntity) []byte {
	c := coder{buf: appendNameKey(dst, e.Tenant, "")}
	partFields(&c, e)
	return c.buf
}
