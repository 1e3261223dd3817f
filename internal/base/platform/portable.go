//go:build !linux || portable

package platform

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"time"
)

// HasProc says whether the system has /proc.
const HasProc = false

// SyncData makes the bytes and the length of a file durable. On macOS, Go uses F_FULLFSYNC, which flushes the disk's cache.
func SyncData(f *os.File) error { return f.Sync() }

// Preallocate is not supported. Like any other call, it fails if the file is closed.
func Preallocate(f *os.File, _ int64) error {
	_, err := f.Stat()
	return cmp.Or(err, errors.ErrUnsupported)
}

// PunchHole is not supported.
func PunchHole(*os.File, int64, int64) error { return errors.ErrUnsupported }

// StartWriteback does nothing.
func StartWriteback(*os.File, int64, int64) {}

// LowerThreadPriority does nothing, because a nice value would apply to the whole process.
func LowerThreadPriority(int) bool { return false }

// SetTimerSlack does nothing.
func SetTimerSlack(time.Duration) {}

// Executable returns the path of the running program.
func Executable() (string, error) { return os.Executable() }

// ShortPath returns a short path to a directory: a symbolic link that only this user can follow or replace. It is valid
// until done is called.
func ShortPath(dir string) (short string, done func() error, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return "", nil, err
	}
	private, err := os.MkdirTemp("/tmp", "chronik") // $TMPDIR is a long path on macOS
	if err != nil {
		return "", nil, err
	}
	short = filepath.Join(private, "dir")
	if err := os.Symlink(dir, short); err != nil {
		return "", nil, errors.Join(err, os.Remove(private))
	}
	return short, func() error { return errors.Join(os.Remove(short), os.Remove(private)) }, nil
}

// SyncFileSystem is not supported.
func SyncFileSystem(*os.File) error { return errors.ErrUnsupported }
