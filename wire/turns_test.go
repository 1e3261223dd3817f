package wire

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := turns{perTenant: 2, of: map[string]*tenantTurns{}}
		after := func(ctx context.Context, tenant string) time.Duration {
			began := time.Now()
			all.take(ctx, tenant, turnLength)()
			return time.Since(began)
		}
		var handlers sync.WaitGroup
		for range 2 {
			end := all.take(t.Context(), "greedy", turnLength)
			handlers.Go(func() { time.Sleep(time.Minute); end() })
		}
		impatient, cancel := context.WithTimeout(t.Context(), turnLength/4)
		defer cancel()
		if waited := after(t.Context(), "quiet"); waited != 0 {
			t.Errorf("another tenant waited %v", waited)
		}
		if waited := after(impatient, "greedy"); waited != turnLength/4 {
			t.Errorf("waited %v, want until the context ends", waited)
		}
		if waited := after(t.Context(), "greedy"); waited != turnLength*3/4 {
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
