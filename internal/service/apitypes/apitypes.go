// Package apitypes has the JSON types of the routes under /v1, which the node writes and the CLI reads.
package apitypes

// MessageFields are the usual names of the message in a JSON record, the most specific first. Alerts, the CLI and the console
// look for them. The result is the caller's.
func MessageFields() []string { return []string{"message", "msg", "body", "log"} }

// Raft is the state of the metadata log on this node.
type Raft struct {
	State        string       `json:"state"` // Leader, Follower, Candidate, Shutdown
	Term         uint64       `json:"term"`
	Leader       string       `json:"leader"` // server id, "" if unknown
	LastIndex    uint64       `json:"last_index"`
	CommitIndex  uint64       `json:"commit_index"`
	AppliedIndex uint64       `json:"applied_index"`
	Servers      []RaftServer `json:"servers"`
	Snapshot     RaftSnapshot `json:"snapshot"`
}

// RaftServer is a member of the Raft group. LastContactMS is -1 where it is not known.
type RaftServer struct {
	ID            string `json:"id"`
	Address       string `json:"address"`
	Suffrage      string `json:"suffrage"`
	LastContactMS int64  `json:"last_contact_ms"`
}

// RaftSnapshot is the newest snapshot; both are 0 without one.
type RaftSnapshot struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// Topic is an entry in the list of topics. Bytes counts the replicas on this node.
type Topic struct {
	Name              string `json:"name"`
	ID                string `json:"id"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replication_factor"`
	Bytes             int64  `json:"bytes"`
}

// TopicDetail is a topic with its configs and partitions.
type TopicDetail struct {
	Topic
	Configs    map[string]string `json:"configs"` // overrides only
	Partition  []Partition       `json:"partition"`
	TotalCount int64             `json:"records_upper_bound"` // compaction leaves gaps, so there may be fewer
	Searchable bool              `json:"searchable"`
}

// Partition is one partition; offsets are -1 where this node holds no replica. Lag is empty where it does
// not lead.
type Partition struct {
	Partition     int32         `json:"partition"`
	Leader        int32         `json:"leader"`
	LeaderEpoch   int32         `json:"leader_epoch"`
	Replicas      []int32       `json:"replicas"`
	ISR           []int32       `json:"isr"`
	ELR           []int32       `json:"elr"`      // hold every committed record, though not in sync
	Adding        []int32       `json:"adding"`   // by a reassignment
	Removing      []int32       `json:"removing"` // when it completes
	LogStart      int64         `json:"log_start_offset"`
	HighWatermark int64         `json:"high_watermark"`
	LogEnd        int64         `json:"log_end_offset"`
	Bytes         int64         `json:"bytes"`
	Lag           []FollowerLag `json:"lag"`
	Index         *Index        `json:"index,omitempty"` // this node's index of the partition, if any
}

// Index is the state of a partition's search index on this node.
type Index struct {
	From      int64 `json:"from"`       // the offset at which it begins
	IndexedTo int64 `json:"indexed_to"` // lower offsets are searchable, except those in Rebuilding
	LagMS     int64 `json:"lag_ms"`     // age of the oldest record that is not searchable yet
	// Active is false if another replica now does the indexing. This index still serves the records that it has.
	Active     bool  `json:"active"`
	Rebuilding int64 `json:"rebuilding"` // records in chunks that are being rebuilt
	Records    int64 `json:"records"`
	Bytes      int64 `json:"bytes"`
}

// FollowerLag is how many records a follower is behind its leader, -1 if it has not fetched from it yet.
type FollowerLag struct {
	Replica int32 `json:"replica"`
	Lag     int64 `json:"lag"`
}

// Group is an entry in the list of groups. For a group that another broker coordinates, this node knows only the last
// completed generation, which is Empty or Stable.
type Group struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"` // broker id, -1 if none
}

// GroupDetail is a group with its members and offsets.
type GroupDetail struct {
	Group
	Protocol string        `json:"protocol"`
	Epoch    int32         `json:"epoch,omitempty"` // of a share group or a group of the consumer protocol
	Members  []GroupMember `json:"members"`
	Offsets  []GroupOffset `json:"offsets"`
}

// GroupMember is a member of a group.
type GroupMember struct {
	ID         string `json:"id"`
	InstanceID string `json:"instance_id,omitempty"`
	ClientID   string `json:"client_id"`
	ClientHost string `json:"client_host"`
	// Not in a classic group: the member's protocol, its epoch, and its current and target partitions
	// by topic.
	Type     string             `json:"type,omitempty"`
	Epoch    int32              `json:"epoch,omitempty"`
	Assigned map[string][]int32 `json:"assigned,omitempty"`
	Target   map[string][]int32 `json:"target,omitempty"`
}

// GroupOffset is a committed offset, or -1 for a partition that has none yet. Lag is how many offsets the group has yet
// to read, or -1 if that is unknown. For a share group, Offset is the start offset, and Lag counts unfinished records.
type GroupOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Lag       int64  `json:"lag"`
	Metadata  string `json:"metadata,omitempty"`
	// DeadLettersOwed counts the dead letters of a share group that are not written yet. They are a part of Lag.
	DeadLettersOwed int64 `json:"dead_letters_owed,omitempty"`
}
