package log

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/budget"
	"github.com/chronik-stream/chronik/internal/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// Writers stop in this order as the disk fills up, and each resumes by itself:
//
//	free < reserve       producers, preallocation
//	free < reserve / 2   followers, compaction, new partitions
//	never                transaction markers, checkpoints, deletion
//
// Followers go on longer so that they can copy what a leader with the same free space has accepted. The last half is
// for the metadata log, without which nothing could be deleted.
//
// Free space is read once a second, and a fast writer fills a small reserve sooner. So writes are subtracted from the
// last reading, and one that comes near the reserve reads it again.

// space is the free space of a Dir. The zero value has no reserve.
type space struct {
	free    atomic.Int64 // at most what is free, unless other files have grown since the last reading
	reserve atomic.Int64
}

// checkSpace reads the free space. It rejects producers while that is below the reserve, and accepts them again when
// there is a quarter more, so that it does not flap.
func (d *Dir) checkSpace() error {
	if d.options.SoftFreeBytes < 0 {
		d.space.reserve.Store(0)
		return nil
	}
	usage, err := d.Usage()
	if err != nil {
		return err
	}
	limit := cmp.Or(d.options.SoftFreeBytes, budget.DiskReserve(usage.Total))
	d.space.free.Store(usage.Free)
	d.space.reserve.Store(limit)
	switch {
	case usage.Free < limit && d.full.CompareAndSwap(false, true):
		d.logger.Error("free space is below the limit; producers are refused",
			"path", d.path, "free_bytes", usage.Free, "limit_bytes", limit)
	case usage.Free >= limit+limit/4 && d.full.CompareAndSwap(true, false):
		d.logger.Info("there is free space again; producers are accepted", "path", d.path, "free_bytes", usage.Free)
	}
	return nil
}

// freeAfter subtracts a write of n bytes, and returns what is free after it, and the reserve.
func (d *Dir) freeAfter(n int64) (free, reserve int64) {
	if reserve = d.space.reserve.Load(); reserve == 0 || d.options.SoftFreeBytes < 0 {
		return 0, 0
	}
	if free = d.space.free.Add(-n); free < reserve && d.checkSpace() == nil { // maintenance reports an error
		free = d.space.free.Add(-n)
	}
	return free, reserve
}

// admitWrite fails with ErrDiskFull if n more bytes would leave less than half of the reserve.
func (d *Dir) admitWrite(n int64) error {
	if free, reserve := d.freeAfter(n); free < reserve/2 {
		d.metrics.diskFull.Inc()
		return fmt.Errorf("%w: the rest is reserved for the metadata log; delete data or enlarge the disk", ErrDiskFull)
	}
	return nil
}

// admitAppend is admitWrite for batches. Readers wait for transaction markers, so those are always admitted.
func (d *Dir) admitAppend(batches []byte, o AppendOptions) error {
	if o.Decided || o.Replicated && onlyMarkers(batches) {
		return nil
	}
	return d.admitWrite(int64(len(batches)))
}

func onlyMarkers(batches []byte) bool {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil || !b.IsControl() {
			return false
		}
		batches = rest
	}
	return true
}

// mayPreallocate reports whether n bytes can be set aside without getting producers rejected. If not, the segment
// grows as it is written.
func (d *Dir) mayPreallocate(n int64) bool {
	free, reserve := d.freeAfter(n)
	return free >= reserve+reserve/4
}

// newLogBytes is what the directory and the first files of a partition take.
const newLogBytes = 32 << 10

// cleanerFS is the file system of a Dir on which compaction stops at the reserve.
type cleanerFS struct {
	vfs.FS
	dir *Dir
}

// OpenFile implements vfs.FS.
func (c cleanerFS) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag)
	if err != nil || !strings.HasSuffix(name, logSuffix+cleanedSuffix) {
		return f, err
	}
	return admittedFile{f, c.dir}, nil
}

type admittedFile struct {
	vfs.File
	dir *Dir
}

// WriteAt implements vfs.File.
func (f admittedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.dir.admitWrite(int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}
