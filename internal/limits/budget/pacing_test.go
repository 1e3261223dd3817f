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
		"the rate":           {"greedy", "quiet", 51, second / 10, time.Minute, 5*time.Second - paceBurst},
		"a burst":            {"greedy", "quiet", 5, second / 10, time.Minute, 0},
		"one huge change":    {"greedy", "quiet", 1, 60 * second, time.Minute, 0},
		"the longest wait":   {"greedy", "quiet", 2, 60 * second, time.Minute, pacePatience},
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

func TestPaceConnection(t *testing.T) {
	const paced = 2*time.Second - paceBurst
	for name, c := range map[string]struct {
		tenant, active string
		holds          int64
		rejections     int
		want           time.Duration
	}{
		"in a flood":         {"greedy", "quiet", 500, 0, paced},
		"at a limit":         {"greedy", "quiet", 1, 100, paced},
		"within its budgets": {"greedy", "quiet", 1, 0, 0},
		"alone":              {"greedy", "greedy", 500, 100, 0},
		"the default tenant": {"", "quiet", 500, 100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := newTurns(NewPool("memory", 1000), newRetries(), 2)
				all.Active(c.active)
				if _, err := all.memory.Reserve(c.tenant, c.holds); err != nil {
					t.Fatal(err)
				}
				for range c.rejections {
					all.retries.noteRejection(c.tenant)
				}
				began := time.Now()
				for range 2*connectionsPerSecond + 1 {
					all.PaceConnection(t.Context(), c.tenant)
				}
				all.PaceConnection(t.Context(), "third")
				if took := time.Since(began); took != c.want {
					t.Errorf("they took %v, want %v", took, c.want)
				}
			})
		})
	}
}
