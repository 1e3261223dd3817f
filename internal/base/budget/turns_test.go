package budget

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newTurns(NewPool("memory", 1000), 4)
		after := func(ctx context.Context, tenant string) time.Duration {
			began := time.Now()
			all.Take(ctx, tenant, TurnLength)(0)
			return time.Since(began)
		}
		var handlers sync.WaitGroup
		for range 2 {
			end := all.Take(t.Context(), "greedy", TurnLength)
			handlers.Go(func() { time.Sleep(time.Minute); end(0) })
		}
		impatient, cancel := context.WithTimeout(t.Context(), TurnLength/4)
		defer cancel()
		if waited := after(t.Context(), "quiet"); waited != 0 {
			t.Errorf("another tenant waited %v", waited)
		}
		if waited := after(impatient, "greedy"); waited != TurnLength/4 {
			t.Errorf("waited %v, want until the context ends", waited)
		}
		if waited := after(t.Context(), "greedy"); waited != TurnLength*3/4 {
			t.Errorf("waited %v, want until the turns of the blocked handlers run out", waited)
		}
		handlers.Wait()
		synctest.Wait() // for the timers, which end turns on goroutines of their own
		all.mu.Lock()
		defer all.mu.Unlock()
		if len(all.of) != 0 {
			t.Errorf("tenants without requests are remembered: %v", all.of)
		}
	})
}

func TestPauseAfterTheTurnsOfAFlood(t *testing.T) {
	const work, half = 2 * time.Millisecond, 375 // of a share
	for name, c := range map[string]struct {
		tenant string
		holds  int64
		active []string
		idle   time.Duration // after that activity
		pause  time.Duration
	}{
		"flood":                 {"greedy", half + 1, []string{"quiet", "greedy", "greedy"}, 0, pauseFactor * work},
		"beside the default":    {"greedy", half + 1, []string{""}, 0, pauseFactor * work},
		"half of the share":     {"greedy", half, []string{"quiet"}, 0, 0},
		"alone":                 {"greedy", half + 1, []string{"greedy", "greedy"}, 0, 0},
		"the other has stopped": {"greedy", half + 1, []string{"quiet"}, activeLinger + 1, 0},
		"the default tenant":    {"", half + 1, []string{"quiet"}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				memory := NewPool("memory", 1000)
				all := newTurns(memory, 2)
				if _, err := memory.Reserve(c.tenant, c.holds); err != nil {
					t.Fatal(err)
				}
				for _, tenant := range c.active {
					all.Active(tenant)
				}
				time.Sleep(c.idle)
				end := all.Take(t.Context(), c.tenant, TurnLength)
				time.Sleep(work)
				end(0)
				began := time.Now()
				if counted := time.Duration(all.paused.Load()); counted != c.pause {
					t.Errorf("the metric has %v, want %v", counted, c.pause)
				}
				all.Take(t.Context(), c.tenant, TurnLength)(0)
				if time.Since(began) != c.pause {
					t.Errorf("the next turn came after %v, want %v", time.Since(began), c.pause)
				}
				synctest.Wait()
			})
		})
	}
}

// A tenant that always has a request waiting must not stay throttled because of one burst.
func TestThrottlingEndsAfterAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := NewPool("memory", 1000)
		all := newTurns(memory, 2)
		burst, err := memory.Reserve("greedy", 700)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for all.Active("quiet"); all.Flooding("greedy") && time.Since(began) < time.Minute; all.Active("quiet") {
			end := all.Take(t.Context(), "greedy", TurnLength)
			burst.Release()
			time.Sleep(time.Millisecond)
			end(0)
		}
		if took := time.Since(began); took < floodLinger || took > floodLinger+TurnLength {
			t.Errorf("throttled for %v, want %v", took, floodLinger)
		}
	})
}

// The requests that fill a tenant's share all get a turn, spaced by the memory that they use.
func TestAFloodIsSpreadOverTime(t *testing.T) {
	for name, work := range map[string]time.Duration{"quick": 0, "longer than a turn": 2 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const requests = 10
				memory := NewPool("memory", 1000)
				all := newTurns(memory, 2)
				if _, err := memory.Reserve("greedy", memory.Largest()); err != nil {
					t.Fatal(err)
				}
				all.Active("quiet")
				began := time.Now()
				var handlers sync.WaitGroup
				for range requests {
					handlers.Go(func() {
						end := all.Take(t.Context(), "greedy", time.Millisecond)
						time.Sleep(work)
						end(memory.Largest() / requests)
					})
				}
				handlers.Wait()
				if time.Since(began) < sharePause*8/10 || time.Since(began) > sharePause {
					t.Errorf("they took %v, want nearly %v", time.Since(began), sharePause)
				}
			})
		})
	}
}

func TestOverdueRequestsRunOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work, requests = 30 * time.Millisecond, 100
		all, began := newTurns(NewPool("memory", 1000), 2), time.Now()
		defer all.Take(t.Context(), "greedy", time.Hour)(0)
		waits := make(chan time.Duration, requests)
		var handlers sync.WaitGroup
		for range requests {
			handlers.Go(func() {
				defer all.Take(t.Context(), "greedy", TurnLength)(0)
				waits <- time.Since(began)
				time.Sleep(work)
			})
		}
		handlers.Wait()
		for i := range time.Duration(requests) {
			if got, want := <-waits, min(overdueAfter+i*work, maxTurnWait); got != want {
				t.Fatalf("request %d waited %v, want %v", i, got, want)
			}
		}
	})
}
