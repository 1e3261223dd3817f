package apitypes

import "cmp"

// MaxListed bounds each list of a Cluster. The counts are always complete.
const MaxListed = 1000

// Cluster lists the brokers and the unhealthy partitions, according to the responding node's metadata. Truncated means
// that a list has more than MaxListed entries.
type Cluster struct {
	ClusterID       string             `json:"cluster_id"`
	Node            int32              `json:"node"`       // the responding node
	Controller      int32              `json:"controller"` // -1 while there is none
	Votes           *Votes             `json:"votes"`
	Brokers         []Broker           `json:"brokers"`
	Topics          int                `json:"topics"`
	Partitions      int                `json:"partitions"`
	Counts          ClusterCounts      `json:"counts"`
	UnderReplicated []ClusterPartition `json:"under_replicated"` // a replica is not in sync
	Offline         []ClusterPartition `json:"offline"`          // no leader
	UnderMinISR     []ClusterPartition `json:"under_min_isr"`    // has a leader, but rejects acks=all
	Reassignments   []ClusterPartition `json:"reassignments"`    // being reassigned
	Lag             []ReplicaLag       `json:"lag"`              // the followers of this node, largest lag first
	Incomplete      []Incomplete       `json:"incomplete"`       // records are lost
	Truncated       bool               `json:"truncated,omitempty"`

	SingleReplicaTopics int `json:"single_replica_topics"`   // have a partition with one replica
	MirrorTopics        int `json:"mirror_topics,omitempty"` // of the default tenant

	DeadLettersOwed int64 `json:"dead_letters_owed,omitempty"` // by all share groups, and not written yet

	// ExpiryHeld means that data expires late on some node, after a long stop or a jump of its clock.
	ExpiryHeld bool `json:"expiry_held,omitempty"`

	// What is wrong with backups and tiered storage, and what may become so.
	StoreProblems []string `json:"store_problems,omitempty"`
	StoreWarnings []string `json:"store_warnings,omitempty"`

	// Settings that nodes were started without, or in which they differ.
	StartupWarnings []string `json:"startup_warnings,omitempty"`

	// Problems is the verdict on all of the above, and on the state of each node.
	Problems []Problem `json:"problems"`
}

// Problem is something that needs an operator's attention. Its lists have at most MaxListed entries, and name a tenant's
// topic or group as in acme/orders.
type Problem struct {
	Kind     string   `json:"kind,omitempty"` // such as disk_full; it stays the same while the summary changes
	Severity string   `json:"severity"`       // error, which makes the cluster unhealthy, or warning
	Summary  string   `json:"summary"`
	Runbook  string   `json:"runbook,omitempty"` // a page in docs/runbooks; without one, the summary says what to do
	Nodes    []int32  `json:"nodes,omitempty"`
	Topics   []string `json:"topics,omitempty"`
	Groups   []string `json:"groups,omitempty"`
}

// ClusterCounts are the full lengths of a Cluster's lists.
type ClusterCounts struct {
	UnderReplicated int `json:"under_replicated"`
	Offline         int `json:"offline"`
	UnderMinISR     int `json:"under_min_isr"`
	Reassignments   int `json:"reassignments"`
	Incomplete      int `json:"incomplete"`
}

// Votes describes the voters of the metadata log, which needs a majority of them to commit.
type Votes struct {
	Up      []int32 `json:"up"`
	Away    []int32 `json:"away"`    // voters that are down, removed, or running on another directory
	Waiting []int32 `json:"waiting"` // live nodes that are not voters
	Wanted  int     `json:"wanted"`  // how many should vote in a cluster of this size
	Safe    bool    `json:"safe"`    // the quorum survives the loss of one more node
	// Leaving are the draining voters whose votes have yet to move.
	Leaving []int32 `json:"leaving,omitempty"`
	// CriticalRacks are those whose loss would leave no quorum, in a cluster with several racks.
	CriticalRacks []string `json:"critical_racks,omitempty"`
}

// Broker is a registered broker and its load.
type Broker struct {
	ID           int32  `json:"id"`
	State        string `json:"state"` // active, fenced, shutting_down
	Host         string `json:"host"`
	Port         int32  `json:"port"`
	PeerAddress  string `json:"peer_address"`
	Rack         string `json:"rack"`
	Epoch        int64  `json:"epoch"`
	Draining     bool   `json:"draining"`
	Leaders      int    `json:"leaders"`
	Replicas     int    `json:"replicas"`
	Coordinators int    `json:"coordinators"` // group coordinator shards
	Needed       string `json:"needed"`       // why it must not stop now; empty if it may
	// Outage is what fails while the broker is down, even if all others are up and in sync. It is empty if nothing does.
	Outage string `json:"outage,omitempty"`
	// OutageEnds means that reassignments in progress will leave the broker without an Outage.
	OutageEnds bool `json:"outage_ends,omitempty"`
	// DrainBlocked is why the broker's drain cannot finish, and what to do. It is empty if the drain goes on.
	DrainBlocked string `json:"drain_blocked,omitempty"`
	// Immovable counts the replicas that a drain leaves on the broker, because every broker that is not draining has one.
	Immovable int `json:"immovable"`

	Listeners Addresses `json:"listeners,omitempty"`
}

// Addresses is a JSON object with the advertised HOST:PORT of each additional listener, by its name. It is kept as text
// so that Broker stays comparable.
type Addresses string

// MarshalJSON returns the object.
func (a Addresses) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(a, "{}")), nil }

// UnmarshalJSON keeps the object.
func (a *Addresses) UnmarshalJSON(text []byte) error {
	*a = Addresses(text)
	return nil
}

// ClusterPartition is a partition that needs an operator's attention. A partition without a leader waits for a member
// of its ISR or ELR. If both are empty, its replicas may lack acknowledged records.
type ClusterPartition struct {
	Tenant       string  `json:"tenant,omitempty"`
	Topic        string  `json:"topic"`
	Partition    int32   `json:"partition"`
	Leader       int32   `json:"leader"` // -1: none
	Replicas     []int32 `json:"replicas"`
	ISR          []int32 `json:"isr"`
	MinISR       int     `json:"min_isr"`
	ELR          []int32 `json:"elr"`
	Unverified   []int32 `json:"unverified,omitempty"` // ELR members that can be elected only after their logs are compared
	LastKnownELR []int32 `json:"last_known_elr"`
	Adding       []int32 `json:"adding"`
	Removing     []int32 `json:"removing"`
}

// Incomplete is a partition that has lost records which no other replica has.
type Incomplete struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`  // the broker whose replica lost them and then became leader
	Missing   string `json:"missing"` // a description of the missing records
}

// Compare orders them by name.
func (p Incomplete) Compare(q Incomplete) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition), cmp.Compare(p.Broker, q.Broker))
}

// ReplicaLag is how many records a follower is behind, -1 if it has not fetched from this leader yet.
type ReplicaLag struct {
	Tenant    string `json:"tenant,omitempty"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Replica   int32  `json:"replica"`
	Lag       int64  `json:"lag"`
}
