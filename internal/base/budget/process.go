package budget

import (
	"io/fs"
	"math"
	"os"
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// heapPercent is the part of a process's memory that its Go heap may use. The rest is for stacks, socket buffers,
// mapped index files and the page cache, which a cgroup also counts.
const heapPercent = 70

// Process holds the limits that the operating system sets for this process.
type Process struct {
	MemoryBytes int64
	CPUs        int // a CPU quota is rounded up
	Descriptors int
}

// OfProcess returns the limits of the running process. Memory is the lowest of the machine's, the limit of the
// process's cgroup or a parent, three quarters of RLIMIT_DATA, and what GOMEMLIMIT implies.
func OfProcess() Process {
	p := Process{MemoryBytes: math.MaxInt64, CPUs: runtime.NumCPU()}
	if size, err := platform.MemoryBytes(); err == nil {
		p.MemoryBytes = size
	}
	// RLIMIT_DATA counts address space, which the heap never returns: large buffers leave gaps of a third of its size.
	p.MemoryBytes = min(p.MemoryBytes, rlimit(unix.RLIMIT_DATA)/4*3)
	p.Descriptors = int(min(rlimit(unix.RLIMIT_NOFILE), math.MaxInt32)) // Go has raised the soft limit to the hard one
	p = p.withinCgroup(os.DirFS("/"))
	if heap := debug.SetMemoryLimit(-1); heap < p.HeapBytes() {
		p.MemoryBytes = heap / heapPercent * 100
	}
	return p
}

// HeapBytes is the soft limit for the Go heap that fits the process.
func (p Process) HeapBytes() int64 { return p.MemoryBytes / 100 * heapPercent }

// withinCgroup lowers p to the limits of the process's cgroups, as the files below root state them.
func (p Process) withinCgroup(root fs.FS) Process {
	for _, dir := range cgroupDirs(root, "memory") {
		// Above memory.high the kernel throttles the process so hard that it misses its heartbeats.
		for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			if limit := readNumbers(root, dir, file); len(limit) == 1 {
				p.MemoryBytes = min(p.MemoryBytes, limit[0])
			}
		}
	}
	for _, dir := range cgroupDirs(root, "cpu") {
		quota := readNumbers(root, dir, "cpu.max") // quota and period
		if quota == nil {
			quota = append(readNumbers(root, dir, "cpu.cfs_quota_us"), readNumbers(root, dir, "cpu.cfs_period_us")...)
		}
		if len(quota) == 2 {
			p.CPUs = int(min(int64(p.CPUs), (quota[0]-1)/quota[1]+1))
		}
	}
	return p
}

// rlimit returns the soft limit of a resource, or the largest int64 if there is none.
func rlimit(resource int) int64 {
	var limit unix.Rlimit
	if unix.Getrlimit(resource, &limit) != nil {
		return math.MaxInt64
	}
	return int64(min(limit.Cur, math.MaxInt64))
}
