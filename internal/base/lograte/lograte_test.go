package lograte

import (
	"testing"
	"time"
)

func TestGateCountsWhatItSuppresses(t *testing.T) {
	var g Gate
	for _, step := range []struct {
		second, suppressed int
		ok                 bool
	}{{100, 0, true}, {101, 0, false}, {159, 0, false}, {160, 2, true}, {161, 0, false}, {5, 1, true}, {500, 0, true}} {
		if suppressed, ok := g.Allow(time.Unix(int64(step.second), 0), time.Minute); suppressed != step.suppressed || ok != step.ok {
			t.Errorf("at %d s: %d, %v", step.second, suppressed, ok)
		}
	}
}
