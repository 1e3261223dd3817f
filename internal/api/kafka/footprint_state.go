package kafka

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition/lag"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire"
	"github.com/chronik-stream/chronik/wire/record"
)

// estimate adds up what a response takes from the state of the node, with a method for each API. It ignores
// permissions, and allocates little. If the state grows before the handler reads it, package wire still checks the
// encoded response.
type estimate struct {
	api     *API
	r       *wire.Request
	img     *raftmeta.Image
	tenant  string
	bytes   int64
	encoded int64 // approximate size of the encoded response, which is part of bytes
	limit   int64
}

// What the parts of a response take, as structs and encoded.
const (
	entryBytes = 256
	// textCopies is the memory factor for strings and bytes, because a growing buffer exists twice while it is copied.
	textCopies = 3
)

var estimates = sync.Pool{New: func() any { return new(estimate) }} // pooled, because Fetch must not allocate

func (a *API) estimate(r *wire.Request, add func(*estimate)) (memory, encoded int64) {
	e := estimates.Get().(*estimate)
	*e = estimate{api: a, r: r, img: a.meta.Image(), tenant: r.Session.Tenant, limit: a.memory.Largest()}
	add(e)
	memory, encoded = e.bytes, e.encoded
	*e = estimate{}
	estimates.Put(e)
	return memory, encoded
}

// add counts entries of a response, and texts in them.
func (e *estimate) add(entries int, texts ...string) {
	e.bytes += entryBytes * int64(entries)
	e.encoded += entryBytes / 8 * int64(entries)
	for _, text := range texts {
		e.bytes += textCopies * int64(len(text))
		e.encoded += int64(len(text))
	}
}

// over reports whether the request can never fit. Expensive loops stop once it is true.
func (e *estimate) over() bool { return e.bytes > e.limit }

func (e *estimate) topic(name string, id uuid.ID) *raftmeta.Topic {
	if t, ok := e.img.TopicByID(id); ok && t.Tenant == e.tenant {
		return t
	}
	t, _ := e.img.Topic(e.tenant, name)
	return t
}

// allPartitions counts an entry for each topic and partition of the tenant.
func (e *estimate) allPartitions() {
	for t := range e.img.Topics(e.tenant) {
		e.add(1+len(t.Partitions), t.Name)
	}
}

func (e *estimate) allTopicNames() {
	for t := range e.img.Topics(e.tenant) {
		e.add(1, t.Name)
	}
}

func (e *estimate) fetch() {
	e.bytes += fetchedBytes * int64(e.api.sessions.partitionsOf(e.r.Session, e.r.Body.(*kmsg.FetchRequest)))
}

// listOffsets counts the batch that a search by time may decompress.
func (e *estimate) listOffsets() {
	for _, t := range e.r.Body.(*kmsg.ListOffsetsRequest).Topics {
		for _, p := range t.Partitions {
			if p.Timestamp >= 0 || p.Timestamp == maxTimestamp {
				e.bytes = min(record.DefaultMaxDecompressed, e.limit/2)
				return
			}
		}
	}
}

func (e *estimate) metadata() {
	req := e.r.Body.(*kmsg.MetadataRequest)
	if len(req.Topics) == 0 && (req.Topics == nil || req.Version == 0) {
		e.allPartitions()
		return
	}
	seen := map[*raftmeta.Topic]bool{nil: true} // the response has each topic once
	for _, asked := range req.Topics {
		if t := e.topic(deref(asked.Topic), asked.TopicID); !seen[t] {
			seen[t] = true
			e.add(len(t.Partitions), t.Name)
		}
	}
}

func (e *estimate) offsetFetch() {
	req := e.r.Body.(*kmsg.OffsetFetchRequest)
	if req.Version < 8 && req.Topics == nil {
		e.allOffsets(req.Group)
	}
	for _, t := range req.Topics {
		e.offsets(req.Group, e.topic(t.Topic, uuid.ID{}), t.Partitions)
	}
	for _, g := range req.Groups {
		if g.Topics == nil && !e.over() {
			e.allOffsets(g.Group)
		}
		for _, t := range g.Topics {
			e.offsets(g.Group, e.topic(t.Topic, t.TopicID), t.Partitions)
		}
	}
}

func (e *estimate) allOffsets(group string) {
	var last uuid.ID
	for o := range e.img.Offsets(e.tenant, group) {
		e.add(2, o.Metadata)
		if o.TopicID != last {
			last = o.TopicID
			e.add(4) // with the longest name
		}
	}
}

