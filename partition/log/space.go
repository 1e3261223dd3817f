package log

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/lograte"
	"github.com/chronik-stream/chronik/internal/base/vfs"
	"github.com/chronik-stream/chronik/wire/record"
)

// Writers stop in this order as the disk fills up, and each resumes by itself:
//
//	free < 20 %          preallocation
//	free < 10 %          the writers of heavy tenants; see space_tenants.go
//	free < 2 * reserve   producer snapshots at the end of a log
//	free < reserve       producers
//	free < reserve / 2   followers, compaction, new partitions
//	never                markers of open transactions, checkpoints, deletion
//
// Followers stop later, so that they can replicate all that a leader with the same free space has accepted. The last
// half of the reserve is for the metadata log, which deleting a topic needs.
//
// Free space is read once a second, and a fast writer fills a small reserve sooner. So writes are subtracted from the
// last reading, and one that comes near the reserve reads it again.

// space is the free space of a Dir. The zero value has no reserve.
type space struct {
	free    atomic.Int64 // a lower bound, unless other files have grown since the last reading
	reserve atomic.Int64
	expired atomic.Int64                    // see Dir.ExpiredBytes
	shared  atomic.Int64                    // the free space that is kept for the smaller tenants
	heavy   atomic.Pointer[map[string]bool] // the tenants that may not use the shared space; nil while enough is free

	stuck, uncompacted atomic.Pointer[string] // see Dir.Full

	files           tenantFiles
	expectedFiles   atomic.Int64 // see space_inodes.go
	postponingUntil atomic.Int64 // a Dir.elapsed; see postponesRolls
	postponedLog    lograte.Gate

	preallocating sync.Mutex // held during I/O
}

// Full reports whether producers are rejected for lack of space. stuck says why retention or compaction cannot free the
// space of records that are due for deletion, and is empty if there are none.
func (d *Dir) Full() (full bool, stuck string) {
	for _, why := range []*string{d.space.stuck.Load(), d.space.uncompacted.Load()} {
		if why != nil {
			stuck = cmp.Or(stuck, *why)
		}
	}
	return d.full.Load(), stuck
}

// checkSpace reads the free space. It rejects producers while that is below the reserve, and accepts them again when
// there is a quarter more, so that it does not flap.
func (d *Dir) checkSpace() error {
	if d.options.SoftFreeBytes < 0 {
		d.space.reserve.Store(0)
		return nil
	}
	usage, err := d.unpromised()
	if err != nil {
		return err
	}
	limit := cmp.Or(d.options.SoftFreeBytes, budget.DiskReserve(usage.Total))
	d.space.free.Store(usage.Free)
	d.space.reserve.Store(limit)
	d.space.shared.Store(usage.Total / sharedPart)
	switch {
	case usage.Free < limit && d.full.CompareAndSwap(false, true):
		d.logger.Error("free space is below the limit; producers are refused",
			"path", d.path, "free_bytes", usage.Free, "limit_bytes", limit)
	case usage.Free >= limit+limit/4 && d.full.CompareAndSwap(true, false):
		d.logger.Info("there is free space again; producers are accepted", "path", d.path, "free_bytes", usage.Free)
	}
	if usage.Free >= usage.Total/sharedPart {
		d.space.heavy.Store(nil)
	} else if usage.Free >= limit || d.space.heavy.Load() == nil { // below the reserve, every write comes here
		d.findHeavyTenants(usage)
	}
	return nil
}

// freeAfter subtracts a write of n bytes, and returns what is free after it, and the reserve.
func (d *Dir) freeAfter(n int64) (free, reserve int64) {
	reserve = d.space.reserve.Load()
	if reserve == 0 || d.options.SoftFreeBytes < 0 {
		return 0, 0
	}
	free = d.space.free.Add(-n)
	near := free < reserve || free < d.space.shared.Load() && d.space.heavy.Load() == nil
	if near && d.checkSpace() == nil { // maintenance reports an error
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

// admitWrite is like Dir.admitWrite, but also checks the share of the log's tenant.
func (l *Log) admitWrite(n int64) error {
	if l.dir.exceedsShare(l.id.Tenant, n) {
		l.dir.metrics.diskFull.Inc()
		return errTenantShare
	}
	return l.dir.admitWrite(n)
}

// admitAppendLocked is admitWrite for batches. Markers that consumers may wait for are always admitted.
func (l *Log) admitAppendLocked(batches []byte, o AppendOptions) error {
	if o.awaited || o.Replicated && l.areAwaitedMarkersLocked(batches) {
		return nil
	}
	return l.admitWrite(int64(len(batches)))
}

func (l *Log) areAwaitedMarkersLocked(batches []byte) bool {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil || !b.IsControl() || !l.endsOpenTransactionLocked(b) {
			return false
		}
		batches = rest
	}
	return true
}

// mayPreallocate reports whether n bytes can be set aside without getting any tenant's producers rejected. If not, the
// segment grows as it is written.
func (d *Dir) mayPreallocate(n int64) bool {
	free, reserve := d.freeAfter(n)
	return reserve == 0 || free >= max(reserve+reserve/4, 2*d.space.shared.Load())
}

// preallocate reserves n bytes for the file of s if there is room. Calls are serialized, so that each sees the space
// that the previous one has taken.
func (d *Dir) preallocate(s *segment, f vfs.File, n int64) error {
	d.space.preallocating.Lock()
	defer d.space.preallocating.Unlock()
	if d.checkSpace() != nil || !d.mayPreallocate(n) {
		return nil
	}
	s.preallocated = n
	return f.Preallocate(n)
}

// truncate shortens a file, which can need space too.
func (d *Dir) truncate(f vfs.File, size int64) error {
	return d.options.Ballast.Insist(func() error { return f.Truncate(size) })
}

// newLogBytes is what the directory and the first files of a partition take.
const newLogBytes = 32 << 10

// snapshotBytes estimates the bytes that a log writes when its recovery point moves to its end.
const snapshotBytes = 16 << 10

// maySnapshot reports whether there is room to move a recovery point to the end of its log. That only shortens the next
// start, so it stops well before indexing and producers do.
func (d *Dir) maySnapshot() bool {
	d.readFree()
	free, reserve := d.freeAfter(snapshotBytes)
	return free >= 2*reserve
}

// readFree renews the estimate of the free space before files are created, whose cost in blocks and inodes depends on
// the file system.
func (d *Dir) readFree() {
	if usage, err := d.unpromised(); err == nil { // maintenance reports an error
		d.space.free.Store(usage.Free)
	}
}

// unpromised is Usage without the space that the metadata is going to need.
func (d *Dir) unpromised() (vfs.Usage, error) {
	usage, err := d.Usage()
	if promised := d.options.PromisedBytes; promised != nil {
		usage.Free = max(usage.Free-promised(), 0)
	}
	return usage, err
}

// cleanerFS is the file system for compaction. Its writes fail at the disk reserve, or when the tenant exceeds its
// share.
type cleanerFS struct {
	vfs.FS
	log *Log
}

// OpenFile implements vfs.FS.
func (c cleanerFS) OpenFile(name string, flag int) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag)
	if err != nil || !strings.HasSuffix(name, logSuffix+cleanedSuffix) {
		return f, err
	}
	return admittedFile{f, c.log}, nil
}

type admittedFile struct {
	vfs.File
	log *Log
}

// WriteAt implements vfs.File.
func (f admittedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.log.admitWrite(int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}
