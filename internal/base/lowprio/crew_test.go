package lowprio

import (
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// TestCrew runs in a bubble, which fails if a thread is left.
func TestCrew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began, priorities := NewCrew(2), time.Now(), make(chan int, 10)
		for i := range cap(priorities) {
			if i == 6 {
				c.Close()
			}
			c.Go(func() {
				time.Sleep(time.Second)
				now, err := unix.Getpriority(unix.PRIO_PROCESS, unix.Gettid())
				if err != nil {
					t.Error(err)
				}
				priorities <- 20 - now
			})
		}
		for range cap(priorities) {
			if got := <-priorities; got < nice {
				t.Errorf("a job has the nice value %d", got)
			}
		}
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("two threads take %v for ten jobs of a second", took)
		}
	})
}
