package lowprio

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestEnter checks that the goroutine's thread gets a low priority, and that no other goroutine inherits the thread when
// it ends.
func TestEnter(t *testing.T) {
	niceness := func() int {
		now, err := unix.Getpriority(unix.PRIO_PROCESS, unix.Gettid())
		if err != nil {
			t.Error(err)
		}
		return 20 - now
	}
	for range 100 {
		done := make(chan int)
		go func() {
			Enter()
			Enter()
			done <- niceness()
		}()
		if got := <-done; got < nice {
			t.Fatalf("with low priority a thread has the nice value %d", got)
		}
	}
	usual := niceness()
	for range 100 {
		done := make(chan int)
		go func() { done <- niceness() }()
		if got := <-done; got != usual {
			t.Fatalf("a goroutine that never entered runs at %d, not %d", got, usual)
		}
	}
}
