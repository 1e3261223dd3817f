package platform

import (
	"strings"

	"golang.org/x/sys/unix"
)

const getTermios, setTermios = unix.TIOCGETA, unix.TIOCSETA

// MemoryBytes returns the size of the machine's memory.
func MemoryBytes() (int64, error) {
	size, err := unix.SysctlUint64("hw.memsize")
	return int64(size), err
}

// BootID identifies the current boot of the kernel. It is empty if that is unknown.
func BootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}

// IsFUSE reports whether a process in user space serves a file system.
func IsFUSE(st *unix.Statfs_t) bool {
	return strings.Contains(unix.ByteSliceToString(st.Fstypename[:]), "fuse")
}

// birth returns when a file's inode last changed, in Unix ns, or 0 if that is unknown. On macOS a copy can keep the time of
// creation.
func birth(path string) int64 {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0
	}
	return st.Ctim.Nano()
}
