package exec

import (
	"math"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
)

// The bucket of a time must not depend on the times before it, even where its start is not a valid time.
func TestLowestTimesShareABucket(t *testing.T) {
	for _, a := range []dsl.DateHistogramAgg{{Calendar: dsl.Year}, {Calendar: dsl.Hour}, {Fixed: 7 * time.Hour}} {
		a.TimeZone = time.UTC
		round := newRounding(a)
		for _, ms := range []int64{math.MinInt64 + 9, math.MinInt64 + 20, math.MinInt64 + 1} {
			if start := round.down(ms); start != math.MinInt64 {
				t.Errorf("%+v: %d is in bucket %d", a, ms, start)
			}
		}
	}
}
