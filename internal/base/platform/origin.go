package platform

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// Origin tells a data directory from its copies. A copy of the files changes both fields. Ordinary operations change at most one:
// some file systems number their inodes again at each mount, and without birth times a chown looks like a birth.
type Origin struct {
	Inode string // of the log directory
	Birth string // of meta.properties
}

// OriginOf returns the zero value for a directory that has not been used.
func OriginOf(dataDir string) Origin {
	info, err := os.Stat(filepath.Join(dataDir, "log"))
	if err != nil {
		return Origin{}
	}
	return Origin{
		Inode: strconv.FormatUint(info.Sys().(*syscall.Stat_t).Ino, 10),
		Birth: strconv.FormatInt(birth(filepath.Join(dataDir, "meta.properties")), 10),
	}
}

// IsCopyOf reports whether a directory is known to be a copy of the one that had the earlier origin.
func (o Origin) IsCopyOf(earlier Origin) bool {
	return o.Inode != "" && earlier.Inode != "" && o.Inode != earlier.Inode && o.Birth != earlier.Birth
}
