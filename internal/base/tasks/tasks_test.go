package tasks

import (
	"testing"
	"testing/synctest"
)

// TestStopWaits checks that Stop returns after all started tasks have ended, and that no task starts afterward.
func TestStopWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Group
		end, ended := make(chan struct{}), 0
		g.Go(func() { <-end; ended++ })
		if !g.Enter() {
			t.Fatal("a new group lets nobody in")
		}
		stopped := false
		go func() {
			g.Stop(func() { close(end) })
			stopped = true
		}()
		synctest.Wait()
		if ended != 1 || stopped {
			t.Errorf("%d pieces of work have ended, and stopped is %t", ended, stopped)
		}
		g.Leave()
		synctest.Wait()
		if !stopped {
			t.Error("Stop goes on waiting")
		}
		g.Go(func() { t.Error("work began after Stop") })
		if g.Enter() {
			t.Error("somebody was let in after Stop")
		}
	})
}
