package load

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// epoch is the zero point of Now. It is monotonic, so a step of the wall clock cannot appear as latency.
var epoch = time.Now()

// Now returns the nanoseconds since epoch. Stamps hold this value.
func Now() int64 { return int64(time.Since(epoch)) }

// pacer wakes its goroutine within about 10 µs of a chosen time, by sleeping in the kernel on its own thread. The
// runtime's timers can be a millisecond late, which would dominate an open-loop measurement.
type pacer struct{}

// newPacer ties the calling goroutine to its thread until release. The thread must not end with the
// goroutine: a broker that was started from it would get its parent-death signal.
func newPacer() pacer {
	runtime.LockOSThread()
	// On failure the default slack of 50 µs applies, which is only less exact.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
	return pacer{}
}

func (pacer) release() { runtime.UnlockOSThread() }

// maxNap bounds a single sleep, so that a stop is noticed in time.
const maxNap = 20 * time.Millisecond

// until sleeps until Now is at least t, or stop returns true.
func (pacer) until(t int64, stop func() bool) {
	for !stop() {
		left := time.Duration(t - Now())
		if left <= 0 {
			return
		}
		nap := unix.NsecToTimespec(int64(min(left, maxNap)))
		_ = unix.Nanosleep(&nap, nil) // the loop checks the clock, so an interruption is harmless
	}
}
