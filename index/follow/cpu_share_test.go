package follow

import (
	"testing"
	"testing/synctest"
	"time"
)

// With 0.4 cores a batch that took 120 ms of CPU is paid for after 300 ms.
func TestWorkIsPaidForByRest(t *testing.T) {
	const cores = 0.4
	now := time.Now()
	var a account
	pay := func(after, used, want time.Duration) {
		t.Helper()
		now = now.Add(after)
		if rest := a.pay(now, used, cores); rest.Round(time.Millisecond) != want {
			t.Errorf("rest %v, want %v", rest, want)
		}
	}
	pay(0, 100*time.Millisecond, 0) // what was saved
	pay(0, 40*time.Millisecond, 100*time.Millisecond)
	pay(100*time.Millisecond, 20*time.Millisecond, 50*time.Millisecond)
	pay(50*time.Millisecond, 0, 0)
	pay(100*time.Millisecond, 40*time.Millisecond, 0)                    // the share has paid while it worked
	pay(time.Hour, 120*time.Millisecond, 50*time.Millisecond)            // no more is saved than at first
	pay(300*time.Millisecond, 120*time.Millisecond, 50*time.Millisecond) // and that is the share
}

func TestShareHalvesWhileOthersWaitAndComesBackSlowly(t *testing.T) {
	b := newCPUShare(func() Settings { return Settings{CPUPercent: 40, Yield: 5 * time.Millisecond} })
	full := b.cores()
	adjust := func(waited time.Duration, collecting float64, yields bool, want float64) {
		t.Helper()
		if got := b.adjust(waited, collecting); got != yields {
			t.Errorf("yields %v after a wait of %v, collecting %v", got, waited, collecting)
		}
		if got := b.cores() / full; got < want-0.001 || got > want+0.001 {
			t.Errorf("%.3f of the share is left, want %.3f", got, want)
		}
	}
	adjust(5*time.Millisecond, gcLimit, false, 1)
	adjust(6*time.Millisecond, 0, true, 0.5)
	adjust(0, gcLimit+0.01, true, 0.25)
	adjust(0, 0, false, 0.3)
	for range 10 {
		b.adjust(time.Second, 0)
	}
	adjust(time.Second, 0, true, leastShare)
	for range 18 {
		b.adjust(0, 0)
	}
	adjust(0, 0, false, 1)
}

func TestCollectingEndsWithinLinger(t *testing.T) {
	const linger, cores = 90 * time.Millisecond, 0.4
	for _, c := range []struct {
		docs       int
		cost, want time.Duration
	}{
		{100, 10 * time.Millisecond, 60 * time.Millisecond},   // two thirds
		{1, time.Millisecond, 10 * time.Millisecond},          // so cheap that it can be had ten times as often
		{2000, 200 * time.Millisecond, 30 * time.Millisecond}, // a batch would be full by then
	} {
		if got := collecting(linger, c.docs, c.cost, cores); got != c.want {
			t.Errorf("%d records for %v: %v, want %v", c.docs, c.cost, got, c.want)
		}
	}
}

func TestALargerShareEndsARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		k := &Keeper{opt: Options{Now: time.Now}, cpu: newCPUShare(func() Settings {
			if time.Since(began) < 3*time.Second {
				return Settings{CPUPercent: 1}
			}
			return Settings{CPUPercent: 100}
		})}
		k.rest(t.Context(), time.Duration(k.cpu.cores()*float64(200*time.Second)))
		if took := time.Since(began); took < 3*time.Second || took > 5*time.Second {
			t.Errorf("a rest of 200 s, of which all but three count a hundredfold, takes %v", took)
		}
	})
}
