package indexer

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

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
		{1, time.Millisecond, 10 * time.Millisecond},          // so cheap that it can run ten times as often
		{2000, 200 * time.Millisecond, 30 * time.Millisecond}, // a batch would be full by then
	} {
		if got := collecting(linger, c.docs, c.cost, cores); got != c.want {
			t.Errorf("%d records for %v: %v, want %v", c.docs, c.cost, got, c.want)
		}
	}
}

func TestABatchIsNotChargedForOtherWork(t *testing.T) {
	const other = 100 * time.Millisecond
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	k, f := &Keeper{opt: Options{Now: time.Now}}, &feed{docs: 1, bytes: 100}
	used, whole := k.batchMeter(f), k.meter()
	var busy sync.WaitGroup
	busy.Go(func() {
		for whole() < other {
			runtime.Gosched()
		}
	})
	busy.Wait()
	if got := used(); got > other/2 {
		t.Errorf("one record costs %v", got)
	}
	f.docs, f.bytes = batchDocs, batchBytes
	if used() < other {
		t.Errorf("a full batch costs %v, less than the work that it has waited for", used())
	}
}
