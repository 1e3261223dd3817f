package raftmeta

import (
	"errors"
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/budget"
)

// Rejection is the error of a command that definitely had no effect. Rejections are numbered because they cross the
// network when a command is forwarded, so never reuse a number. Use errors.Is to test for one, and errors.As for any.
type Rejection uint8

// The rejections, with the Kafka error that a client sees where it differs in name.
const (
	ErrClusterIDMismatch    Rejection = iota + 1 // INCONSISTENT_CLUSTER_ID
	ErrTopicExists                               // TOPIC_ALREADY_EXISTS
	ErrTopicCollides                             // INVALID_TOPIC_EXCEPTION: differs from another only in '.' and '_'
	ErrInvalidTopic                              // INVALID_TOPIC_EXCEPTION
	ErrTopicIDUsed                               // the proposer must generate another ID
	ErrUnknownTopic                              // UNKNOWN_TOPIC_ID
	ErrUnknownPartition                          // UNKNOWN_TOPIC_OR_PARTITION
	ErrInvalidPartitions                         // INVALID_PARTITIONS
	ErrInvalidAssignment                         // INVALID_REPLICA_ASSIGNMENT
	ErrUnknownBroker                             // BROKER_ID_NOT_REGISTERED
	ErrDuplicateBroker                           // DUPLICATE_BROKER_REGISTRATION
	ErrStaleBrokerEpoch                          // STALE_BROKER_EPOCH
	ErrFencedLeaderEpoch                         // FENCED_LEADER_EPOCH
	ErrNewerEpoch                                // NOT_CONTROLLER: the sender knows more than this log does
	ErrNotPartitionLeader                        // INVALID_REQUEST
	ErrPartitionEpoch                            // INVALID_UPDATE_VERSION
	ErrInvalidISR                                // INVALID_REQUEST
	ErrIneligibleReplica                         // INELIGIBLE_REPLICA
	ErrNoCandidate                               // PREFERRED_LEADER_NOT_AVAILABLE or ELIGIBLE_LEADERS_NOT_AVAILABLE
	ErrElectionNotNeeded                         // ELECTION_NOT_NEEDED
	ErrProducerIDsExhausted                      // COORDINATOR_NOT_AVAILABLE
	ErrStaleCoordinator                          // NOT_COORDINATOR
	ErrUnknownGroup                              // GROUP_ID_NOT_FOUND
	ErrNonEmptyGroup                             // NON_EMPTY_GROUP
	ErrGroupHasOffsets                           // an expiry came too late: a client has committed since
	ErrUnknownMember                             // UNKNOWN_MEMBER_ID
	ErrIllegalGeneration                         // ILLEGAL_GENERATION
	ErrInvalidRequest                            // INVALID_REQUEST: only a bug can cause it
	ErrBrokerUnavailable                         // BROKER_NOT_AVAILABLE: it is fenced, shutting down or draining
	ErrBrokerInUse                               // INVALID_REQUEST: it is not fenced, or still has replicas
	ErrNoReassignment                            // NO_REASSIGNMENT_IN_PROGRESS
	ErrTooFewInSync                              // INVALID_REPLICA_ASSIGNMENT: the ISR would fall below min
	ErrSuperseded                                // NOT_COORDINATOR or NOT_CONTROLLER: it arrived after a later entry or incarnation of its proposer
	ErrUnsupportedLevel                          // INVALID_UPDATE_VERSION
	ErrLevelFalls                                // INVALID_UPDATE_VERSION
	ErrUnknownCredential                         // RESOURCE_NOT_FOUND
	ErrTooManyACLs                               // POLICY_VIOLATION
	ErrUnknownToken                              // DELEGATION_TOKEN_NOT_FOUND
	ErrTooManyTokens                             // POLICY_VIOLATION
	ErrUnknownUser                               // DELEGATION_TOKEN_AUTHORIZATION_FAILED
	ErrTooManyQuotas                             // POLICY_VIOLATION
	ErrUnknownTenant                             // REQUEST_TIMED_OUT
	ErrTenantChanged                             // status 409
	ErrTenantFull                                // POLICY_VIOLATION
	ErrTenantHasFiles                            // the caller waits and retries
	ErrDerivedOtherwise                          // UNACCEPTABLE_CREDENTIAL
	ErrUnknownProducer                           // INVALID_PRODUCER_ID_MAPPING
	ErrProducerFenced                            // PRODUCER_FENCED or INVALID_PRODUCER_EPOCH
	ErrTxnEnding                                 // CONCURRENT_TRANSACTIONS
	ErrTxnState                                  // INVALID_TXN_STATE
	ErrNotEnrolled                               // TRANSACTION_ABORTABLE or INVALID_TXN_STATE
	ErrTxnTooLarge                               // POLICY_VIOLATION
	ErrTooManyTxns                               // POLICY_VIOLATION
	ErrLimitExceeded                             // POLICY_VIOLATION: the command was not proposed; see admission
	ErrConfigChanged                             // the proposer reads the config again
	ErrSubjectChanged                            // the proposer checks its command again
	ErrSchemaConflict                            // 42205 in the schema registry's API
	ErrSchemaReferenced                          // 42206
	ErrSchemaIDsExhausted                        // 42205
	ErrGroupType                                 // GROUP_ID_NOT_FOUND
	ErrShareEpoch                                // the leader loads the state again
	ErrOwesDeadLetters                           // NON_EMPTY_GROUP
	ErrUserExists                                // DUPLICATE_RESOURCE
	rejectionEnd
)

