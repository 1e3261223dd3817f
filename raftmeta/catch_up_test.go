package raftmeta

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCatchUpsShareOnlyEntriesThatAreSentAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatchUps()
		var entries atomic.Int32
		var calls sync.WaitGroup
		for range 500 {
			time.Sleep(time.Millisecond)
			calls.Go(func() {
				began := time.Now()
				err := c.share(t.Context(), func(context.Context) error {
					entries.Add(1)
					time.Sleep(time.Second)
					return nil
				})
				if took := time.Since(began); err != nil || took < time.Second || took > 2*time.Second {
					t.Errorf("%v after %v, want the time of one to two entries", err, took)
				}
			})
		}
		calls.Wait()
		if entries.Load() > 2*maxCatchUps {
			t.Errorf("%d entries", entries.Load())
		}
	})
}
