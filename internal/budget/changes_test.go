package budget

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPaceChange(t *testing.T) {
	const second = changeBytesPerSecond
	for name, c := range map[string]struct {
		tenant, active string
		changes        int
		bytes          int64
		timeout, want  time.Duration
	}{
		"the rate":           {"greedy", "quiet", 51, second / 10, time.Minute, 5*time.Second - changeBurst},
		"a burst":            {"greedy", "quiet", 5, second / 10, time.Minute, 0},
		"one huge change":    {"greedy", "quiet", 1, 60 * second, time.Minute, 0},
		"the longest wait":   {"greedy", "quiet", 2, 60 * second, time.Minute, changePatience},
		"a short timeout":    {"greedy", "quiet", 2, 60 * second, time.Second, time.Second / 2},
		"small changes":      {"greedy", "quiet", 1000, largeChangeBytes - 1, time.Minute, 0},
		"alone":              {"greedy", "greedy", 50, second, time.Minute, 0},
		"the default tenant": {"", "quiet", 50, second, time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := newTurns(NewPool("memory", 1000), newRetries(), 2)
				all.Active(c.active)
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				for range c.changes {
					all.PaceChange(ctx, c.tenant, c.bytes)
				}
				all.PaceChange(ctx, "third", second) // it owes nothing
				if took := time.Since(began); took.Round(100*time.Millisecond) != c.want {
					t.Errorf("they took %v, want %v", took, c.want)
				}
			})
		})
	}
}
