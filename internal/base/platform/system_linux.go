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

// birth returns when a file was created, in Unix ns, or 0 if that is unknown. Unlike the modification time, a copy cannot keep
// it. Where the file system does not record it, the time of the inode's last change takes its place.
func birth(path string) int64 {
	var x unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &x); err == nil && x.Mask&unix.STATX_BTIME != 0 {
		return x.Btime.Sec*1e9 + int64(x.Btime.Nsec)
	}
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0
	}
	return st.Ctim.Nano()
}
