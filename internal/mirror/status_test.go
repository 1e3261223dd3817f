package mirror

import (
	"strings"
	"testing"
	"time"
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
		if got := topic.problem(now); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
