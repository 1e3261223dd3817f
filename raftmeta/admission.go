package raftmeta

import (
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// A node checks the limits of the metadata before it proposes a command, and never when it applies one. The limits
// depend on the node's memory and release, whereas all nodes must apply a command alike. So metadata that is already
// over a limit loads and serves, and a command that adds nothing is always admitted.
//
// A node sees the image and its own proposals in flight. Nodes that admit commands of one tenant at the same moment
// can each use the room that is left.

const (
	// bytesPerReplica is the memory that is budgeted for one partition replica. An idle one takes 4 KiB, and a busy one
	// also needs buffers and producer state.
	bytesPerReplica = 48 << 10
	// maxReplicasPerBroker bounds the time that a large node takes to start or fail over.
	maxReplicasPerBroker = 200_000
	// maxCountedBrokers is the most brokers that count toward the limit on replicas, because a client may assign all
	// replicas to one broker.
	maxCountedBrokers = 8
	// maxSchemaBytes bounds what the schema registries add to each snapshot.
	maxSchemaBytes = 256 << 20
)

// resourceInfo has each resource's name in metrics and logs, and its unit and advice for error messages.
var resourceInfo = [resources]struct{ name, unit, advice string }{
	partitionReplicas: {"partition_replicas", "partition replicas", "delete topics, or add memory or brokers"},
	groupBytes:        {"group_bytes", "bytes of groups and offsets", "delete unused groups, or add memory"},
	memberBytes:       {"member_bytes", "bytes of group members", "stop unused consumers, or add memory"},
	txnIDBytes:        {"transactional_id_bytes", "bytes of transactional ids", "reuse ids, or add memory"},
	openTxnBytes:      {"open_transaction_bytes", "bytes of open transactions", "end transactions, or add memory"},
	securityBytes:     {"security_bytes", "bytes of users, tokens, ACLs and quotas", "delete some, or add memory"},
	configBytes:       {"config_bytes", "bytes of configs and tenants", "delete some, or add memory"},
	schemaBytes:       {"schema_bytes", "bytes of schemas", "delete some permanently, or add memory"},
	aclCount:          {"acls", "ACLs", "replace literal ACLs with prefixed ones"},
	quotaCount:        {"quotas", "quota entities", "replace quotas with a default quota"},
	tokenCount:        {"tokens", "tokens and API keys", "delete some, or let them expire"},
	txnIDCount:        {"transactional_ids", "transactional ids", "reuse ids, or lower transactional.id.expiration.ms"},
}

// limitsOf returns the limits of the whole cluster, as a node with this much memory sees them.
func (im *Image) limitsOf(memory int64) usage {
	brokers := int64(min(max(im.brokers.Len(), 1), maxCountedBrokers))
	return usage{
		partitionReplicas: min(memory/bytesPerReplica, maxReplicasPerBroker) * brokers,
		groupBytes:        memory / 12,
		memberBytes:       memory / 6,
		txnIDBytes:        memory / 32,
		openTxnBytes:      memory / 64,
		securityBytes:     memory / 16,
		configBytes:       memory / 64,
		schemaBytes:       min(memory/32, maxSchemaBytes),
		aclCount:          maxACLs,
		quotaCount:        maxQuotas,
		tokenCount:        maxTokens,
		txnIDCount:        MaxTransactions,
	}
}

// shareOf returns how much of a resource a tenant may use, given what the other tenants use. It follows budget.Share,
// with three exceptions.
func shareOf(r resource, limit, others int64, tenants int, ongoing bool) int64 {
	if r >= aclCount && tenants == 0 {
		return limit // these limits existed before shares, so a lone tenant keeps all of them
	}
	share := budget.Share(limit, others)
	if ongoing {
		share += share / 6 // 7/8 of the rest instead of 3/4
	}
	// A tenant that exceeded the limit before it was introduced must not lock out the others.
	return max(share, limit/8/int64(tenants+1))
}

// overOldLimit is the check that earlier releases make when they apply a command. It ignores tenants, and counts the
// removal of a quota as an addition. So it applies only below ComparisonLevel, where such releases may still be running.
func (e *edit) overOldLimit(r resource, more int, limit int64) bool {
	return e.base.featureLevel < ComparisonLevel && e.base.usage[r]+int64(more) > limit
}

// admission keeps the metadata within its limits. A nil admission admits everything.
type admission struct {
	image     func() *Image
	memory    int64
	reporters [resources]*budget.Reporter

	mu         sync.Mutex       // guards the fields below
	pending    map[string]usage // by tenant: admitted here, and not in the image yet
	allPending usage
}

func newAdmission(image func() *Image, node *budget.Node) *admission {
	if node == nil {
		return nil
	}
	a := &admission{image: image, memory: node.Process.ScalableBytes(), pending: map[string]usage{}}
	for r := range resources {
		a.reporters[r] = node.NewReporter(resourceInfo[r].name,
			func() int64 { return image().limitsOf(a.memory)[r] }, func() int64 { return image().usage[r] })
	}
	return a
}

// admit reserves room for a command of a tenant. The caller releases it when the command is applied or has failed.
func (a *admission) admit(tenant string, cmd Command) (reserved usage, err error) {
	if a == nil {
		return reserved, nil
	}
	g, err := a.image().growthOf(cmd)
	for r := range g.usage {
		reserved[r] = max(g.usage[r], 0)
	}
	if err != nil || reserved == (usage{}) {
		return usage{}, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.checkLocked(tenant, g); err != nil {
		return usage{}, err
	}
	a.pending[tenant], a.allPending = a.pending[tenant].plus(reserved), a.allPending.plus(reserved)
	return reserved, nil
}

func (a *admission) release(tenant string, reserved usage) {
	if reserved == (usage{}) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.allPending = a.allPending.minus(reserved)
	a.pending[tenant] = a.pending[tenant].minus(reserved)
	if a.pending[tenant] == (usage{}) {
		delete(a.pending, tenant)
	}
}

func (a *admission) check(tenant string, g growth) error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.checkLocked(tenant, g)
}

// checkLocked reads the image under the lock, so that the image includes every command whose reservation was released.
func (a *admission) checkLocked(tenant string, g growth) error {
	im := a.image()
	limits, held := im.limitsOf(a.memory), im.usageOf(tenant).plus(a.pending[tenant])
	others := im.usage.plus(a.allPending).minus(held)
	for r := range resources {
		more := g.usage[r]
		share := shareOf(r, limits[r], others[r], im.tenants.Len(), g.ongoing)
		if more <= 0 || held[r]+more <= share {
			continue
		}
		info := resourceInfo[r]
		a.reporters[r].Report(&budget.ExceededError{
			Resource: info.name, Tenant: tenant, Requested: more, Held: held[r], Share: share, Limit: limits[r],
		})
		return fmt.Errorf("%w: %d more %s do not fit, %d of %d are in use; %s",
			ErrLimitExceeded, more, info.unit, held[r], share, info.advice)
	}
	return nil
}

// CheckReplicas returns ErrLimitExceeded if a tenant has no room for more partition replicas. It reserves nothing:
// Propose checks again.
func (n *Node) CheckReplicas(tenant string, more int) error {
	return n.proposals.admission.check(tenant, growth{usage: usage{partitionReplicas: int64(more)}})
}

// CheckMember is the version of CheckReplicas for a new group member whose IDs and subscription have the given size.
func (n *Node) CheckMember(tenant, group string, bytes int) error {
	im, g := n.Image(), growth{}
	if _, exists := im.Group(tenant, group); !exists {
		g.usage = emptyGroupUsage(group)
	}
	g.usage[memberBytes] = memberWeight + copies*int64(bytes)
	if err := im.checkGroupSize(tenant, group, g.usage[memberBytes]); err != nil {
		return err
	}
	return n.proposals.admission.check(tenant, g)
}

// HasManyTransactionalIDs reports whether the transactional ids of a tenant take over half of its share.
func (n *Node) HasManyTransactionalIDs(tenant string) bool {
	a, im := n.proposals.admission, n.Image()
	if a == nil {
		return false
	}
	held := im.usageOf(tenant)[txnIDBytes]
	others := im.usage[txnIDBytes] - held
	return 2*held > shareOf(txnIDBytes, im.limitsOf(a.memory)[txnIDBytes], others, im.tenants.Len(), false)
}
