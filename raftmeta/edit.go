package raftmeta

import (
	"math"

	"github.com/chronik-stream/chronik/internal/base/invariant"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// edit turns one image into the next. Commands read and write through it, so that those of one batch
// see each other; done ends it. It is used by one goroutine. Objects are replaced, never modified.
type edit struct {
	base  Image // scalars are current, and trees are as they were at the start; the sum lacks the topics in unsummed
	dirty dirtySet
	// unsummed maps each changed topic to the version that the state sum still includes, or nil. Hashing a topic encodes
	// all its partitions, so it is done only once per edit.
	unsummed map[uuid.ID]*Topic

	topics       table[*Topic]
	topicIDs     table[*Topic]
	normalised   table[*Topic]
	tombstones   table[*Tombstone]
	brokers      table[*Broker]
	sequences    table[uint64]
	configs      table[map[string]string]
	groups       table[*Group]
	offsets      table[CommittedOffset]
	users        table[*User]
	acls         table[*ACL]
	tokens       table[*Token]
	quotas       table[*Quota]
	tenants      table[*Tenant]
	txns         table[*Transaction]
	unfinished   table[*Transaction]
	staged       table[string]
	tiers        table[*Tier]
	shares       table[*Share]
	offsetGroups table[int]

	partitionCounts table[int64]
	aclRevisions    table[Revision]
	usages          table[usage]
	registry        schemaTables

	backupBegun uuid.ID // the backup that the current entry began; see BeginBackup

	scratch []byte // encoding of the current object
}

// table is one tree of the image, opened for writing by the first write.
type table[T any] struct {
	tree *radix.Tree[T]
	txn  *radix.Txn[T]
}

func (t *table[T]) root() *radix.Node[T] {
	if t.txn != nil {
		return t.txn.Root()
	}
	return t.tree.Root()
}

func (t *table[T]) get(key []byte) (T, bool) { return t.root().Get(key) }

// set keeps key. It returns what was there before.
func (t *table[T]) set(key []byte, v T) (T, bool) { return t.write().Insert(key, v) }

func (t *table[T]) remove(key []byte) (T, bool) { return t.write().Delete(key) }

func (t *table[T]) write() *radix.Txn[T] {
	if t.txn == nil {
		t.txn = t.tree.Txn()
	}
	return t.txn
}

func (t *table[T]) commit() *radix.Tree[T] {
	if t.txn == nil {
		return t.tree
	}
	return t.txn.Commit()
}

func newEdit(im *Image) *edit {
	return &edit{
		base:         *im,
		unsummed:     make(map[uuid.ID]*Topic),
		topics:       table[*Topic]{tree: im.topics},
		topicIDs:     table[*Topic]{tree: im.topicIDs},
		normalised:   table[*Topic]{tree: im.normalised},
		tombstones:   table[*Tombstone]{tree: im.tombstones},
		brokers:      table[*Broker]{tree: im.brokers},
		sequences:    table[uint64]{tree: im.sequences},
		configs:      table[map[string]string]{tree: im.configs},
		groups:       table[*Group]{tree: im.groups},
		offsets:      table[CommittedOffset]{tree: im.offsets},
		users:        table[*User]{tree: im.users},
		acls:         table[*ACL]{tree: im.acls},
		tokens:       table[*Token]{tree: im.tokens},
		quotas:       table[*Quota]{tree: im.quotas},
		tenants:      table[*Tenant]{tree: im.tenants},
		txns:         table[*Transaction]{tree: im.txns},
		unfinished:   table[*Transaction]{tree: im.unfinished},
		staged:       table[string]{tree: im.staged},
		tiers:        table[*Tier]{tree: im.tiers},
		shares:       table[*Share]{tree: im.shares},
		offsetGroups: table[int]{tree: im.offsetGroups},

		partitionCounts: table[int64]{tree: im.partitionCounts},
		aclRevisions:    table[Revision]{tree: im.aclRevisions},
		usages:          table[usage]{tree: im.usages},
		registry:        im.registry.edit(),
	}
}

// at moves the edit to the log entry whose commands come next.
func (e *edit) at(index, term uint64) {
	invariant.Check(index > e.base.index, "entry %d applied after entry %d", index, e.base.index)
	if e.base.auditDue(index) {
		e.sumTopics()
		e.base.advanceAudit(index)
	}
	e.base.index, e.base.term = index, term
}

// done returns the new image. The edit must not be used again.
func (e *edit) done() *Image {
	e.sumTopics()
	im := e.base
	im.topics = e.topics.commit()
	im.topicIDs = e.topicIDs.commit()
	im.normalised = e.normalised.commit()
	im.tombstones = e.tombstones.commit()
	im.brokers = e.brokers.commit()
	im.sequences = e.sequences.commit()
	im.configs = e.configs.commit()
	im.groups = e.groups.commit()
	im.offsets = e.offsets.commit()
	im.users = e.users.commit()
	im.acls = e.acls.commit()
	im.tokens = e.tokens.commit()
	im.quotas = e.quotas.commit()
	im.tenants = e.tenants.commit()
	im.txns = e.txns.commit()
	im.unfinished = e.unfinished.commit()
	im.staged = e.staged.commit()
	im.tiers = e.tiers.commit()
	im.shares = e.shares.commit()
	im.offsetGroups = e.offsetGroups.commit()
	im.partitionCounts = e.partitionCounts.commit()
	im.usages = e.usages.commit()
	im.registry = e.registry.commit()
	im.aclRevisions = e.aclRevisions.commit()
	if im.quotas != e.base.quotas {
		im.quotaRevision = newRevision()
	}
	if im.users != e.base.users || im.tokens != e.base.tokens {
		im.loginRevision = newRevision()
	}
	return &im
}

// encoded returns an object's encoding for the state sum, valid until the next call. It starts with a tag, so objects of
// different kinds never collide.
func (e *edit) encoded(tag byte, fields func(c *coder)) []byte {
	c := coder{buf: append(e.scratch[:0], tag)}
	fields(&c)
	invariant.Check(c.err == nil, "state cannot be encoded: %v", c.err) // commands are validated so that this cannot happen
	e.scratch = c.buf
	return c.buf
}

func (e *edit) encodedTopic(t *Topic) []byte {
	return e.encoded(recordTopic, func(c *coder) { topicFields(c, t) })
}

func (e *edit) topic(id uuid.ID) (*Topic, bool) { return e.topicIDs.get(id[:]) }

// putTopic creates a topic or replaces the one with its id; name and tenant never change.
func (e *edit) putTopic(t *Topic) {
	old, ok := e.topics.set(appendNameKey(nil, t.Tenant, t.Name), t)
	invariant.Check(!ok || old.ID == t.ID, "topic %q replaced by another of its name", t.Name)
	id := t.ID
	e.topicIDs.set(id[:], t)
	e.normalised.set(appendNormalisedKey(nil, t.Tenant, t.Name), t)
	if ok {
		e.countPartitions(t.Tenant, len(t.Partitions)-len(old.Partitions))
	} else {
		e.countPartitions(t.Tenant, len(t.Partitions))
	}
	e.sumLater(t.ID, old)
	e.dirty.topic(t.ID)
}

func (e *edit) removeTopic(t *Topic) {
	id := t.ID
	e.topics.remove(appendNameKey(nil, t.Tenant, t.Name))
	e.topicIDs.remove(id[:])
	e.normalised.remove(appendNormalisedKey(nil, t.Tenant, t.Name))
	e.countPartitions(t.Tenant, -len(t.Partitions))
	e.sumLater(t.ID, t)
	e.dirty.topic(t.ID)
}

// sumLater records that a topic was replaced. old is the previous topic, or nil.
func (e *edit) sumLater(id uuid.ID, old *Topic) {
	if _, noted := e.unsummed[id]; !noted {
		e.unsummed[id] = old
	}
}

// sumTopics brings the state sum and the usage up to date. They are sums, so the order of the map does not matter.
func (e *edit) sumTopics() {
	for id, old := range e.unsummed {
		if old != nil {
			e.base.sum.subtract(e.encodedTopic(old))
			e.refund(old.Tenant, old.usage())
		}
		t, ok := e.topic(id)
		if ok {
			e.base.sum.add(e.encodedTopic(t))
			e.charge(t.Tenant, t.usage())
		}
		e.countAssigned(old, t)
	}
	clear(e.unsummed)
}

func (e *edit) encodedTombstone(t *Tombstone) []byte {
	return e.encoded(recordTombstone, func(c *coder) { tombstoneFields(c, t) })
}

func (e *edit) putTombstone(t *Tombstone) {
	id := t.ID
	if old, ok := e.tombstones.set(id[:], t); ok {
		e.base.sum.subtract(e.encodedTombstone(old))
	} else {
		e.charge(t.Tenant, tombstoneUsage)
	}
	e.base.sum.add(e.encodedTombstone(t))
	e.dirty.topic(t.ID)
}

func (e *edit) removeTombstone(t *Tombstone) {
	id := t.ID
	e.tombstones.remove(id[:])
	e.refund(t.Tenant, tombstoneUsage)
	e.base.sum.subtract(e.encodedTombstone(t))
	e.dirty.topic(t.ID)
}

func (e *edit) broker(id int32) (*Broker, bool) {
	var buf [keyBuffer]byte
	return e.brokers.get(appendBrokerKey(buf[:0], id))
}

func (e *edit) encodedBroker(b *Broker) []byte {
	return e.encoded(recordBroker, func(c *coder) { brokerFields(c, b) })
}

func (e *edit) putBroker(b *Broker) {
	if old, ok := e.brokers.set(appendBrokerKey(nil, b.ID), b); ok {
		e.base.sum.subtract(e.encodedBroker(old))
	}
	e.base.sum.add(e.encodedBroker(b))
	e.dirty.brokers = true
}

func (e *edit) removeBroker(b *Broker) {
	e.brokers.remove(appendBrokerKey(nil, b.ID))
	e.base.sum.subtract(e.encodedBroker(b))
	e.removeSequence(b.ID)
	e.dirty.brokers = true
}

func (e *edit) sequence(broker int32) uint64 {
	var buf [keyBuffer]byte
	sequence, _ := e.sequences.get(appendBrokerKey(buf[:0], broker))
	return sequence
}

func (e *edit) encodedSequence(broker int32, sequence uint64) []byte {
	r := sequenceRecord{broker, sequence}
	return e.encoded(recordSequence, r.fields)
}

// putSequence does not notify reconcilers.
func (e *edit) putSequence(broker int32, sequence uint64) {
	if old, ok := e.sequences.set(appendBrokerKey(nil, broker), sequence); ok {
		e.base.sum.subtract(e.encodedSequence(broker, old))
	}
	e.base.sum.add(e.encodedSequence(broker, sequence))
}

// removeSequence drops the sequence of a broker's previous incarnation, whose entries are fenced by their epoch.
func (e *edit) removeSequence(broker int32) {
	if old := e.sequence(broker); old != 0 {
		e.sequences.remove(appendBrokerKey(nil, broker))
		e.base.sum.subtract(e.encodedSequence(broker, old))
	}
}

func (e *edit) config(key ConfigKey) map[string]string {
	var buf [keyBuffer]byte
	config, _ := e.configs.get(appendConfigKey(buf[:0], key))
	return config
}

func (e *edit) encodedConfig(key ConfigKey, values map[string]string) []byte {
	return e.encoded(recordConfig, func(c *coder) { configFields(c, &key, &values) })
}

// putConfig replaces the config of a resource; an empty map removes it.
func (e *edit) putConfig(key ConfigKey, values map[string]string) {
	k := appendConfigKey(nil, key)
	var old map[string]string
	if len(values) == 0 {
		old, _ = e.configs.remove(k)
	} else {
		old, _ = e.configs.set(k, values)
		e.base.sum.add(e.encodedConfig(key, values))
	}
	if old != nil {
		e.base.sum.subtract(e.encodedConfig(key, old))
	}
	e.charge(key.Tenant, configUsage(key.Name, values).minus(configUsage(key.Name, old)))
	e.dirty.config(key)
}

func (e *edit) group(tenant, id string) (*Group, bool) {
	var buf [keyBuffer]byte
	return e.groups.get(appendNameKey(buf[:0], tenant, id))
}

func (e *edit) encodedGroup(g *Group) []byte {
	return e.encoded(recordGroup, func(c *coder) { groupHeadFields(c, g) })
}

func (e *edit) putGroup(g *Group) {
	old, ok := e.groups.set(appendNameKey(nil, g.Tenant, g.ID), g)
	if ok {
		e.base.sum.subtract(e.encodedGroup(old))
	}
	e.base.sum.add(e.encodedGroup(g))
	e.charge(g.Tenant, g.headUsage().minus(old.headUsage()).plus(e.sumConsumers(old, g)))
	e.dirty.group(GroupKey{g.Tenant, g.ID})
}

func (e *edit) removeGroup(g *Group) {
	e.groups.remove(appendNameKey(nil, g.Tenant, g.ID))
	e.base.sum.subtract(e.encodedGroup(g))
	e.charge(g.Tenant, e.sumConsumers(g, nil).minus(g.headUsage()))
	e.dirty.group(GroupKey{g.Tenant, g.ID})
}

func (e *edit) encodedOffset(tenant, group string, o *CommittedOffset) []byte {
	return e.encoded(recordOffsets, func(c *coder) {
		c.string(&tenant, maxTenant)
		c.name(&group)
		offsetFields(c, o)
	})
}

func (e *edit) offset(tenant, group string, topic uuid.ID, partition int32) (CommittedOffset, bool) {
	var buf [keyBuffer]byte
	return e.offsets.get(appendOffsetKey(buf[:0], tenant, group, topic, partition))
}

func (e *edit) putOffset(tenant, group string, o CommittedOffset) {
	old, had := e.offsets.set(appendOffsetKey(nil, tenant, group, o.TopicID, o.Partition), o)
	if had {
		e.base.sum.subtract(e.encodedOffset(tenant, group, &old))
		e.charge(tenant, offsetUsage(group, &o).minus(offsetUsage(group, &old)))
	} else {
		e.charge(tenant, offsetUsage(group, &o))
		e.countOffset(tenant, group, o.TopicID, 1)
	}
	e.base.sum.add(e.encodedOffset(tenant, group, &o))
}

func (e *edit) removeOffset(tenant, group string, o CommittedOffset) {
	e.offsets.remove(appendOffsetKey(nil, tenant, group, o.TopicID, o.Partition))
	e.base.sum.subtract(e.encodedOffset(tenant, group, &o))
	e.refund(tenant, offsetUsage(group, &o))
	e.countOffset(tenant, group, o.TopicID, -1)
}

func (e *edit) countOffset(tenant, group string, topic uuid.ID, delta int) {
	key := appendTopicGroupKey(nil, topic, tenant, group)
	count, had := e.offsetGroups.get(key)
	if !had {
		e.charge(tenant, topicOfGroupUsage(group))
	}
	count += delta
	if count == 0 {
		e.refund(tenant, topicOfGroupUsage(group))
		e.offsetGroups.remove(key)
		return
	}
	e.offsetGroups.set(key, count)
}

// removeOffsets drops a group's offsets or shares for a topic, or all of them if the ID is zero. It collects them first,
// because the tree must not change under an iterator.
func (e *edit) removeOffsets(tenant, group string, topic uuid.ID) {
	prefix := appendOffsetPrefix(nil, tenant, group)
	if !topic.IsZero() {
		prefix = append(prefix, topic[:]...)
	}
	e.removeShares(prefix)
	var doomed []CommittedOffset
	for o := range values(e.offsets.root(), prefix) {
		doomed = append(doomed, o)
	}
	for _, o := range doomed {
		e.removeOffset(tenant, group, o)
	}
}

// removeTopicOffsets drops the committed offsets of a topic in all groups (I26).
func (e *edit) removeTopicOffsets(topic uuid.ID) {
	var groups []GroupKey
	for key := range e.offsetGroups.root().All(topic[:]) {
		tenant, group := splitTopicGroupKey(key)
		groups = append(groups, GroupKey{tenant, group})
	}
	for _, g := range groups {
		e.removeOffsets(g.Tenant, g.ID, topic)
	}
}

// takeProducerIDs reserves count ids that were never handed out and never will be again.
func (e *edit) takeProducerIDs(count int32) (ProducerIDBlock, bool) {
	first := e.base.nextProducerID
	if first > math.MaxInt64-int64(count) {
		return ProducerIDBlock{}, false
	}
	e.base.nextProducerID = first + int64(count)
	return ProducerIDBlock{First: first, Count: count}, true
}
