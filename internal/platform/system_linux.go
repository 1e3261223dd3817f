package platform

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const getTermios, setTermios = unix.TCGETS, unix.TCSETS

// MemoryBytes returns the size of the machine's memory.
func MemoryBytes() (int64, error) {
	var info unix.Sysinfo_t
	err := unix.Sysinfo(&info)
	return int64(info.Totalram) * int64(info.Unit), err
}

// BootID identifies the current boot of the kernel. It is empty if that is unknown.
func BootID() string {
	data, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// IsFUSE reports whether a process in user space serves a file system.
func IsFUSE(st *unix.Statfs_t) bool { return st.Type == unix.FUSE_SUPER_MAGIC }
