// Package lowprio runs background work in low-priority threads or in short steps, so that it yields to requests.
package lowprio

import (
	"runtime"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// nice is the niceness of background threads. Under contention it gives them about a quarter of a core.
const nice = 5

// Enter locks the calling goroutine to a low-priority thread for the rest of its life, because only a privileged process
// can raise the priority again. Go's scheduler has no priorities, and would let a busy goroutine delay a produce request
// for 10 ms. If the kernel rejects the change, the goroutine keeps its priority. Calling Enter again has no effect.
//
// The goroutine must not hold a lock that requests need for long, because it can be descheduled at any time.
func Enter() {
	runtime.LockOSThread()
	if !platform.LowerThreadPriority(nice) {
		runtime.UnlockOSThread()
	}
}
