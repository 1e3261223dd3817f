package groups

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The errors of the coordinator. This is the only place where the package names Kafka's codes. They are the codes
// themselves, not wrappers, because callers of the exported methods compare them.
var (
	errCoordinatorLoadInProgress error = kerr.CoordinatorLoadInProgress
	errCoordinatorNotAvailable   error = kerr.CoordinatorNotAvailable
	errFencedInstanceID          error = kerr.FencedInstanceID
	errFencedMemberEpoch         error = kerr.FencedMemberEpoch
	errGroupIDNotFound           error = kerr.GroupIDNotFound
	errGroupMaxSizeReached       error = kerr.GroupMaxSizeReached
	errGroupSubscribedToTopic    error = kerr.GroupSubscribedToTopic
	errIllegalGeneration         error = kerr.IllegalGeneration
	errInconsistentGroupProtocol error = kerr.InconsistentGroupProtocol
	errInvalidCommitOffsetSize   error = kerr.InvalidCommitOffsetSize
	errInvalidGroupID            error = kerr.InvalidGroupID
	errInvalidRegularExpression  error = kerr.InvalidRegularExpression
	errInvalidRequest            error = kerr.InvalidRequest
	errInvalidSessionTimeout     error = kerr.InvalidSessionTimeout
	errMemberIDRequired          error = kerr.MemberIDRequired
	errNonEmptyGroup             error = kerr.NonEmptyGroup
	errNotCoordinator            error = kerr.NotCoordinator
	errOffsetMetadataTooLarge    error = kerr.OffsetMetadataTooLarge
	errRebalanceInProgress       error = kerr.RebalanceInProgress
	errStaleMemberEpoch          error = kerr.StaleMemberEpoch
	errUnknownMemberID           error = kerr.UnknownMemberID
	errUnreleasedInstanceID      error = kerr.UnreleasedInstanceID
	errUnsupportedAssignor       error = kerr.UnsupportedAssignor
	errUnsupportedVersion        error = kerr.UnsupportedVersion
)

// refusal wraps one of these errors with a message that explains to the user what to do.
type refusal struct {
	reason error
	text   string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.reason }

func refuse(reason error, format string, args ...any) error {
	return &refusal{reason, fmt.Sprintf(format, args...)}
}
