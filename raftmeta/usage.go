package raftmeta

// resource is a kind of metadata that clients can create. Each has its own limit, so that a tenant with too many groups
// can still create a topic, rebalance, or add an ACL.
type resource uint8

const (
	partitionReplicas resource = iota
	groupBytes                 // groups without their members, and committed offsets
	memberBytes
	txnIDBytes
	openTxnBytes // what transactions have enrolled and staged
	securityBytes
	configBytes // configs, and tenants
	schemaBytes
	aclCount
	quotaCount
	tokenCount
	txnIDCount
	resources // the number of resources

	// heapOnly has no limit. It is the part of the bytes above that a snapshot does not store, such as tree nodes.
	heapOnly = resources
)

// usage is an amount of each resource. It is derived from the objects of an image, so it is neither in a snapshot nor
// in the state sum, and a release may change the weights below.
type usage [heapOnly + 1]int64

func (u usage) plus(v usage) usage {
	for r := range u {
		u[r] += v[r]
	}
	return u
}

func (u usage) minus(v usage) usage {
	for r := range u {
		u[r] -= v[r]
	}
	return u
}

// heapBytes is the sum of the resources that are measured in bytes.
func (u usage) heapBytes() (bytes int64) {
	for r := groupBytes; r <= schemaBytes; r++ {
		bytes += u[r]
	}
	return bytes
}

// usageOf returns what the objects of a tenant use.
func (im *Image) usageOf(tenant string) usage {
	u, _ := im.usages.Root().Get([]byte(tenant))
	return u
}

// charge adds to what a tenant uses.
func (e *edit) charge(tenant string, change usage) {
	if change == (usage{}) {
		return
	}
	e.base.usage = e.base.usage.plus(change)
	key := []byte(tenant)
	old, _ := e.usages.get(key)
	if next := old.plus(change); next == (usage{}) {
		e.usages.remove(key)
	} else {
		e.usages.set(key, next)
	}
}

func (e *edit) refund(tenant string, u usage) { e.charge(tenant, usage{}.minus(u)) }

// The weight of an object approximates its heap usage; TestWeightsCoverTheHeap checks that. A nil object weighs 0.
const (
	// treeEntry is a node and a leaf of a radix tree, each with its channel, and a short key.
	treeEntry    = 512
	stringHeader = 16
)

// coarse rounds down the length of a value that clients overwrite, so that a tenant at its limit can replace a short
// one with another. The rest is in the weight of the object.
func coarse(n int) int64 { return int64(n &^ 63) }

func lengthOf(texts ...string) (n int64) {
	for _, text := range texts {
		n += int64(len(text))
	}
	return n
}

func weightOfNames(names []string) int64 { return stringHeader*int64(len(names)) + lengthOf(names...) }

func (t *Topic) usage() (u usage) {
	if t == nil {
		return u
	}
	for i := range t.Partitions {
		u[partitionReplicas] += int64(len(t.Partitions[i].Replicas))
	}
	return u.plus(configUsage("", t.Config))
}

// tombstoneUsage bounds the deleted topics that pile up while a broker is down.
var tombstoneUsage = usage{partitionReplicas: 1}

func configUsage(name string, values map[string]string) usage {
	if len(values) == 0 {
		return usage{}
	}
	n := treeEntry + 320 + lengthOf(name)
	for key, value := range values {
		n += 96 + lengthOf(key) + coarse(len(value))
	}
	return usage{configBytes: n, heapOnly: treeEntry}
}

// tenantUsage is charged to the default tenant. It includes what a node keeps beside the image: metrics and quotas.
var tenantUsage = usage{configBytes: 4 << 10}

// emptyGroupUsage includes the coordinator's state of the group.
func emptyGroupUsage(id string) usage {
	return usage{groupBytes: 1536 + 2*lengthOf(id), heapOnly: 1024}
}

// headUsage returns the usage of a group without its Consumers.
func (g *Group) headUsage() usage {
	if g == nil {
		return usage{}
	}
	u := emptyGroupUsage(g.ID)
	u[groupBytes] += coarse(len(g.ProtocolType))
	u[memberBytes] = coarse(len(g.Protocol)) + coarse(len(g.Leader))
	for i := range g.Members {
		m := &g.Members[i]
		u[memberBytes] += memberWeight + copies*(lengthOf(m.ID, m.InstanceID, m.ClientID, m.ClientHost)+
			weightOfProtocols(m.Protocols)+int64(len(m.Assignment)))
	}
	if g.Consumer != nil {
		u[memberBytes] += weightOfPatterns(g.Consumer.Patterns)
	}
	return u
}

