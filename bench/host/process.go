package host

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// ticksPerSecond is the unit of CPU times in /proc, USER_HZ. It is 100 wherever Go runs on Linux.
const ticksPerSecond = 100

// ProcessCPU is the CPU time that a process has used.
func ProcessCPU(pid int) (time.Duration, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The second field is the name in parentheses and may hold anything, so count from its end.
	_, after, ok := bytes.Cut(raw[max(bytes.LastIndexByte(raw, ')'), 0):], []byte(") "))
	fields := strings.Fields(string(after))
	if !ok || len(fields) < 13 {
		return 0, fmt.Errorf("/proc/%d/stat: %q is not understood", pid, raw)
	}
	return ticks(fields[11:13]) // utime, stime
}

// ioCalls returns how many read and write system calls a process has made.
func ioCalls(pid int) (calls int64, err error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(raw)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		if name == "syscr" || name == "syscw" {
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("/proc/%d/io: %w", pid, err)
			}
			calls += n
		}
	}
	return calls, nil
}

// MachineCPU sums the first line of /proc/stat without idle and iowait.
func MachineCPU() (time.Duration, error) {
	raw, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(raw), "\n")
	f := strings.Fields(line) // cpu user nice system idle iowait irq softirq steal
	if len(f) < 9 {
		return 0, fmt.Errorf("/proc/stat: %q is not understood", line)
	}
	return ticks([]string{f[1], f[2], f[3], f[6], f[7], f[8]})
}

func ticks(fields []string) (time.Duration, error) {
	sum := int64(0)
	for _, f := range fields {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("CPU time: %w", err)
		}
		sum += n
	}
	return time.Duration(sum) * (time.Second / ticksPerSecond), nil
}

// Memory is the resident set of a process, in bytes.
type Memory struct{ Now, Peak int64 }

// ReadMemory sums the memory of running processes.
func ReadMemory(pids ...int) (sum Memory, err error) {
	for _, pid := range pids {
		m, err := readMemory(pid)
		if err != nil {
			return sum, err
		}
		sum.Now, sum.Peak = sum.Now+m.Now, sum.Peak+m.Peak
	}
	return sum, nil
}

func readMemory(pid int) (Memory, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return Memory{}, err
	}
	var m Memory
	for line := range strings.Lines(string(raw)) {
		name, value, _ := strings.Cut(line, ":")
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		switch {
		case err != nil:
		case name == "VmRSS":
			m.Now = kib << 10
		case name == "VmHWM":
			m.Peak = kib << 10
		}
	}
	if m.Now == 0 {
		return m, fmt.Errorf("/proc/%d/status has no resident size: the process has ended", pid)
	}
	return m, nil
}

// IsRunnable reports whether a thread of a process is running or waiting for a core.
func IsRunnable(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	for _, path := range threads {
		raw, _ := os.ReadFile(path) // a thread that has ended is not runnable
		if bytes.HasPrefix(raw[bytes.LastIndexByte(raw, ')')+1:], []byte(" R")) {
			return true
		}
	}
	return false
}
