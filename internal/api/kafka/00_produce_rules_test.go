package kafka

import (
	"math"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
)

func TestTheLargestTimestampLimitIsNoLimit(t *testing.T) {
	for limit, want := range map[time.Duration]int64{time.Hour: 3_600_000, math.MaxInt64: math.MaxInt64} {
		if got := produceRules(&config.TopicConfig{TimestampAfterMax: limit}, time.Unix(0, 0)).AfterMax; got != want {
			t.Errorf("%v became %d ms", limit, got)
		}
	}
}
