package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"syscall"
	"time"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/platform"
)

// tuneRuntime tunes Go's runtime for a broker. GOMAXPROCS, GOGC and GOMEMLIMIT in the environment take precedence.
//
//   - A goroutine that waits for the disk keeps its P until the runtime notices. With one P per core, two syncs block
//     all requests, and a busy indexer blocks them for 10 ms at a time. With more Ps, the kernel gives the cores to the
//     threads that can use them.
//   - The live heap is some ten megabytes, since the page cache holds the records. To collect it less often costs little
//     memory and saves a third of the CPU of indexing. The limit is for small containers, where that could be too much.
//     A node with much metadata collects sooner: see gcPercent.
//   - The runtime's monitor thread polls every 20 µs while any goroutine runs or waits for the disk, which is a large
//     share of the CPU of a quiet node. Timer slack makes it poll less often. Waits for I/O still end immediately.
func tuneRuntime() {
	platform.SetTimerSlack(500 * time.Microsecond)
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(8, 4*runtime.GOMAXPROCS(0)))
	}
	if os.Getenv("GOGC") == "" {
		followLiveHeap()
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(budget.OfProcess().HeapBytes())
	}
}

// gcPercent returns the GOGC for a live heap. Garbage may be four times a small heap, but of a large one, which is
// mostly metadata, that would be gigabytes. So it is at most 32 MiB and half the live heap.
func gcPercent(liveBytes uint64) int {
	const garbageBytes = 32 << 20
	return int(min(50+100*garbageBytes/max(liveBytes, 1), 400))
}

// followLiveHeap sets GOGC now, and again after each collection.
func followLiveHeap() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(gcPercent(live[0].Value.Uint64()))
	// The next collection finds this object unreachable. It holds a pointer, or it could share its memory with others.
	runtime.AddCleanup(new(*byte), func(struct{}) { followLiveHeap() }, struct{}{})
}

// abortOnCrash makes a panic or a fatal fault end the process with SIGABRT. Go's default is exit code 2, which here
// means a wrong configuration, so that a service manager would not restart the node. There is no core dump, because it
// would hold keys and passwords; GOTRACEBACK=crash in the environment allows one.
func abortOnCrash() {
	if os.Getenv("GOTRACEBACK") != "crash" {
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) // lowering a limit cannot fail
		debug.SetTraceback("crash")
	}
}
