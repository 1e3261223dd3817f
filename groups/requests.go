package groups

import (
	"context"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta"
)

// JoinRequest is one JoinGroup. From version 4 on, a new member must join twice (KIP-394), and version 9 understands
// SkipAssignment (KIP-814). The call copies the metadata that it keeps.
type JoinRequest struct {
	Tenant     string
	Group      string
	Version    int16
	MemberID   string // "" on the first join
	InstanceID string // "" for a dynamic member
	ClientID   string
	ClientHost string
	// SessionTimeout and RebalanceTimeout are in ms. A negative RebalanceTimeout means the session
	// timeout, as version 0 has none.
	SessionTimeout   int32
	RebalanceTimeout int32
	ProtocolType     string
	Protocols        []raftmeta.GroupProtocol // by preference
	Reason           string                   // why the client joins, in its words (KIP-800); for the log
}

// JoinReply is the response to a JoinRequest. With an error, Generation is -1 and all strings except MemberID are
// empty. The slices are shared and must not be modified.
type JoinReply struct {
	Err            error
	Generation     int32
	ProtocolType   string
	Protocol       string
	Leader         string
	MemberID       string
	SkipAssignment bool
	Members        []JoinMember // only for the leader
}

// JoinMember describes a member to the group's leader.
type JoinMember struct {
	MemberID   string
	InstanceID string
	Metadata   []byte // the member's metadata for the chosen protocol
}

// SyncRequest is one SyncGroup. From version 5 on ProtocolType and Protocol are mandatory (KIP-559);
// before, they are empty and not checked. The call copies the assignments that it keeps.
type SyncRequest struct {
	Tenant       string
	Group        string
	Version      int16
	MemberID     string
	InstanceID   string
	Generation   int32
	ProtocolType string
	Protocol     string
	Assignments  []MemberAssignment // only from the leader
}

// MemberAssignment is the leader's assignment for one member. It is opaque to the coordinator.
type MemberAssignment struct {
	MemberID   string
	Assignment []byte
}

// SyncReply is the response to a SyncRequest. Assignment is shared and must not be modified.
type SyncReply struct {
	Err          error
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// HeartbeatRequest is one Heartbeat.
type HeartbeatRequest struct {
	Tenant     string
	Group      string
	MemberID   string
	InstanceID string
	Generation int32
}

// LeaveRequest is one LeaveGroup. Before version 3 it names exactly one member.
type LeaveRequest struct {
	Tenant  string
	Group   string
	Version int16
	Members []LeaveMember
}

// LeaveMember identifies a leaving member by member ID, or by instance ID alone, which is how an administrator removes
// a static member.
type LeaveMember struct {
	MemberID   string
	InstanceID string
	Reason     string // why, in the client's words (KIP-800); for the log
}

// LeaveReply is the response to a LeaveRequest. Before version 3, Err is the single member's error.
type LeaveReply struct {
	Err     error
	Members []LeaveMemberReply // as requested, in order; nil if the request failed as a whole
}

// LeaveMemberReply is the result for one LeaveMember.
type LeaveMemberReply struct {
	LeaveMember
	Err error
}

// CommitRequest is one OffsetCommit with its topic names already resolved. The caller reports the errors for unknown
// topics.
type CommitRequest struct {
	Tenant     string
	Group      string
	Version    int16 // 9 and later get GROUP_ID_NOT_FOUND
	MemberID   string
	InstanceID string
	Generation int32 // negative for a commit from outside the group
	// Retention is in ms; negative means by the coordinator's configuration. Only versions 2 to 4
	// carry one, other versions pass -1.
	Retention int64
	// Offsets are what to commit. CommittedAt and ExpiresAt are set by the coordinator.
	Offsets []raftmeta.CommittedOffset
	// Stage, if set, replaces Store.CommitOffsets, for offsets that are part of a transaction. Its rejections are
	// passed to the client.
	Stage func(context.Context, raftmeta.CommitOffsets) ([]error, error)
}

// CommitReply is the response to a CommitRequest. It has an error or nil for each offset, in order.
type CommitReply struct {
	Errs []error
}

// FetchRequest is one group of an OffsetFetch.
type FetchRequest struct {
	Tenant string
	Group  string
	All    bool        // everything the group committed; Keys is ignored (KIP-88)
	Keys   []OffsetKey // otherwise these
	// A member of the consumer protocol identifies itself with these fields.
	MemberID    string
	MemberEpoch int32
}

// FetchReply is the response to a FetchRequest. Without All, the offsets are in the order of the request's keys, and
// one that was never committed has offset and leader epoch -1.
type FetchReply struct {
	Err     error
	Offsets []raftmeta.CommittedOffset
}

// DescribeRequest asks for one group of a DescribeGroups.
type DescribeRequest struct {
	Tenant  string
	Group   string
	Version int16 // 6 and later get GROUP_ID_NOT_FOUND (KIP-1043); before that, an unknown group is Dead
	// SkipEncoded omits the Metadata and Assignment of members that have a Consumer, which holds the same information.
	// For a large group, encoding them takes megabytes.
	SkipEncoded bool
}

// Description is the response to a DescribeRequest. A classic group has Protocol, Metadata and Assignment only in
// Stable. Byte slices are shared and must not be modified.
type Description struct {
	Err          error
	Message      string // for an error; may be empty
	State        State
	ProtocolType string
	Protocol     string
	Members      []MemberDescription
	Type         string
	// Epoch and TargetEpoch are set for a group of ConsumerType or ShareType. Protocol is then the group's assignor.
	Epoch, TargetEpoch int32
}

// MemberDescription is one member of a Description.
type MemberDescription struct {
	MemberID   string
	InstanceID string
	ClientID   string
	ClientHost string
	Metadata   []byte
	Assignment []byte
	Consumer   *ConsumerDescription // nil in a classic group
}

// ListFilter selects groups by state (KIP-518) and type (KIP-848), ignoring case. An empty list
// selects everything.
type ListFilter struct {
	States []string
	Types  []string
}

// The types of groups, as in ListGroups.
const (
	ClassicType  = "classic"
	ConsumerType = "consumer"
	ShareType    = raftmeta.ShareProtocolType
)

// Listing is one group of a ListGroups.
type Listing struct {
	Group        string
	ProtocolType string
	State        State
	Type         string
}

// DeleteOffset names one offset for OffsetDelete, with the topic's name for the check whether the
// group still subscribes to it.
type DeleteOffset struct {
	Topic     string
	TopicID   uuid.ID
	Partition int32
}

// State is the state of a group, as named on the wire.
type State uint8

// The states of a group. A group of the consumer protocol uses the last two instead of the two rebalance states.
const (
	// Empty has no members, and perhaps offsets.
	Empty State = iota
	// PreparingRebalance waits for the members to join the next generation.
	PreparingRebalance
	// CompletingRebalance waits for the leader's assignment.
	CompletingRebalance
	// Stable has handed out its assignment.
	Stable
	// Dead is a group that does not exist.
	Dead
	// Assigning waits for the assignor.
	Assigning
	// Reconciling waits for members to give up and take partitions.
	Reconciling
)

// Classic is the nearest state that a classic group can be in.
func (s State) Classic() State {
	switch s {
	case Assigning:
		return PreparingRebalance
	case Reconciling:
		return CompletingRebalance
	}
	return s
}

func (s State) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Assigning", "Reconciling"}[s]
}
