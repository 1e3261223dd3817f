//go:build !portable

package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// HasProc says whether the system has /proc.
const HasProc = true

// SyncData makes the bytes and the length of a file durable.
func SyncData(f *os.File) error {
	return retryEINTR("fdatasync", f, func(fd int) error { return unix.Fdatasync(fd) })
}

// Preallocate reserves disk space for [0, size) without changing the file's length. Where that is not possible, the
// error matches errors.ErrUnsupported.
func Preallocate(f *os.File, size int64) error {
	return retryEINTR("fallocate", f, func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, size) })
}

// PunchHole releases the disk space of a range, which then reads as zeros. Where that is not possible, the error matches
// errors.ErrUnsupported.
func PunchHole(f *os.File, off, n int64) error {
	const mode = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	return retryEINTR("fallocate", f, func(fd int) error { return unix.Fallocate(fd, mode, off, n) })
}

// retryEINTR repeats a call that a signal interrupted before it did anything.
func retryEINTR(op string, f *os.File, call func(fd int) error) error {
	for {
		switch err := call(int(f.Fd())); {
		case err == nil:
			return nil
		case !errors.Is(err, unix.EINTR):
			return &fs.PathError{Op: op, Path: f.Name(), Err: err}
		}
	}
}

// StartWriteback asks the kernel to start writing a range of a file to the disk, and does not wait.
func StartWriteback(f *os.File, off, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
}

// LowerThreadPriority raises the nice value of the calling thread, and reports whether that changed it.
func LowerThreadPriority(nice int) bool {
	self := unix.Gettid()
	now, err := unix.Getpriority(unix.PRIO_PROCESS, self) // 20 minus the nice value, so that it is never negative
	return err == nil && 20-now < nice && unix.Setpriority(unix.PRIO_PROCESS, self, nice) == nil
}

// SetTimerSlack lets the kernel wake each thread of this process up to slack after its timeout. It keeps a slack that
// the service manager has set, and does nothing in a binary that is linked with cgo.
func SetTimerSlack(slack time.Duration) {
	const kernelDefault = 50 * time.Microsecond
	current, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err == nil && time.Duration(current) == kernelDefault {
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0)
	}
}

// Executable returns a path that starts the running program, even if a new release has replaced its file.
func Executable() (string, error) { return "/proc/self/exe", nil }

// ShortPath returns a short path to a directory. It is valid until done is called.
func ShortPath(dir string) (short string, done func() error, err error) {
	f, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d", f.Fd()), f.Close, nil
}

// SyncFileSystem commits the whole file system that holds f.
func SyncFileSystem(f *os.File) error { return retryEINTR("syncfs", f, unix.Syncfs) }
