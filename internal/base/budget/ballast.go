package budget

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// Ballast is disk space that a node holds in files without content. DiskReserve only stops the node's own writers, so
// another program can still take the last byte. The node then deletes a few of these files before a write without which it
// could not start, keep its metadata or free space.
//
// It gives up only what the next write needs, because the other program may take that space too. The metadata log gets
// only half of the files, so that the others are left for a restart and for retention. Deleting a file also frees an
// inode. A nil Ballast holds nothing.
type Ballast struct {
	fs        vfs.FS
	dir       string
	fileBytes int64

	insisting sync.Mutex // held during the retries of Insist; comes before mu

	mu        sync.Mutex // guards the fields below; held during I/O
	files     int        // the files named 0 to files-1 exist
	allocated int        // of those, in this run: a copy of the directory has the files without their space
	// unseen is the space of deleted files that statfs has not shown. It counts as free until unseenUntil, or a failed write.
	unseen      int64
	unseenUntil time.Time
}

const (
	ballastFiles    = 16
	maxBallastBytes = 32 << 20
	ballastPart     = 64 // of the disk
	unseenFor       = time.Minute
)

// OpenBallast finds the files of an earlier run in dir, and makes room for the start of a node. It creates nothing.
func OpenBallast(fsys vfs.FS, dir string) *Ballast {
	usage, err := fsys.Usage(filepath.Dir(dir))
	if err != nil || usage.Total == 0 {
		return nil
	}
	b := &Ballast{fs: fsys, dir: dir, fileBytes: min(usage.Total/ballastPart, maxBallastBytes) / ballastFiles}
	for b.files < ballastFiles && !vfs.Missing(fsys, b.path(b.files)) {
		b.files++
	}
	b.release(4*b.fileBytes, 0)
	return b
}

func (b *Ballast) path(file int) string { return filepath.Join(b.dir, strconv.Itoa(file)) }

// ReleaseForMetadata makes room for n bytes in the metadata log, as far as it can.
func (b *Ballast) ReleaseForMetadata(n int64) {
	if b != nil {
		b.release(n+b.fileBytes, ballastFiles/2)
	}
}

// WriteMetadata makes room for n bytes, and calls write. If that lacks space all the same, it gives up one more file and tries
// again.
func (b *Ballast) WriteMetadata(n int64, write func() error) error {
	b.ReleaseForMetadata(n)
	for {
		if err := write(); b == nil || !vfs.NoSpace(err) || !b.releaseOne(ballastFiles/2) {
			return err
		}
	}
}

func (b *Ballast) releaseOne(kept int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.files <= kept || !b.removeLocked() {
		return false
	}
	b.unseen = min(b.unseen, b.fileBytes)
	vfs.CommitDeletions(b.fs, b.dir)
	return true
}

func (b *Ballast) removeLocked() bool {
	if b.fs.Remove(b.path(b.files-1)) != nil {
		return false
	}
	b.files--
	b.allocated = min(b.allocated, b.files)
	return true
}

// keptForRestart is the number of files that only a start may release.
const keptForRestart = 2

// Spare returns the bytes that ReleaseForDeletion can release.
func (b *Ballast) Spare() int64 {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(max(b.files-keptForRestart, 0)) * b.fileBytes
}

// ReleaseForDeletion makes room for a write of n bytes that leads to more free space, and reports whether there is room.
// It releases nothing for a write that would not fit anyway.
func (b *Ballast) ReleaseForDeletion(n int64) bool {
	if b == nil {
		return false
	}
	usage, err := b.fs.Usage(filepath.Dir(b.dir))
	if err != nil || usage.Free+b.Spare() < n {
		return false
	}
	return b.release(n+b.fileBytes, keptForRestart) >= n
}

// release deletes files until wanted bytes are free or only kept files are left, and returns the free bytes.
func (b *Ballast) release(wanted int64, kept int) (free int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unseen > 0 && time.Now().After(b.unseenUntil) {
		b.unseen = 0
	}
	usage, err := b.fs.Usage(filepath.Dir(b.dir))
	for err == nil && usage.Free+b.unseen < wanted && b.files > kept {
		before, allocated := usage.Free, b.allocated >= b.files
		if !b.removeLocked() {
			break
		}
		usage, err = b.fs.Usage(filepath.Dir(b.dir))
		if err == nil && usage.Free <= before {
			vfs.CommitDeletions(b.fs, b.dir)
			usage, err = b.fs.Usage(filepath.Dir(b.dir))
		}
		if allocated && usage.Free <= before {
			b.unseen += b.fileBytes
			b.unseenUntil = time.Now().Add(unseenFor)
		}
	}
	return usage.Free + b.unseen
}

// Refill takes back space, as long as half of the disk's reserve stays free.
func (b *Ballast) Refill() error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.allocated < ballastFiles {
		usage, err := b.fs.Usage(filepath.Dir(b.dir))
		if err != nil || usage.Free-b.fileBytes < DiskReserve(usage.Total)/2 {
			return err
		}
		if err := b.fs.MkdirAll(b.dir); err != nil {
			return err
		}
		f, err := b.fs.OpenFile(b.path(b.allocated), os.O_CREATE|os.O_RDWR)
		if err != nil {
			return err
		}
		b.files = max(b.files, b.allocated+1)
		if err := errors.Join(f.Preallocate(b.fileBytes), f.Close()); err != nil {
			return err
		}
		b.allocated++
		b.unseen = 0
	}
	return nil
}
