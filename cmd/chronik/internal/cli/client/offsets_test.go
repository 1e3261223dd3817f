package client

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestListingOffsetsWaitsForANewLeader(t *testing.T) {
	errs := []error{kerr.NotLeaderForPartition, kerr.OffsetNotAvailable, nil}
	listed, err := ListAll(t.Context(), func(_ context.Context, topics ...string) (kadm.ListedOffsets, error) {
		next := errs[0]
		errs = errs[1:]
		return kadm.ListedOffsets{topics[0]: {0: {Offset: 7, Err: next}}}, nil
	}, "t")
	if err != nil || listed["t"][0].Offset != 7 || len(errs) > 0 {
		t.Errorf("got %v: %v", listed, err)
	}
}
