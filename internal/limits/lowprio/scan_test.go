package lowprio

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestScanPausesForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for items, want := range map[int]time.Duration{255: 0, 4000: 15 * time.Millisecond, 1_000_000: 100 * time.Millisecond} {
			var scan Scan
			began := time.Now()
			for range items {
				scan.Next()
			}
			if took := time.Since(began); took != want {
				t.Errorf("a scan of %d items paused for %v, want %v", items, took, want)
			}
		}
	})
}
