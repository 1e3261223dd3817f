package search

import (
	"testing"
	"time"
)

func TestP99OfSchedulerWaits(t *testing.T) {
	bounds := []float64{0, 0.001, 0.005, 0.02, 1}
	for _, c := range []struct {
		counts []uint64 // since the last look
		want   time.Duration
	}{
		{[]uint64{0, 0, 0, 0}, 0},
		{[]uint64{100, 0, 0, 0}, 0},
		{[]uint64{98, 0, 2, 0}, 5 * time.Millisecond},
		{[]uint64{99, 0, 1, 0}, 0}, // one in a hundred does not exceed 1 %
		{[]uint64{0, 0, 0, 1}, 20 * time.Millisecond},
	} {
		before, now := []uint64{7, 7, 7, 7}, make([]uint64, 4)
		for i := range now {
			now[i] = before[i] + c.counts[i]
		}
		if got := p99(bounds, before, now); got != c.want {
			t.Errorf("%v: %v, want %v", c.counts, got, c.want)
		}
	}
}
