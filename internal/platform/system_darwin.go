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
