package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/partition"
	"github.com/chronik-stream/chronik/partition/core"
	"github.com/chronik-stream/chronik/wire"
)

func TestASessionRepeatsOffsetsThatAFollowerHasIgnored(t *testing.T) {
	for name, c := range map[string]struct {
		first       fetchOutcome
		leaderEpoch int32 // of the later fetches
		repeats     bool
	}{
		"accepted":         {},
		"error":            {first: fetchOutcome{code: kerr.OffsetOutOfRange.Code}, repeats: true},
		"diverging":        {first: fetchOutcome{diverging: &core.EpochEnd{}}, repeats: true},
		"new leader epoch": {leaderEpoch: 1, repeats: true},
	} {
		t.Run(name, func(t *testing.T) {
			sessions := newFetchSessions(time.Now, func() int { return 1 }, func() time.Duration { return time.Hour })
			req := &kmsg.FetchRequest{Version: 12}
			responds := func(leaderEpoch int32, out fetchOutcome) bool {
				req.Topics = []kmsg.FetchRequestTopic{{
					Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: leaderEpoch}},
				}}
				plan, code := sessions.open(&wire.Session{}, req)
				if code != 0 {
					t.Fatal(kerr.ErrorForCode(code))
				}
				req.SessionID, req.SessionEpoch = plan.sessionID, req.SessionEpoch+1
				out.offsets = partition.Offsets{Start: 5, HighWatermark: 9}
				return !plan.skip(plan.wanted[0], out)
			}
			responds(0, c.first)
			if got := responds(c.leaderEpoch, fetchOutcome{}); got != c.repeats {
				t.Errorf("the second response has the partition: %v", got)
			}
			if responds(c.leaderEpoch, fetchOutcome{}) {
				t.Error("the third response has the partition")
			}
		})
	}
}