var rejectionText = [rejectionEnd]string{
	ErrClusterIDMismatch:    "another cluster id is committed",
	ErrTopicExists:          "topic already exists",
	ErrTopicCollides:        "topic name collides with another in '.' and '_'",
	ErrInvalidTopic:         "topic name is not valid",
	ErrTopicIDUsed:          "topic id is or was in use",
	ErrUnknownTopic:         "unknown topic id",
	ErrUnknownPartition:     "unknown partition",
	ErrInvalidPartitions:    "number of partitions is not valid",
	ErrInvalidAssignment:    "replica assignment is not valid",
	ErrUnknownBroker:        "broker is not registered",
	ErrDuplicateBroker:      "another process is registered under this broker id",
	ErrStaleBrokerEpoch:     "broker epoch is stale",
	ErrFencedLeaderEpoch:    "leader epoch is fenced",
	ErrNewerEpoch:           "epoch is newer than the committed one",
	ErrNotPartitionLeader:   "sender does not lead the partition",
	ErrPartitionEpoch:       "partition epoch differs",
	ErrInvalidISR:           "in-sync replicas are not valid",
	ErrIneligibleReplica:    "a proposed in-sync replica is not eligible",
	ErrNoCandidate:          "no eligible leader",
	ErrElectionNotNeeded:    "leader election is not needed",
	ErrProducerIDsExhausted: "producer ids are exhausted",
	ErrStaleCoordinator:     "coordinator epoch is stale",
	ErrUnknownGroup:         "unknown group",
	ErrNonEmptyGroup:        "group has members",
	ErrGroupHasOffsets:      "group has committed offsets",
	ErrUnknownMember:        "unknown member",
	ErrIllegalGeneration:    "illegal generation",
	ErrInvalidRequest:       "command is not valid",
	ErrBrokerUnavailable:    "broker cannot take this on",
	ErrBrokerInUse:          "broker is in use",
	ErrNoReassignment:       "no reassignment is in progress",
	ErrTooFewInSync:         "too few replicas would be in sync",
	ErrSuperseded:           "a later proposal of the same broker came first",
	ErrUnsupportedLevel:     "a broker does not know the feature level",
	ErrLevelFalls:           "feature level cannot be lowered",
	ErrUnknownCredential:    "the user has no such credential",
	ErrTooManyACLs:          fmt.Sprintf("there would be more than %d ACLs: one for names that begin alike takes the place of many", maxACLs),
	ErrUnknownToken:         "there is no such token",
	ErrTooManyTokens:        fmt.Sprintf("there would be more than %d tokens and API keys: let some expire", maxTokens),
	ErrUnknownUser:          "there is no such user",
	ErrTooManyQuotas:        fmt.Sprintf("there would be quotas for more than %d: one for the default takes the place of many", maxQuotas),
	ErrUnknownTenant:        "there is no such tenant, or it is being deleted",
	ErrTenantChanged:        "the tenant was changed concurrently",
	ErrTenantFull:           "the tenant would have more partitions than it may",
	ErrTenantHasFiles:       "brokers still hold files of the tenant",
	ErrDerivedOtherwise:     "the password was changed concurrently: try again",
	ErrUnknownProducer:      "the transactional id has expired, or belongs to another producer id",
	ErrProducerFenced:       "the transaction has timed out, or a newer producer has the transactional id",
	ErrTxnEnding:            "the last transaction has not ended in all its partitions yet",
	ErrTxnState:             "the transaction is not in a state to end this way",
	ErrNotEnrolled:          "this is not part of an open transaction",
	ErrTxnTooLarge:          fmt.Sprintf("a transaction has at most %d partitions, %d groups and %d MiB of offsets", maxTxnPartitions, maxTxnGroups, maxStagedBytes>>20),
	ErrConfigChanged:        "the config was changed concurrently: try again",
	ErrUserExists:           "the user exists already",
	ErrSubjectChanged:       "the subject was changed concurrently: try again",
	ErrSchemaConflict:       "the id, GUID or version belongs to another schema",
	ErrSchemaReferenced:     "another schema references the version",
	ErrSchemaIDsExhausted:   "schema ids are exhausted",
	ErrGroupType:            "the group id is in use by a group of another type",
	ErrShareEpoch:           "the offsets of the share group were reset or deleted",
	ErrOwesDeadLetters: "the group has dead letters that are not written yet: repair its dead letter topic, or clear " +
		"errors.deadletterqueue.topic.name to discard them",
	ErrLimitExceeded: "metadata limit exceeded",
	ErrTooManyTxns:   fmt.Sprintf("there would be more than %d transactional ids: use them again, or lower transactional.id.expiration.ms", MaxTransactions),
}

