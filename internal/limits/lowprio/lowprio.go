// Package lowprio runs background work in low-priority threads or in short steps, so that it yields to requests.
package lowprio

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// nice is the kernel's word for it, 0 being usual and 19 the last to run: while others want the same core,
// the work gets a quarter of it.
const nice = 5

// Enter gives the calling goroutine a thread of its own with a low priority, for the rest of its life: the
// way back up is for privileged processes only. Go's scheduler knows no priorities, and gives a goroutine that
// computes 10 ms at a time, for which a producer's request would have to wait. Where the kernel refuses, the
// goroutine goes on as before. Calling it again has no effect.
//
// The goroutine must not hold for long what a request may wait for: it may be held up itself.
func Enter() {
	runtime.LockOSThread()
	self := unix.Gettid()
	// The kernel gives 20 minus the nice value, so that it is never negative.
	if now, err := unix.Getpriority(unix.PRIO_PROCESS, self); err == nil && 20-now < nice &&
		unix.Setpriority(unix.PRIO_PROCESS, self, nice) == nil {
		return
	}
	runtime.UnlockOSThread()
}
