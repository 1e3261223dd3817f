package kafka

import (
	"context"
	"errors"
	"io/fs"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/groups/share"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/log"
	"github.com/chronik-stream/chronik/partition/txn"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/record"
)

// codes is the only place where an error becomes a Kafka code. The first match wins, so specific errors come first.
var codes = []struct {
	err  error
	code *kerr.Error
}{
	{partition.ErrNotLeader, kerr.NotLeaderForPartition},
	{partition.ErrClosed, kerr.NotLeaderForPartition},
	{partition.ErrFencedEpoch, kerr.FencedLeaderEpoch},
	{partition.ErrUnknownEpoch, kerr.UnknownLeaderEpoch},
	{partition.ErrNotFollower, kerr.NotLeaderForPartition},
	{partition.ErrNotEnoughReplicas, kerr.NotEnoughReplicas},
	{partition.ErrStorage, kerr.KafkaStorageError},

	{log.ErrOffsetOutOfRange, kerr.OffsetOutOfRange},
	{log.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber},
	{log.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch},
	{log.ErrTooManyProducers, kerr.PolicyViolation},
	{log.ErrRecordListTooLarge, kerr.RecordListTooLarge},
	{log.ErrDiskFull, kerr.KafkaStorageError},
	{log.ErrDirFailed, kerr.KafkaStorageError},
	{log.ErrQuarantined, kerr.KafkaStorageError},
	{log.ErrCorrupt, kerr.KafkaStorageError},
	{log.ErrClosed, kerr.NotLeaderForPartition},
	{log.ErrStaleEpoch, kerr.NotLeaderForPartition},
	{log.ErrInvalidTxnState, kerr.InvalidTxnState},
	{log.ErrCoordinatorFenced, kerr.TransactionCoordinatorFenced},

	{config.ErrMirrorTopic, kerr.PolicyViolation},

	{admin.ErrInvalidRequest, kerr.InvalidRequest},
	{admin.ErrInvalidConfig, kerr.InvalidConfig},
	{admin.ErrInvalidReplicationFactor, kerr.InvalidReplicationFactor},
	{admin.ErrSuperUsersOnly, kerr.ClusterAuthorizationFailed},

	{share.ErrNotHeld, kerr.InvalidRecordState},

	{txn.ErrUnavailable, kerr.CoordinatorNotAvailable},

	{record.ErrTooLarge, kerr.MessageTooLarge},
	{record.ErrTimestamp, kerr.InvalidTimestamp},
	{record.ErrUnsupported, kerr.UnsupportedCompressionType},
	{record.ErrInvalid, kerr.InvalidRecord},
	{record.ErrIncomplete, kerr.CorruptMessage},
	{record.ErrCorrupt, kerr.CorruptMessage},

	{raftmeta.ErrTopicExists, kerr.TopicAlreadyExists},
	{raftmeta.ErrTopicCollides, kerr.InvalidTopicException},
	{raftmeta.ErrUnknownTopic, kerr.UnknownTopicOrPartition},
	{raftmeta.ErrUnknownPartition, kerr.UnknownTopicOrPartition},
	{raftmeta.ErrInvalidTopic, kerr.InvalidTopicException},
	{raftmeta.ErrInvalidPartitions, kerr.InvalidPartitions},
	{raftmeta.ErrInvalidAssignment, kerr.InvalidReplicaAssignment},
	{raftmeta.ErrProducerIDsExhausted, kerr.CoordinatorNotAvailable},
	{raftmeta.ErrStaleBrokerEpoch, kerr.StaleBrokerEpoch},
	{raftmeta.ErrStaleCoordinator, kerr.NotCoordinator},
	{raftmeta.ErrUnknownGroup, kerr.GroupIDNotFound},
	{raftmeta.ErrGroupType, kerr.GroupIDNotFound},
	{raftmeta.ErrNonEmptyGroup, kerr.NonEmptyGroup},
	{raftmeta.ErrOwesDeadLetters, kerr.NonEmptyGroup},
	{raftmeta.ErrUnknownMember, kerr.UnknownMemberID},
	{raftmeta.ErrIllegalGeneration, kerr.IllegalGeneration},
	{raftmeta.ErrSuperseded, kerr.NotController}, // a newer incarnation of this broker has registered
	{raftmeta.ErrElectionNotNeeded, kerr.ElectionNotNeeded},
	{raftmeta.ErrUnknownBroker, kerr.BrokerIDNotRegistered},
	{raftmeta.ErrBrokerInUse, kerr.InvalidRequest},
	{raftmeta.ErrNoReassignment, kerr.NoReassignmentInProgress},
	{raftmeta.ErrTooFewInSync, kerr.InvalidReplicaAssignment},
	{raftmeta.ErrUnsupportedLevel, kerr.InvalidUpdateVersion},
	{raftmeta.ErrLevelFalls, kerr.InvalidUpdateVersion},
	{raftmeta.ErrLevelTooLow, kerr.UnsupportedVersion},
	{raftmeta.ErrUnknownCredential, kerr.ResourceNotFound},
	{raftmeta.ErrUserExists, kerr.DuplicateResource},
	{raftmeta.ErrTooManyACLs, kerr.PolicyViolation},
	{raftmeta.ErrUnknownToken, kerr.DelegationTokenNotFound},
	{raftmeta.ErrTooManyTokens, kerr.PolicyViolation},
	{raftmeta.ErrUnknownUser, kerr.DelegationTokenAuthorizationFailed},
	{raftmeta.ErrTooManyQuotas, kerr.PolicyViolation},
	{raftmeta.ErrUnknownTenant, kerr.RequestTimedOut}, // the tenant is being deleted, and the next request closes the connection
	{raftmeta.ErrTenantFull, kerr.PolicyViolation},
	{raftmeta.ErrConfigChanged, kerr.RequestTimedOut},
	{raftmeta.ErrDerivedOtherwise, kerr.UnacceptableCredential},
	{raftmeta.ErrUnknownProducer, kerr.InvalidProducerIDMapping},
	{raftmeta.ErrProducerFenced, kerr.ProducerFenced},    // older versions: see errorForVersion
	{raftmeta.ErrNotEnrolled, kerr.TransactionAbortable}, // the same
	{raftmeta.ErrTxnEnding, kerr.ConcurrentTransactions},
	{raftmeta.ErrTxnState, kerr.InvalidTxnState},
	{raftmeta.ErrTxnTooLarge, kerr.PolicyViolation},
	{raftmeta.ErrTooManyTxns, kerr.PolicyViolation},
	{raftmeta.ErrLimitExceeded, kerr.PolicyViolation},
	{raftmeta.ErrDiskFull, kerr.KafkaStorageError},
	{raftmeta.ErrTooLarge, kerr.InvalidRequest},
	{raftmeta.ErrTopicIDUsed, kerr.RequestTimedOut}, // a collision of random IDs, so the client can retry
	{raftmeta.ErrOutcomeUnknown, kerr.RequestTimedOut},
	{raftmeta.ErrNotLeader, kerr.NotController},
	{raftmeta.ErrClosed, kerr.RequestTimedOut},
	{context.DeadlineExceeded, kerr.RequestTimedOut},
	{context.Canceled, kerr.RequestTimedOut},
}

