package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/chronik-stream/chronik/internal/base/platform"
)

// OS is the operating system's file system.
type OS struct{}

// OSFile is implemented by files of OS: it gives the descriptor to sendfile.
type OSFile interface{ OS() *os.File }

type osFile struct{ f *os.File }

// OpenFile implements FS.
func (OS) OpenFile(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag, 0o640)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// MkdirAll implements FS.
func (OS) MkdirAll(name string) error { return os.MkdirAll(name, 0o750) }

// ReadDir implements FS.
func (OS) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(name) }

// Stat implements FS.
func (OS) Stat(name string) (fs.FileInfo, error) { return os.Stat(name) }

// Rename implements FS.
func (OS) Rename(oldName, newName string) error { return os.Rename(oldName, newName) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// SyncDir implements FS.
func (OS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Lock implements FS.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o640)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrLocked
		}
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Usage implements FS.
func (OS) Usage(name string) (Usage, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(name, &st); err != nil {
		return Usage{}, &fs.PathError{Op: "statfs", Path: name, Err: err}
	}
	return usageOf(&st), nil
}

// usageOf reports a file system as being as full as its inode table, once half of the inodes are used. Otherwise small
// files could take the last inode while the reserve looks untouched. A file system that does not count inodes reports
// none at all, or more free ones than it has, or, with FUSE, only those in use.
func usageOf(st *unix.Statfs_t) Usage {
	u := Usage{Total: int64(st.Blocks) * int64(st.Bsize), Free: int64(st.Bavail) * int64(st.Bsize)}
	if int64(st.Files) <= 0 || st.Ffree > st.Files || st.Ffree == 0 && platform.IsFUSE(st) {
		return u
	}
	u.Inodes, u.FreeInodes = int64(st.Files), int64(st.Ffree)
	if free := int64(float64(u.Total) * float64(st.Ffree) / float64(st.Files)); st.Ffree < st.Files/2 && free < u.Free {
		u.Free, u.FewInodes = free, true
	}
	return u
}

func (f osFile) ReadAt(p []byte, off int64) (int, error)  { return f.f.ReadAt(p, off) }
func (f osFile) WriteAt(p []byte, off int64) (int, error) { return f.f.WriteAt(p, off) }
func (f osFile) Close() error                             { return f.f.Close() }
func (f osFile) Truncate(size int64) error                { return f.f.Truncate(size) }
func (f osFile) OS() *os.File                             { return f.f }

func (f osFile) Size() (int64, error) {
	st, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (f osFile) Sync() error { return platform.SyncData(f.f) }

func (f osFile) Preallocate(size int64) error {
	if err := platform.Preallocate(f.f, size); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// StartWriteback asks the kernel to start writing a range of a file to the disk. It is only a hint: it does not wait, so
// it leaves the error of a failed write to the next Sync.
func StartWriteback(f File, off, n int64) {
	if file, ok := f.(OSFile); ok {
		platform.StartWriteback(file.OS(), off, n)
	}
}

// CommitDeletions tries to make the space of deleted files available on the file system that holds name. btrfs returns it only
// with its next commit, up to 30 s later.
func CommitDeletions(fsys FS, name string) {
	f, err := fsys.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return
	}
	defer f.Close()
	if file, ok := f.(OSFile); ok {
		_ = platform.SyncFileSystem(file.OS()) // each file's own sync reports a failed write
	}
}
