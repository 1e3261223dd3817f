package txn

import (
	"testing"
	"time"

	"github.com/chronik-stream/chronik/raftmeta"
)

func TestOnlyLargeStalledTransactionsPauseTheirMarkers(t *testing.T) {
	for _, c := range []struct {
		partitions      int
		stalled, waited time.Duration
		want            bool
	}{
		{1000, 0, 0, false},
		{10, time.Hour, tendEvery, false},
		{1000, time.Second, 3 * tendEvery, false},
		{1000, time.Hour, maxPause - 1, true},
		{100_000, time.Hour, maxPause, false},
	} {
		tried := time.Unix(1e9, 0)
		e := ending{missing: make([]raftmeta.TopicPartition, c.partitions), tried: tried, progressed: tried.Add(-c.stalled)}
		if got := e.pauses(tried.Add(c.waited)); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