const (
	memberWeight = 704
	// copies is how often a member is in memory on its coordinator's node: once in the image, and once in the
	// coordinator.
	copies = 2
)

func weightOfProtocols(protocols []GroupProtocol) (n int64) {
	for _, p := range protocols {
		n += 40 + int64(len(p.Name)+len(p.Metadata))
	}
	return n
}

func weightOfPatterns(patterns []Pattern) (n int64) {
	for _, p := range patterns {
		n += 256 + copies*(lengthOf(p.Regex)+weightOfNames(p.Topics))
	}
	return n
}

// weight returns the weight of some parts of a member.
func (m *Consumer) weight(parts ConsumerParts) (n int64) {
	if parts&ProfilePart != 0 {
		n += memberWeight + copies*(lengthOf(m.ID, m.InstanceID, m.Rack, m.ClientID, m.ClientHost, m.Regex, m.Assignor)+
			weightOfNames(m.Topics)+weightOfProtocols(m.Protocols))
	}
	if parts&StatePart != 0 {
		n += copies * 48 * int64(len(m.Held))
	}
	if parts&TargetPart != 0 {
		n += copies * 20 * int64(len(m.Target))
	}
	return n
}

// memberWeight returns the weight of all members of a group.
func (g *Group) memberWeight() int64 {
	n := g.headUsage()[memberBytes]
	for _, m := range g.consumers() {
		n += m.weight(AllParts)
	}
	return n
}

func offsetUsage(group string, o *CommittedOffset) usage {
	return usage{groupBytes: treeEntry + 96 + lengthOf(group) + coarse(len(o.Metadata)), heapOnly: treeEntry - 16}
}

// topicOfGroupUsage returns the usage of an entry in Image.offsetGroups.
func topicOfGroupUsage(group string) usage {
	return usage{groupBytes: treeEntry + lengthOf(group), heapOnly: treeEntry}
}

func txnIDUsage(id string) usage {
	return usage{txnIDCount: 1, txnIDBytes: treeEntry + 256 + 2*lengthOf(id), heapOnly: treeEntry}
}

func enrolledUsage(partitions []TopicPartition, groups []string) usage {
	return usage{openTxnBytes: 32*int64(len(partitions)) + weightOfNames(groups)}
}

// stagedUsage is at least the weight of the offset after its commit, because the commit cannot be rejected.
func stagedUsage(txnID, group string, o *CommittedOffset) usage {
	return usage{openTxnBytes: offsetUsage(group, o).plus(topicOfGroupUsage(group))[groupBytes] + lengthOf(txnID)}
}

func (t *Transaction) usage() usage {
	u := txnIDUsage(t.ID).plus(enrolledUsage(t.Partitions, t.Groups))
	for i := range t.Offsets {
		u = u.plus(stagedUsage(t.ID, t.Offsets[i].Group, &t.Offsets[i].CommittedOffset))
	}
	return u
}

// emptyUserUsage has room for two credentials, and for two of the last password.
func emptyUserUsage(name string) usage {
	return usage{securityBytes: treeEntry + 1024 + 2*lengthOf(name), heapOnly: treeEntry}
}

func saltUsage(credentials []Credential) (u usage) {
	for _, c := range credentials {
		u[securityBytes] += coarse(len(c.Salt))
	}
	return u
}

func (u *User) usage() usage {
	if u == nil {
		return usage{}
	}
	return emptyUserUsage(u.Name).plus(saltUsage(u.Credentials)).plus(saltUsage(u.Older))
}

func (a *ACL) usage() usage {
	names := lengthOf(a.Principal, a.Host, a.Name)
	return usage{aclCount: 1, securityBytes: treeEntry + 192 + 2*names, heapOnly: treeEntry}
}

func (x *Token) usage() usage {
	if x == nil {
		return usage{}
	}
	n := treeEntry + 320 + lengthOf(x.ID, x.ID, x.Name, x.Owner, x.Requester) + weightOfNames(x.Renewers)
	n += int64(len(x.Metadata) + 256*len(x.Credentials))
	return usage{tokenCount: 1, securityBytes: n, heapOnly: treeEntry}.plus(saltUsage(x.Credentials))
}

func (e *QuotaEntity) usage() usage {
	names := lengthOf(e.User.Name, e.Client.Name, e.IP.Name)
	return usage{quotaCount: 1, securityBytes: treeEntry + 256 + 2*names, heapOnly: treeEntry}
}
