package raftmeta

// These are the encodings of the metadata's objects, shared by commands, snapshots and the state hash. Add a new field
// at the end, under a new version of every command that contains the type. In snapshots and the hash, omit the field
// while it has its default value, so that old and new releases compute the same hash.

func topicFields(c *coder, t *Topic) {
	c.id(&t.ID)
	c.string(&t.Tenant, maxTenant)
	c.name(&t.Name)
	c.strings(&t.Config)
	list(c, &t.Partitions, 11, partitionFields)
	unverifiedFields(c, t.Partitions)
}

func partitionFields(c *coder, p *Partition) {
	c.int32s(&p.Replicas)
	c.int32s(&p.Adding)
	c.int32s(&p.Removing)
	c.int32s(&p.ISR)
	c.int32s(&p.ELR)
	c.int32s(&p.LastKnownELR)
	c.int32(&p.Leader)
	c.int32(&p.LeaderEpoch)
	c.int32(&p.PartitionEpoch)
	c.int32(&p.UncleanEpoch)
	c.bool(&p.Recovering)
}

func tombstoneFields(c *coder, t *Tombstone) {
	c.id(&t.ID)
	c.string(&t.Tenant, maxTenant)
	c.name(&t.Name)
	c.int32(&t.Partitions)
	c.int32s(&t.Pending)
}

func brokerFields(c *coder, b *Broker) {
	c.int32(&b.ID)
	c.int64(&b.Epoch)
	c.id(&b.Incarnation)
	c.ids(&b.StorageIDs)
	c.name(&b.KafkaHost)
	c.int32(&b.KafkaPort)
	c.name(&b.PeerAddress)
	c.name(&b.Rack)
	state := byte(b.State)
	c.byte(&state)
	if c.decoding { // an object that is being encoded is shared with readers, so it must not be written
		if c.err == nil && state > byte(ShuttingDown) {
			c.corrupt("broker state %d", state)
		}
		b.State = BrokerState(state)
	}
	c.bool(&b.Draining)
	if !c.decoding && !b.Levels.firstOnly() || c.decoding && len(c.buf) > 0 {
		levelsFields(c, &b.Levels)
	}
	if !c.decoding && len(b.Endpoints) > 0 || c.decoding && len(c.buf) > 0 { // only a broker with Levels can have endpoints
		endpointsFields(c, &b.Endpoints)
	}
}

// levelsFields walks a range of levels. A range with only the first level is omitted.
func levelsFields(c *coder, l *Levels) {
	c.level(&l.Min)
	c.level(&l.Max)
	if c.decoding && c.err == nil && l.firstOnly() {
		c.corrupt("feature levels %d to %d", l.Min, l.Max)
	}
}

func configFields(c *coder, key *ConfigKey, values *map[string]string) {
	resourceFields(c, &key.Type)
	c.name(&key.Name)
	c.strings(values)
	if !c.decoding && key.Tenant != "" || c.decoding && len(c.buf) > 0 {
		tenantFollows(c, &key.Tenant)
	}
}

// tenantFollows walks an optional trailing tenant. The default tenant is omitted.
func tenantFollows(c *coder, tenant *string) {
	c.string(tenant, maxTenant)
	if c.decoding && c.err == nil && !ValidTenantName(*tenant) {
		c.corrupt("tenant %q", *tenant)
	}
}

func resourceFields(c *coder, t *ResourceType) {
	b := byte(*t)
	c.byte(&b)
	*t = ResourceType(b)
}

func groupFields(c *coder, g *Group) {
	c.string(&g.Tenant, maxTenant)
	c.name(&g.ID)
	c.int32(&g.Generation)
	c.name(&g.ProtocolType)
	c.name(&g.Protocol)
	c.name(&g.Leader)
	list(c, &g.Members, 8, memberFields)
	c.int64(&g.EmptySince)
}

func memberFields(c *coder, m *GroupMember) {
	c.name(&m.ID)
	c.name(&m.InstanceID)
	c.name(&m.ClientID)
	c.name(&m.ClientHost)
	c.int32(&m.SessionTimeout)
	c.int32(&m.RebalanceTimeout)
	list(c, &m.Protocols, 2, protocolFields)
	c.bytes(&m.Assignment)
}

func protocolFields(c *coder, p *GroupProtocol) {
	c.name(&p.Name)
	c.bytes(&p.Metadata)
}

func offsetFields(c *coder, o *CommittedOffset) {
	c.id(&o.TopicID)
	c.int32(&o.Partition)
	c.int64(&o.Offset)
	c.int32(&o.LeaderEpoch)
	c.string(&o.Metadata, maxBlob)
	c.int64(&o.CommittedAt)
	c.int64(&o.ExpiresAt)
}
