package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// settleDisk syncs the file system of dir.
func settleDisk(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close())
}

// dropFromCache evicts the clean pages of a file from the page cache. A missing file is ignored.
func dropFromCache(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// startPinned starts a process, on the first core if pin is set. A child inherits the affinity of the thread that forks
// it, and its Go runtime derives GOMAXPROCS from that.
func startPinned(pin bool, start func() error) error {
	if !pin {
		return start()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var mine, first unix.CPUSet
	first.Set(0)
	if err := unix.SchedGetaffinity(0, &mine); err != nil {
		return fmt.Errorf("read affinity: %w", err)
	}
	if err := unix.SchedSetaffinity(0, &first); err != nil {
		return fmt.Errorf("set affinity: %w", err)
	}
	return errors.Join(start(), unix.SchedSetaffinity(0, &mine))
}

// pinSelf moves all current and future threads of this process off the first core.
func pinSelf() error {
	n := runtime.NumCPU()
	if n < 2 {
		return errors.New("pinning needs two cores")
	}
	var rest unix.CPUSet
	for i := 1; i < n; i++ {
		rest.Set(i)
	}
	tasks, err := filepath.Glob("/proc/self/task/*")
	if err != nil {
		return err
	}
	for _, task := range tasks {
		tid, err := strconv.Atoi(filepath.Base(task))
		if err != nil {
			return err
		}
		if err := unix.SchedSetaffinity(tid, &rest); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("set affinity: %w", err)
		}
	}
	runtime.GOMAXPROCS(n - 1)
	return nil
}

// exactCPU is the CPU time of a process to the nanosecond. /proc has it in hundredths of a second.
func exactCPU(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the id that clock_getcpuclockid(3) gives
	return time.Duration(t.Nano()), err
}