// Error describes the rejection. The caller adds the name of the object.
func (r Rejection) Error() string {
	if r == 0 || r >= rejectionEnd {
		return "unknown rejection"
	}
	return rejectionText[r]
}

// The other errors of a proposal.
var (
	// ErrOutcomeUnknown means that the command may have been committed, may be later, or never
	// (replication.md 4.3). Retry only what its preconditions make safe.
	ErrOutcomeUnknown = errors.New("outcome of the proposal is unknown")
	// ErrDiskFull means that the command was not proposed, because the disk has no room for it.
	ErrDiskFull = budget.ErrDiskReserve
	// ErrNotLeader means that the command was not proposed: this node does not lead the Raft group.
	ErrNotLeader = errors.New("not the Raft leader")
	// ErrTooLarge means that the command was not proposed, because it exceeds MaxCommandBytes or has an oversized field.
	ErrTooLarge = errors.New("command is too large")
	// ErrLevelTooLow means that the command was not proposed: a node of the cluster may not know it until the
	// feature level is raised.
	ErrLevelTooLow = errors.New("feature level of the cluster is too low for this command")
	// ErrClosed means that nothing was proposed, or that nothing more will be reported: the node is closed.
	ErrClosed = errors.New("metadata node is closed")
	// ErrUnsupportedCommand means that the log holds a command of a newer release. Skipping it would make this node
	// silently diverge, so the process must end (replication.md 4.2).
	ErrUnsupportedCommand = errors.New("command of an unknown type or newer version")
	// ErrCorrupt means that stored metadata cannot be decoded.
	ErrCorrupt = errors.New("corrupt metadata")
)
