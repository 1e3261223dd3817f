// Package raftmeta is the source of truth for everything except records: topics, partitions, brokers, configs, groups,
// offsets, users and transactions. It has three separate parts:
//
//   - The state machine. An Image is immutable, and a pure function turns it and a committed command into the next one.
//     It uses no clock, randomness, I/O or map order, so nodes that applied the same log have the same image
//     (replication.md 4.1, 4.2).
//   - The front end. A Node validates commands, batches concurrent ones into one Raft entry, and returns each command's
//     result to its caller.
//   - The change stream. A Subscription tells reconcilers which objects differ. It names objects, not events, so it
//     tolerates gaps.
//
// Nothing else writes metadata.
package raftmeta

import "github.com/chronik-stream/chronik/internal/base/uuid"

// Topic is a topic as committed. Values handed out are shared and must not be modified.
type Topic struct {
	ID         uuid.ID
	Tenant     string // "" is the default tenant
	Name       string
	Config     map[string]string // overrides only, by Kafka's names
	Partitions []Partition       // index = partition number
}

// ReplicationFactor is the number of replicas that a topic's partitions have when none of them moves.
func (t *Topic) ReplicationFactor() int {
	p := &t.Partitions[0]
	return len(p.Replicas) - len(p.Removing)
}

// Has reports whether the topic has a partition of this number.
func (t *Topic) Has(partition int32) bool {
	return partition >= 0 && int(partition) < len(t.Partitions)
}

// Partition holds a partition's replicas and leader. It has no offsets.
type Partition struct {
	Replicas       []int32 // in order of preference; during a reassignment, both the old and the new ones
	Adding         []int32 // those that a reassignment brings in, until all are in sync
	Removing       []int32 // the replicas that leave when the reassignment completes
	ISR            []int32 // in the order of Replicas
	ELR            []int32 // eligible leaders outside the ISR: they hold every committed record (KIP-966, replication.md 9.5)
	LastKnownELR   []int32 // replicas that left the ISR or ELR because they may have lost data; elected only by a recovery (11.4)
	Leader         int32   // NoLeader if none
	LeaderEpoch    int32   // never falls while the topic id lives
	PartitionEpoch int32   // +1 with every change of this struct
	UncleanEpoch   int32   // leader epoch of the newest unclean or recovery election, -1 if there was none
	Recovering     bool    // elected uncleanly; the ISR may not grow until the leader reports that it has recovered
	Unverified     []int32 // members of ELR that have crashed since: elected only after a comparison of the logs (11.6)
}

// NoLeader is the leader of a partition that has none.
const NoLeader int32 = -1

// Broker is a registered server.
type Broker struct {
	ID          int32
	Epoch       int64 // log index of its registration
	Incarnation uuid.ID
	StorageIDs  []uuid.ID
	KafkaHost   string // advertised to clients
	KafkaPort   int32
	PeerAddress string // host:port by which other brokers reach it
	Rack        string
	State       BrokerState
	Draining    bool       // gets no leaders and no coordinator shards that another broker can take
	Levels      Levels     // the feature levels that its release supports
	Endpoints   []Endpoint // addresses of its additional listeners
}

// BrokerState reports whether a broker may lead and be in sync.
type BrokerState uint8

// The states of a broker (replication.md 2.1).
const (
	Fenced BrokerState = iota
	Active
	ShuttingDown // leads only what no other broker can, and joins no ISR
)

// ResourceType is the kind of resource that a dynamic config belongs to, numbered as on the wire.
type ResourceType int8

// Resources with dynamic configs that are not kept in the object itself.
const (
	BrokerResource ResourceType = 4 // Name "" holds the cluster-wide defaults
	GroupResource  ResourceType = 32
	// SearchResource is an index template, a lifecycle policy, an alias, a saved search or the queue of an alert. Kafka has no such type.
	SearchResource ResourceType = 100
	// BackupResource holds the state of backups. Clients cannot see or change it.
	BackupResource ResourceType = 101
)

// Group is the durable part of a group: what a coordinator needs to go on serving its
// members after a restart without a rebalance (replication.md 18.2). Timers are not in it.
type Group struct {
	Tenant       string
	ID           string
	Generation   int32
	ProtocolType string
	Protocol     string // chosen protocol, "" if none
	Leader       string // member id, "" if none
	Members      []GroupMember
	// EmptySince is the time in ms since the epoch when the last member left, as the proposer saw it;
	// 0 while there are members. Offsets expire from then on.
	EmptySince int64
	Consumer   *ConsumerGroup // nil for a classic group; PutGroup does not store it
}

// GroupMember is one member of a completed generation.
type GroupMember struct {
	ID               string
	InstanceID       string // "" for a dynamic member
	ClientID         string
	ClientHost       string
	SessionTimeout   int32 // ms
	RebalanceTimeout int32 // ms
	Protocols        []GroupProtocol
	Assignment       []byte
}

// GroupProtocol is one assignor that a member offers, with its opaque subscription.
type GroupProtocol struct {
	Name     string
	Metadata []byte
}

// CommittedOffset is one group's position in one partition. Offsets belong to the topic id: those of a
// deleted topic vanish with it, and a new topic of the same name starts with none (I26).
type CommittedOffset struct {
	TopicID     uuid.ID
	Partition   int32
	Offset      int64 // the next record to read
	LeaderEpoch int32 // -1 unknown
	Metadata    string
	CommittedAt int64 // ms since the epoch, by the proposer's clock
	ExpiresAt   int64 // ms since the epoch; 0 = by the broker's retention (only OffsetCommit v2-4 can set it)
}
