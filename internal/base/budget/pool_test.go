package budget

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

func TestNoTenantExhaustsAPool(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := New(Options{}).NewPool("things", 1000)
		var held []Reservation
		for range 50 {
			if len(held) > 0 && rapid.Bool().Draw(t, "shrink") {
				held[rapid.IntRange(0, len(held)-1).Draw(t, "which")].Shrink(rapid.Int64Range(0, 900).Draw(t, "by"))
				continue
			}
			tenant := rapid.SampledFrom([]string{"", "a"}).Draw(t, "tenant")
			n := rapid.OneOf(rapid.Int64Range(0, 900), rapid.Just[int64](math.MaxInt64)).Draw(t, "n")
			r, err := p.Reserve(tenant, n)
			if (err == nil) != (r.Size() == n) {
				t.Fatalf("asked for %d, holds %d, error %v", n, r.Size(), err)
			}
			held = append(held, r)
		}
		third, err := p.Reserve("third", 30)
		if err != nil {
			t.Fatalf("two tenants left nothing for a third: %v", err)
		}
		for _, r := range append(held, third) {
			r.Release()
		}
		if p.Used() != 0 || len(p.tenants) != 0 {
			t.Fatalf("after all releases %d is used by %v", p.Used(), p.tenants)
		}
	})
}

func TestWaitersOfOneTenantDoNotHoldUpAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{}).NewPool("things", 100)
		first, _ := p.Reserve("greedy", 70)
		served := make(chan int64, 2)
		for _, n := range []int64{40, 1} {
			go func() {
				r, _ := p.Wait(t.Context(), "greedy", n)
				served <- r.Size()
			}()
			synctest.Wait()
		}
		if _, err := p.Wait(t.Context(), "other", 10); err != nil || len(served) != 0 {
			t.Fatalf("other tenant: %v; %d waiters of the greedy one were served early", err, len(served))
		}
		first.Release()
		if got := <-served + <-served; got != 41 {
			t.Errorf("the waiters hold %d, want 41", got)
		}
	})
}

func TestRejectionsSayWhetherARetryHelps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := New(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}).NewPool("things", 100)
		_, _ = p.Reserve("a", 70)
		for n, permanent := range map[int64]bool{75: false, 76: true} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := p.Wait(ctx, "a", n)
			cancel()
			if e, ok := errors.AsType[*ExceededError](err); !ok || e.Permanent() != permanent {
				t.Errorf("waiting for %d: %v, want permanent = %v", n, err, permanent)
			}
		}
		if lines := strings.Count(log.String(), "\n"); lines != 1 || p.Used() != 70 {
			t.Errorf("%d log lines and %d used, want 1 and 70", lines, p.Used())
		}
	})
}

func TestTryIsSilentAndDoesNotOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := New(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}).NewPool("things", 100)
		first, _ := p.Try("a", 70)
		go p.Wait(t.Context(), "a", 40)
		synctest.Wait()
		_, own := p.Try("a", 1)
		_, other := p.Try("b", 1)
		if own || !other || log.Len() > 0 || p.Used() != 71 {
			t.Errorf("the waiter's tenant: %v, another: %v, %d used, log %q", own, other, p.Used(), &log)
		}
		first.Release()
	})
}

func TestATenantBeyondTheLimitLeavesTheOthersTheirShare(t *testing.T) {
	p := NewPool("test", 160)
	greedy, _ := p.Reserve("greedy", 0)
	greedy.Set(1000)
	other, err := p.Reserve("other", 30)
	if err != nil {
		t.Fatal(err)
	}
	if other.Grow(1) == nil || greedy.Grow(1) == nil {
		t.Error("a tenant got more than its share")
	}
}
