package budget

import (
	"errors"
	"fmt"
	"sync"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// ErrDiskReserve is returned for a write that would use the disk reserve.
var ErrDiskReserve = errors.New("free disk space is at the reserve; delete data or enlarge the disk")

// DiskReserve returns the free space that is kept for the metadata log and for deletions, on a disk of total bytes.
func DiskReserve(total int64) int64 { return min(total/20, 512<<20) }

// RoomForCopies returns the bytes that reassignments may put on a disk, which may be negative. They leave twice the reserve,
// so that they never get a producer rejected.
func RoomForCopies(free, total int64) int64 { return free - 2*DiskReserve(total) }

// PromiseDisk sets the free space that the metadata needs for its next snapshots, in addition to the reserve.
func (n *Node) PromiseDisk(bytes int64) { n.promised.Store(bytes) }

// PromisedDisk returns that space, which writers must count as used. It is 0 for a nil Node.
func (n *Node) PromisedDisk() int64 {
	if n == nil {
		return 0
	}
	return n.promised.Load()
}

// SetIndexBytes publishes the size of each tenant's search indexes on this node. It does nothing on a nil Node.
func (n *Node) SetIndexBytes(byTenant map[string]int64) {
	if n != nil {
		n.indexBytes.Store(&byTenant)
	}
}

// IndexBytes returns the last published size of a tenant's search indexes.
func (n *Node) IndexBytes(tenant string) int64 {
	if byTenant := n.indexBytes.Load(); byTenant != nil {
		return (*byTenant)[tenant]
	}
	return 0
}

// Disk admits background writes to one file system. They stop where producers resume, a quarter above the reserve, so
// that background work alone never gets a producer rejected. A nil Disk has no limit.
type Disk struct {
	usage    func() (vfs.Usage, error)
	reporter *Reporter

	mu      sync.Mutex // guards pending
	pending int64      // admitted, and perhaps not written yet
}

// NewDisk returns the Disk of the file system whose size and free space measure returns.
func (n *Node) NewDisk(resource string, measure func() (vfs.Usage, error)) *Disk {
	usage := func() (vfs.Usage, error) {
		u, err := measure()
		u.Free = max(u.Free-n.PromisedDisk(), 0)
		return u, err
	}
	gauge := func(of func(vfs.Usage) int64) func() int64 {
		return func() int64 {
			u, _ := usage() // after an error the gauge is 0
			return of(u)
		}
	}
	return &Disk{usage: usage, reporter: n.NewReporter(resource, gauge(diskLimit), gauge(diskUsed))}
}

func diskLimit(u vfs.Usage) int64 { return u.Total - DiskReserve(u.Total)/4*5 }
func diskUsed(u vfs.Usage) int64  { return u.Total - u.Free }

// Reserve admits a write of n bytes, or fails with ErrDiskReserve. The caller calls done once they are written.
func (d *Disk) Reserve(n int64) (done func(), err error) {
	if d == nil {
		return func() {}, nil
	}
	usage, err := d.usage()
	if err != nil {
		return nil, fmt.Errorf("read free disk space: %w", err)
	}
	d.mu.Lock()
	limit, used := diskLimit(usage), diskUsed(usage)+d.pending
	fits := used+n <= limit
	if fits {
		d.pending += n
	}
	d.mu.Unlock()
	if !fits {
		d.reporter.Report(&ExceededError{
			Resource: d.reporter.resource, Requested: n, Held: used, Share: limit, Limit: limit,
		})
		return nil, ErrDiskReserve
	}
	return func() { d.done(n) }, nil
}

// Check is Reserve for a write that is small, or already counted by the caller.
func (d *Disk) Check(n int64) error {
	done, err := d.Reserve(n)
	if err == nil {
		done()
	}
	return err
}

// Reject reports a write of n bytes that exceeds its tenant's share of the disk, and returns ErrDiskReserve.
func (d *Disk) Reject(tenant string, n int64) error {
	if d != nil {
		d.reporter.Report(&ExceededError{Resource: d.reporter.resource, Tenant: tenant, Requested: n})
	}
	return ErrDiskReserve
}

func (d *Disk) done(n int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending -= n
}