func (e *estimate) offsets(group string, t *raftmeta.Topic, partitions []int32) {
	for i := 0; t != nil && i < len(partitions); i++ {
		o, _ := e.img.Offset(e.tenant, group, t.ID, partitions[i])
		e.add(0, o.Metadata)
	}
}

func (e *estimate) describeGroups() { e.groups(e.r.Body.(*kmsg.DescribeGroupsRequest).Groups) }

func (e *estimate) describeConsumerGroups() {
	names, _ := distinct(e.r.Body.(*kmsg.ConsumerGroupDescribeRequest).Groups, itself)
	e.groups(names)
}

func (e *estimate) describeShareGroups() {
	names, _ := distinct(e.r.Body.(*kmsg.ShareGroupDescribeRequest).GroupIDs, itself)
	e.groups(names)
}

// describeShareOffsets leaves out the offsets of the leaders, which API.askBounds reserves itself.
func (e *estimate) describeShareOffsets() {
	for _, asked := range e.r.Body.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
		if g, _ := e.img.Group(e.tenant, asked.GroupID); asked.Topics == nil && g.IsShare() && !e.over() {
			for _, t := range lag.Topics(e.img, g) {
				e.add(2+2*len(t.Partitions), t.Name)
			}
		}
	}
}

// resetShares counts the description of the group, which API.resetShares checks.
func (e *estimate) resetShares() {
	e.bytes += e.api.groups.DescriptionBytes(e.tenant, groupOf(e.r.Body))
}

func (e *estimate) groups(names []string) {
	for i := 0; i < len(names) && !e.over(); i++ {
		size := e.api.groups.DescriptionBytes(e.tenant, names[i])
		e.bytes, e.encoded = e.bytes+textCopies*size, e.encoded+size
		if g, ok := e.img.Group(e.tenant, names[i]); ok {
			e.add(0, g.ProtocolType, g.Protocol)
		}
	}
}

func (e *estimate) listGroups() {
	for g := range e.img.Groups(e.tenant) {
		e.add(2, g.ID, g.ProtocolType)
	}
}

// consumerHeartbeat counts the compiled expression of a subscription.
func (e *estimate) consumerHeartbeat() {
	e.pattern(deref(e.r.Body.(*kmsg.ConsumerGroupHeartbeatRequest).SubscribedTopicRegex), 8<<20)
}

// pattern counts the memory of a regular expression. Counted repetitions and Unicode classes can make that up to most
// bytes.
func (e *estimate) pattern(regex string, most int64) {
	e.bytes += 512 * int64(min(len(regex), 1<<15)) // a longer one is rejected unparsed
	if strings.Contains(regex, "{") || strings.Contains(strings.ToLower(regex), `\p`) {
		e.bytes += min(most, e.limit/2)
	}
}

// placedBytes is a new partition's memory while its replicas are chosen and proposed. A request plans one topic at a
// time, and the metadata's limits bound the topics that it has already proposed.
const placedBytes = 512

var topicKeys, groupKeys, brokerKeys = len(config.Topic.Keys()), len(config.Group.Keys()), len(config.Broker.Keys())

func (e *estimate) createTopics() {
	largest := int32(0)
	for _, t := range e.r.Body.(*kmsg.CreateTopicsRequest).Topics {
		if t.NumPartitions == -1 {
			t.NumPartitions = e.api.settings.Broker().NumPartitions
		}
		largest = max(largest, min(t.NumPartitions, admin.MaxPartitions))
		e.bytes += 192 * int64(topicKeys) // the response lists its configs
	}
	e.bytes += placedBytes * int64(largest)
}

func (e *estimate) createPartitions() {
	for _, t := range e.r.Body.(*kmsg.CreatePartitionsRequest).Topics {
		e.bytes = max(e.bytes, placedBytes*int64(min(t.Count, admin.MaxPartitions)))
	}
}

