package records

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTimestampsThatOverflowInTheClient(t *testing.T) {
	for _, millis := range []int64{-1, 0, 1_700_000_000_000, 9_300_000_000_000, 1_700_000_000_123_456} {
		r := &kgo.Record{Timestamp: time.Unix(0, millis*1e6)}
		if got := timestampOf(r); got != millis {
			t.Errorf("%d became %d", millis, got)
		}
	}
}
