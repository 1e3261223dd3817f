package indexer

import (
	"runtime"
	runtimemetrics "runtime/metrics"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	leastShare   = 0.05 // the fraction of the configured share that always remains, so that the index can catch up
	recoverShare = 0.05 // regained each second once requests no longer wait
	gcLimit      = 0.25 // part of the CPU that the garbage collector may take before indexing yields

	// background is the CPU time that Bleve's goroutines, which write and merge segments, use per second of a batch.
	background = 0.8
)

// cpuShare is how much of the CPU indexing may use. The queue enforces it.
type cpuShare struct {
	settings  func() Settings
	cpus      int       // of the process
	collector collector // used only by Keeper.watch

	mu     sync.Mutex
	factor float64 // the remaining fraction of the configured share, [leastShare, 1]
}

// left returns the fraction of the configured share that is available now. It is below 1 while producers have to wait.
func (b *cpuShare) left() float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.factor
}

func newCPUShare(settings func() Settings) *cpuShare {
	return &cpuShare{settings: settings, cpus: runtime.NumCPU(), factor: 1}
}

// cores is how many cores indexing may keep busy now.
func (b *cpuShare) cores() float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.factor * float64(b.settings().CPUPercent) / 100 * max(1, float64(b.cpus)/2)
}

// meter measures the CPU time of one goroutine's work as its elapsed time, capped by the CPU time of the whole process.
// The cap avoids charging indexing for waiting on a busy machine.
func (k *Keeper) meter() (used func() time.Duration) {
	began, cpu := k.opt.Now(), cpuTime()
	return func() time.Duration {
		return max(0, min(k.opt.Now().Sub(began), cpuTime()-cpu))
	}
}

// Upper bounds of the work that other goroutines do while a batch waits for them.
const (
	maxBatchCost = time.Millisecond
	maxDocCost   = 100 * time.Microsecond
	maxByteCost  = time.Microsecond
)

// batchMeter is like meter, for f's next time slice, on a goroutine that is locked to its thread. In a busy process,
// meter also counts other work, so one record could cause a pause of seconds. The result is therefore also bounded by
// this thread's CPU time and the size of the batch.
func (k *Keeper) batchMeter(f *feed) (used func() time.Duration) {
	whole, thread := k.meter(), threadTime()
	return func() time.Duration {
		others := maxBatchCost + time.Duration(f.docs)*maxDocCost + time.Duration(f.bytes)*maxByteCost
		return min(whole(), threadTime()-thread+others)
	}
}

// cpuTime returns the CPU time that the process has used, and threadTime that of the calling thread.
func cpuTime() time.Duration    { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }
func threadTime() time.Duration { return readClock(unix.CLOCK_THREAD_CPUTIME_ID) }

func readClock(clock int32) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(clock, &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// adjust is called once a second: the share halves while the broker's requests wait or the garbage collector takes a
// large part of the CPU, and recovers slowly. It reports whether it had to yield.
func (b *cpuShare) adjust(waited time.Duration, collecting float64) (yields bool) {
	limit := b.settings().Yield
	b.mu.Lock()
	defer b.mu.Unlock()
	if waited > limit || collecting > gcLimit {
		b.factor = max(leastShare, b.factor/2)
		return true
	}
	b.factor = min(1, b.factor+recoverShare)
	return false
}

// collector watches the garbage collector.
type collector struct{ gc, cpu float64 } // CPU seconds at the last call

// part returns the collector's share of the CPU since the last call, excluding its work on idle cores.
func (c *collector) part() float64 {
	s := []runtimemetrics.Sample{
		{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/cpu/classes/gc/mark/idle:cpu-seconds"}, {Name: "/cpu/classes/total:cpu-seconds"},
	}
	runtimemetrics.Read(s)
	gc, cpu := s[0].Value.Float64()-s[1].Value.Float64(), s[2].Value.Float64()
	part := 0.0
	if cpu > c.cpu {
		part = (gc - c.gc) / (cpu - c.cpu)
	}
	c.gc, c.cpu = gc, cpu
	return part
}