func (e *estimate) describeConfigs() {
	req := e.r.Body.(*kmsg.DescribeConfigsRequest)
	entries := 1 // for each key
	if req.IncludeSynonyms {
		entries++
	}
	if req.IncludeDocumentation {
		entries += 3
	}
	layers := e.api.settings.Layers()
	for i := 0; i < len(req.Resources) && !e.over(); i++ {
		asked := &req.Resources[i]
		keys, own := brokerKeys, map[string]string(nil)
		switch asked.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			t := e.topic(asked.ResourceName, uuid.ID{})
			if t == nil {
				continue
			}
			keys, own = topicKeys, t.Config
		case kmsg.ConfigResourceTypeGroupConfig:
			keys, own = groupKeys, e.img.ConfigOf(groupConfigs(e.tenant, asked.ResourceName))
		default:
			e.configValues(layers.Static, layers.DynamicDefault, layers.Dynamic)
		}
		if len(asked.ConfigNames) > 0 {
			keys = min(keys, len(asked.ConfigNames))
		}
		e.add(keys * entries)
		e.configValues(own)
	}
}

func (e *estimate) configValues(configs ...map[string]string) {
	for _, values := range configs {
		for _, value := range values {
			e.add(0, value, value) // and as a synonym
		}
	}
}

func (e *estimate) describeACLs() {
	req := e.r.Body.(*kmsg.DescribeACLsRequest)
	e.acls(1, &aclFilter{
		req.ResourceType, req.ResourcePatternType, req.ResourceName, req.Principal, req.Host, req.Operation, req.PermissionType,
	})
}

// deleteACLs counts each ACL in the response, and in the command and the audit log.
func (e *estimate) deleteACLs() {
	for _, f := range e.r.Body.(*kmsg.DeleteACLsRequest).Filters {
		if e.over() {
			return
		}
		e.acls(2, &aclFilter{f.ResourceType, f.ResourcePatternType, f.ResourceName, f.Principal, f.Host, f.Operation, f.PermissionType})
	}
}

func (e *estimate) acls(copies int, f *aclFilter) {
	for acl := range f.find(e.img, e.tenant) {
		for range copies {
			e.add(2, acl.Principal, acl.Host, acl.Name)
		}
	}
}

func (e *estimate) describeLogDirs() {
	if e.r.Body.(*kmsg.DescribeLogDirsRequest).Topics == nil {
		e.allPartitions()
	}
}

func (e *estimate) electLeaders() {
	if e.r.Body.(*kmsg.ElectLeadersRequest).Topics == nil {
		e.allPartitions()
	}
}

func (e *estimate) listReassignments() {
	if e.r.Body.(*kmsg.ListPartitionReassignmentsRequest).Topics == nil {
		e.allPartitions()
	}
}

func (e *estimate) describeTopicPartitions() {
	if len(e.r.Body.(*kmsg.DescribeTopicPartitionsRequest).Topics) == 0 {
		e.allTopicNames()
	}
	e.bytes += 2 * entryBytes * maxDescribedPartitions
}

func (e *estimate) listConfigResources() {
	e.allTopicNames()
	for _, name := range e.img.ConfigNames(e.tenant, raftmeta.GroupResource) {
		e.add(1, name)
	}
}

func (e *estimate) describeTokens() {
	for t := range e.img.Tokens(e.tenant) {
		if !t.Key {
			e.add(2, t.Owner, t.Requester)
			e.add(len(t.Renewers)/4, t.Renewers...)
		}
	}
}

func (e *estimate) describeQuotas() {
	for q := range e.img.Quotas().In(e.tenant) {
		e.add(4, q.Entity.User.Name, q.Entity.Client.Name)
	}
}

func (e *estimate) describeUsers() {
	if len(e.r.Body.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users) == 0 {
		for u := range e.img.Users(e.tenant) {
			e.add(2, u.Name)
		}
	}
}

func (e *estimate) describeProducers() {
	for _, asked := range e.r.Body.(*kmsg.DescribeProducersRequest).Topics {
		t := e.topic(asked.Topic, uuid.ID{})
		for i := 0; t != nil && i < len(asked.Partitions) && !e.over(); i++ {
			if h, err := e.api.lookup(t, asked.Partitions[i]); err == nil {
				e.add(len(h.Replica.Log().Producers()))
			}
		}
	}
}

func (e *estimate) describeTransactions() {
	ids, _ := distinct(e.r.Body.(*kmsg.DescribeTransactionsRequest).TransactionalIDs, itself)
	for _, id := range ids {
		if t := e.img.Transaction(e.tenant, id); t != nil {
			e.add(len(t.Partitions))
		}
	}
}

func (e *estimate) listTransactions() {
	e.pattern(deref(e.r.Body.(*kmsg.ListTransactionsRequest).TransactionalIDPattern), 64<<20)
	for t := range e.img.Transactions(e.tenant) {
		e.add(1, t.ID)
	}
}