// codeOf is the Kafka code of err. An error without one is our bug: the client gets
// UNKNOWN_SERVER_ERROR, the operator a log line.
func (a *API) codeOf(err error) int16 {
	if err == nil {
		return 0
	}
	if own, ok := errors.AsType[*kerr.Error](err); ok {
		return own.Code
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return c.code.Code
		}
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok { // a failed system call may succeed on a retry, or on another broker
		return kerr.KafkaStorageError.Code
	}
	a.logger.Error("an error has no wire code, the client gets UNKNOWN_SERVER_ERROR", "err", err)
	return kerr.UnknownServerError.Code
}

// refusal is a Kafka code with a message that explains to the user what to do.
type refusal struct {
	code *kerr.Error
	text string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.code }

// refuse returns the error for a request that is well-formed but cannot be carried out.
func refuse(code *kerr.Error, text string) error { return &refusal{code, text} }

// messageOf is the text that newer versions of a response carry beside the code; nil without an error.
func messageOf(err error) *string {
	if err == nil {
		return nil
	}
	text := err.Error()
	return &text
}

// Errors for resources that do not exist.
var (
	errUnknownTopic     = refuse(kerr.UnknownTopicOrPartition, "this server does not host this topic")
	errUnknownPartition = refuse(kerr.UnknownTopicOrPartition, "the topic has no such partition")
	errOutOfTouch       = errors.New("this server has lost touch with the cluster's controller, others may know more")
	errIsolated         = refuse(kerr.NotLeaderForPartition, "this server has no contact with the cluster's controller and may be outdated")
	errNamelessGroup    = refuse(kerr.InvalidRequest, "a group has a name")
	errUnknownTopicID   = refuse(kerr.UnknownTopicID, "this server does not host a topic of this id")
)
