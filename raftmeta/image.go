package raftmeta

import (
	"iter"
	"maps"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// Image is the metadata at one point of the log. It is immutable, so reading takes no lock, and keeping an old image
// costs only the memory of what has changed since. Its objects are shared and must not be modified. Iteration is in key
// order, which is the same on every node.
type Image struct {
	index, term    uint64 // of the last entry of commands applied
	clusterID      uuid.ID
	featureLevel   uint16
	nextProducerID int64
	decoyKey       DecoyKey
	txnCount       int
	shards         [GroupShards]Shard
	audit          Audit
	backupPoint    uint64 // see BackupPoint; not in snapshots
	quotaRevision  Revision
	loginRevision  Revision            // of users and tokens
	assigned       *map[int32]assigned // by broker; replaced, never modified. A pointer keeps Image comparable
	usage          usage               // of all tenants
	sum            stateSum            // of every object below; kept up to date with each change

	topics     *radix.Tree[*Topic]            // nameKey
	topicIDs   *radix.Tree[*Topic]            // id: the same topics
	normalised *radix.Tree[*Topic]            // nameKey with '.' as '_': the same topics
	tombstones *radix.Tree[*Tombstone]        // id
	brokers    *radix.Tree[*Broker]           // brokerKey
	sequences  *radix.Tree[uint64]            // brokerKey: sequence of the current incarnation's last stamped entry
	configs    *radix.Tree[map[string]string] // configKey; no empty maps
	groups     *radix.Tree[*Group]            // nameKey
	offsets    *radix.Tree[CommittedOffset]   // offsetKey
	users      *radix.Tree[*User]             // nameKey
	acls       *radix.Tree[*ACL]              // aclKey
	tokens     *radix.Tree[*Token]            // nameKey, by id
	quotas     *radix.Tree[*Quota]            // entityKey
	tenants    *radix.Tree[*Tenant]           // name
	txns       *radix.Tree[*Transaction]      // nameKey
	unfinished *radix.Tree[*Transaction]      // nameKey: the subset of txns that is unfinished
	staged     *radix.Tree[string]            // offsetKey and transactional ID of each StagedOffset; the value is that ID
	tiers      *radix.Tree[*Tier]             // tierKey
	shares     *radix.Tree[*Share]            // offsetKey
	// offsetGroups counts each group's offsets in each topic, by topicGroupKey. It finds the offsets of a deleted topic
	// without scanning all groups.
	offsetGroups *radix.Tree[int]
	// partitionCounts has the number of partitions of each tenant except the default one.
	partitionCounts *radix.Tree[int64]
	aclRevisions    *radix.Tree[Revision] // tenant
	usages          *radix.Tree[usage]    // tenant; none is zero
	registry        schemaTrees
}

// newImage returns the state before the first entry of the log.
func newImage() *Image {
	return &Image{
		shards:       noShards(),
		topics:       radix.New[*Topic](),
		topicIDs:     radix.New[*Topic](),
		normalised:   radix.New[*Topic](),
		tombstones:   radix.New[*Tombstone](),
		brokers:      radix.New[*Broker](),
		sequences:    radix.New[uint64](),
		configs:      radix.New[map[string]string](),
		groups:       radix.New[*Group](),
		offsets:      radix.New[CommittedOffset](),
		users:        radix.New[*User](),
		acls:         radix.New[*ACL](),
		tokens:       radix.New[*Token](),
		quotas:       radix.New[*Quota](),
		tenants:      radix.New[*Tenant](),
		txns:         radix.New[*Transaction](),
		unfinished:   radix.New[*Transaction](),
		staged:       radix.New[string](),
		tiers:        radix.New[*Tier](),
		shares:       radix.New[*Share](),
		offsetGroups: radix.New[int](),

		partitionCounts: radix.New[int64](),
		aclRevisions:    radix.New[Revision](),
		loginRevision:   newRevision(),
		usages:          radix.New[usage](),
		assigned:        new(map[int32]assigned),
		registry:        newSchemaTrees(),
	}
}

// Index is the log index of the last entry of commands that the image holds, 0 for none.
func (im *Image) Index() uint64 { return im.index }

// Term is the Raft term of the entry at Index.
func (im *Image) Term() uint64 { return im.term }

// Position returns the index and term of the last applied entry.
func (im *Image) Position() Committed { return Committed{im.index, im.term} }

// ClusterID is zero until InitCluster was applied.
func (im *Image) ClusterID() uuid.ID { return im.clusterID }

// FeatureLevel returns the cluster's feature level, or 0 before InitCluster.
func (im *Image) FeatureLevel() uint16 { return im.featureLevel }

// Topic finds a topic by its name.
func (im *Image) Topic(tenant, name string) (*Topic, bool) {
	var buf [keyBuffer]byte
	return im.topics.Root().Get(appendNameKey(buf[:0], tenant, name))
}

// TopicByID finds a topic that is not deleted.
func (im *Image) TopicByID(id uuid.ID) (*Topic, bool) {
	return im.topicIDs.Root().Get(id[:])
}

// Topics iterates over a tenant's topics by name.
func (im *Image) Topics(tenant string) iter.Seq[*Topic] {
	return values(im.topics.Root(), appendNameKey(nil, tenant, ""))
}

// AllTopics iterates over the topics of all tenants, by tenant and name.
func (im *Image) AllTopics() iter.Seq[*Topic] { return values(im.topics.Root(), nil) }

// TopicCount is the number of topics of all tenants.
func (im *Image) TopicCount() int { return im.topics.Len() }

// CollidingTopic finds a topic whose name is the same as name or differs from it only in '.' and '_',
// which Kafka does not allow side by side because metric names merge them.
func (im *Image) CollidingTopic(tenant, name string) (*Topic, bool) {
	var buf [keyBuffer]byte
	return im.normalised.Root().Get(appendNormalisedKey(buf[:0], tenant, name))
}

// Tombstone finds a deleted topic that some broker has not confirmed to have removed.
func (im *Image) Tombstone(id uuid.ID) (*Tombstone, bool) {
	return im.tombstones.Root().Get(id[:])
}

// Tombstones iterates over all deleted topics not yet confirmed, by id.
func (im *Image) Tombstones() iter.Seq[*Tombstone] { return values(im.tombstones.Root(), nil) }

// Broker finds a registered broker, in whatever state.
func (im *Image) Broker(id int32) (*Broker, bool) {
	var buf [keyBuffer]byte
	return im.brokers.Root().Get(appendBrokerKey(buf[:0], id))
}

// sequence returns the sequence of the last stamped entry of a broker's current incarnation, or 0.
func (im *Image) sequence(broker int32) uint64 {
	var buf [keyBuffer]byte
	sequence, _ := im.sequences.Root().Get(appendBrokerKey(buf[:0], broker))
	return sequence
}

// Brokers iterates over the registered brokers by id.
func (im *Image) Brokers() iter.Seq[*Broker] { return values(im.brokers.Root(), nil) }

// Shard returns the owner and epoch of shard i; see ShardOf.
func (im *Image) Shard(i int32) Shard { return im.shards[i] }

// Config is the dynamic config of a resource of the default tenant, nil if it has none.
func (im *Image) Config(t ResourceType, name string) map[string]string {
	return im.ConfigOf(ConfigKey{Type: t, Name: name})
}

// ConfigOf is Config for a resource of any tenant.
func (im *Image) ConfigOf(key ConfigKey) map[string]string {
	var buf [keyBuffer]byte
	config, _ := im.configs.Root().Get(appendConfigKey(buf[:0], key))
	return config
}

// ConfigNames lists the resources of a type in a tenant that have dynamic configs, by name.
func (im *Image) ConfigNames(tenant string, t ResourceType) []string {
	var names []string
	for _, key := range configKeys(im.configs.Root(), ConfigKey{Type: t, Tenant: tenant}) {
		names = append(names, key.Name)
	}
	return names
}

// configKeys lists the resources whose names begin with that of first.
func configKeys(root *radix.Node[map[string]string], first ConfigKey) (keys []ConfigKey) {
	for key := range root.All(appendConfigKey(nil, first)) {
		keys = append(keys, splitConfigKey(key))
	}
	return keys
}

// Group finds the durable part of a group.
func (im *Image) Group(tenant, id string) (*Group, bool) {
	var buf [keyBuffer]byte
	return im.groups.Root().Get(appendNameKey(buf[:0], tenant, id))
}

// Groups iterates over a tenant's groups by id. Every group that has committed offsets is among them.
func (im *Image) Groups(tenant string) iter.Seq[*Group] {
	return values(im.groups.Root(), appendNameKey(nil, tenant, ""))
}

// AllGroups iterates over the groups of all tenants, by tenant and id.
func (im *Image) AllGroups() iter.Seq[*Group] { return values(im.groups.Root(), nil) }

// Offset finds a group's committed offset.
func (im *Image) Offset(tenant, group string, topic uuid.ID, partition int32) (CommittedOffset, bool) {
	var buf [keyBuffer]byte
	return im.offsets.Root().Get(appendOffsetKey(buf[:0], tenant, group, topic, partition))
}

// Offsets iterates over a group's committed offsets by topic id and partition.
func (im *Image) Offsets(tenant, group string) iter.Seq[CommittedOffset] {
	return values(im.offsets.Root(), appendOffsetPrefix(nil, tenant, group))
}

// User looks up a user that authenticates with a password.
func (im *Image) User(tenant, name string) (*User, bool) {
	var buf [keyBuffer]byte
	return im.users.Root().Get(appendNameKey(buf[:0], tenant, name))
}

// Users iterates over a tenant's users by name.
func (im *Image) Users(tenant string) iter.Seq[*User] {
	return values(im.users.Root(), appendNameKey(nil, tenant, ""))
}

// DecoyKey is zero until the first user is created.
func (im *Image) DecoyKey() DecoyKey { return im.decoyKey }

// values iterates over what lies under a prefix, by key.
func values[T any](root *radix.Node[T], prefix []byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, v := range root.All(prefix) {
			if !yield(v) {
				return
			}
		}
	}
}

// MinInSync is min(min.insync.replicas, replication factor) of a partition: the topic's override, else the cluster-wide
// dynamic default, else 1. An invalid value counts as 1.
func (im *Image) MinInSync(t *Topic, replicas int) int {
	return minInSync(t.Config, im.Config(BrokerResource, ""), replicas)
}

// MinInSyncOf is the MinInSync that applies to a partition now, also during a reassignment.
func (im *Image) MinInSyncOf(t *Topic, p *Partition) int {
	return im.MinInSync(t, p.factorAt(im.featureLevel))
}

// cloneStrings copies a map; an empty one becomes nil, as it is decoded.
func cloneStrings(m map[string]string) map[string]string {
	if len(m) == 0 {
		return nil
	}
	return maps.Clone(m)
}
