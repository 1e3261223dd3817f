package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Quota is an FS whose Usage also shows a limit that statfs hides, such as a user's quota, a btrfs qgroup or that of an NFS
// server. If a write fails for lack of space, and a small probe does too, it takes what the directory holds at that moment as
// the size of the disk. The node's reserve, ballast and retention then work as on a disk of that size. It forgets the limit
// when a probe finds more room than the limit leaves.
type Quota struct {
	FS
	dir string

	suspect atomic.Bool // a write has failed, or there has been none yet
	shrunk  atomic.Bool // a file was removed or truncated since used was counted

	mu               sync.Mutex // guards the fields below; held during I/O
	limit, used      int64      // limit is 0 while there is none
	recount, reprobe time.Time
}

const (
	probeBytes    = 4 << 20
	maxProbeBytes = 1 << 30
	probeEvery    = 5 * time.Second
)

// WatchQuota returns a Quota for the files below dir.
func WatchQuota(fsys FS, dir string) *Quota {
	q := &Quota{FS: fsys, dir: dir}
	q.suspect.Store(true)
	return q
}

// Usage implements FS.
func (q *Quota) Usage(name string) (Usage, error) {
	u, err := q.FS.Usage(name)
	if err != nil {
		return u, err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.suspect.Swap(false) && u.Free >= 2*probeBytes && !q.fits(probeBytes) {
		q.count()
		q.limit = max(q.used, probeBytes)
		q.used = q.limit
		q.reprobe = time.Now().Add(probeEvery)
	}
	if q.limit == 0 {
		return u, nil
	}
	if q.shrunk.Load() || time.Now().After(q.recount) {
		q.count()
	}
	free := max(q.limit-q.used, 0)
	if q.limit == probeBytes { // the directory holds next to nothing, and others use the quota
		free = 0
	}
	if free < q.limit/8 && time.Now().After(q.reprobe) {
		q.reprobe = time.Now().Add(probeEvery)
		if q.fits(min(free+q.limit/8, maxProbeBytes) + probeBytes) {
			q.limit = 0
			return u, nil
		}
	}
	u.Total = min(u.Total, q.limit)
	u.Free = min(u.Free, free)
	return u, nil
}

// fits reports whether n more bytes can be allocated. Only a lack of space counts against that.
func (q *Quota) fits(n int64) bool {
	name := filepath.Join(q.dir, "room"+TempSuffix)
	f, err := q.FS.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_TRUNC)
	if err == nil {
		err = errors.Join(f.Preallocate(n), f.Close(), q.FS.Remove(name))
	}
	return !NoSpace(err)
}

// count reuses its result for ten times as long as it took.
func (q *Quota) count() {
	began := time.Now()
	q.shrunk.Store(false)
	q.used = q.sizeOf(q.dir)
	q.recount = time.Now().Add(10 * time.Since(began))
}

// sizeOf skips what cannot be read, which has usually just been removed.
func (q *Quota) sizeOf(dir string) (bytes int64) {
	entries, _ := q.FS.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			bytes += q.sizeOf(filepath.Join(dir, e.Name()))
		} else if info, err := e.Info(); err == nil {
			bytes += allocated(info)
		}
	}
	return bytes
}

func allocated(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return st.Blocks * 512
	}
	return info.Size()
}

func (q *Quota) note(err error) error {
	if err != nil && NoSpace(err) {
		q.suspect.Store(true)
	}
	return err
}

// OpenFile implements FS.
func (q *Quota) OpenFile(name string, flag int) (File, error) {
	f, err := q.FS.OpenFile(name, flag)
	if err != nil {
		return nil, q.note(err)
	}
	if real, ok := f.(OSFile); ok {
		return quotaOSFile{quotaFile{f, q}, real}, nil
	}
	return quotaFile{f, q}, nil
}

// MkdirAll implements FS.
func (q *Quota) MkdirAll(name string) error { return q.note(q.FS.MkdirAll(name)) }

// Remove implements FS.
func (q *Quota) Remove(name string) error {
	defer q.shrunk.Store(true)
	return q.FS.Remove(name)
}

// RemoveAll implements FS.
func (q *Quota) RemoveAll(name string) error {
	defer q.shrunk.Store(true)
	return q.FS.RemoveAll(name)
}

type quotaFile struct {
	File
	q *Quota
}

type quotaOSFile struct {
	quotaFile
	OSFile
}

func (f quotaFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	return n, f.q.note(err)
}

func (f quotaFile) Truncate(size int64) error {
	defer f.q.shrunk.Store(true)
	return f.q.note(f.File.Truncate(size))
}

func (f quotaFile) Sync() error                  { return f.q.note(f.File.Sync()) }
func (f quotaFile) Preallocate(size int64) error { return f.q.note(f.File.Preallocate(size)) }
