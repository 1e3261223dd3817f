package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/partition"
)

func TestProblemsThatASearchReports(t *testing.T) {
	now := time.UnixMilli(1e12)
	current := Partition{State: Copying, CaughtUpMS: now.Add(-time.Second).UnixMilli()}
	for _, c := range []struct {
		second Partition
		stale  bool
		want   string
	}{
		{current, false, ""},
		{current, true, "is stale"},
		{Partition{State: Diverged, CaughtUpMS: current.CaughtUpMS}, false, "is in state diverged"},
		{Partition{State: Copying}, false, "has not caught up"},
		{Partition{State: Copying, CaughtUpMS: now.Add(-time.Minute).UnixMilli()}, false, "has not caught up"},
		{Partition{State: Copying, CaughtUpMS: current.CaughtUpMS, SkippedOffsets: 1}, false, "lacks records"},
	} {
		topic := Topic{Stale: c.stale, Partitions: []Partition{current, c.second}}
		topic.summarize()
		if got := topic.problem(now, true); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestRecordsStayHiddenThroughOverlappingTransactions(t *testing.T) {
	var r report
	for second, c := range []struct{ lastStable, highWatermark, end, since int64 }{
		{5, 5, 0, 0},
		{5, 9, 9, 1},
		{7, 12, 9, 1}, // the oldest transaction has ended, and the next one hides offset 8
		{9, 12, 12, 3},
		{12, 12, 0, 3},
	} {
		r.noteHidden(partition.Offsets{LastStable: c.lastStable, HighWatermark: c.highWatermark}, time.Unix(int64(second), 0))
		if r.hiddenEnd != c.end || c.end > 0 && r.hiddenSince.Unix() != c.since {
			t.Errorf("%+v: %d is hidden since %d", c, r.hiddenEnd, r.hiddenSince.Unix())
		}
	}
}
