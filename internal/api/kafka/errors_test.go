package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-stream/chronik/raftmeta"
)

// TestRejectionsOfGroupsHaveCodes checks that the table has a code for each metadata error that package groups passes on.
func TestRejectionsOfGroupsHaveCodes(t *testing.T) {
	for err, want := range map[error]*kerr.Error{
		raftmeta.ErrUnknownMember:     kerr.UnknownMemberID,
		raftmeta.ErrIllegalGeneration: kerr.IllegalGeneration,
		raftmeta.ErrUnknownGroup:      kerr.GroupIDNotFound,
		raftmeta.ErrNonEmptyGroup:     kerr.NonEmptyGroup,
		raftmeta.ErrUnknownTopic:      kerr.UnknownTopicOrPartition,
		raftmeta.ErrUnknownPartition:  kerr.UnknownTopicOrPartition,
		kerr.RebalanceInProgress:      kerr.RebalanceInProgress,
	} {
		if code := new(API).codeOf(err); code != want.Code {
			t.Errorf("%v has code %d, not %d", err, code, want.Code)
		}
	}
}
