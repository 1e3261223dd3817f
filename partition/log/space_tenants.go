package log

import (
	"fmt"

	"github.com/chronik-stream/chronik/internal/base/vfs"
)

// sharedPart reserves the last tenth of the disk for the smaller tenants. When free space falls below it, the producers
// of heavy tenants are rejected. Their replication, indexing and compaction stop a little later, so that they can
// process what was already accepted.
const sharedPart = 10

var errTenantShare = fmt.Errorf("%w: the rest is kept for tenants that store less; delete data or enlarge the disk",
	ErrDiskFull)

// findHeavyTenants finds the tenants that use more of this disk than the average tenant. It exempts those that use less
// than the remaining free space, because they did not fill the disk.
func (d *Dir) findHeavyTenants(usage vfs.Usage) {
	sizes, total := map[string]int64{}, int64(0)
	for _, l := range d.openLogs() {
		size := l.footprint(usage)
		if _, counted := sizes[l.id.Tenant]; !counted && d.options.IndexBytes != nil && !usage.FewInodes {
			size += d.options.IndexBytes(l.id.Tenant)
		}
		sizes[l.id.Tenant], total = sizes[l.id.Tenant]+size, total+size
	}
	heavy := map[string]bool{}
	for tenant, size := range sizes {
		heavy[tenant] = size > max(total/int64(len(sizes)), usage.Free)
		if heavy[tenant] && !d.isHeavy(tenant) {
			d.logger.Warn("the disk is nearly full; rejecting the producers of a tenant that stores more than the average",
				"tenant", tenant, "tenant_bytes", size, "free_bytes", usage.Free, "few_inodes", usage.FewInodes)
		}
	}
	if before := d.space.heavy.Load(); before != nil && d.hasUnlinks() { // what a tenant has deleted still takes space
		for tenant, was := range *before {
			heavy[tenant] = heavy[tenant] || was
		}
	}
	d.space.heavy.Store(&heavy)
}

// footprint estimates the bytes that a log takes from usage.Free, through its blocks or through its inodes.
func (l *Log) footprint(usage vfs.Usage) int64 {
	const blockBytes = 4 << 10
	list := l.list()
	files := int64(filesPerLog + filesPerSegment*len(list))
	if usage.FewInodes {
		return files * (usage.Total / max(usage.Inodes, 1))
	}
	size := files*blockBytes/2 + int64(len(list))*l.producerCount.Load()*snapshotEntrySize
	for _, s := range list {
		size += max(s.size.Load(), s.preallocated)
	}
	return size
}

func (d *Dir) isHeavy(tenant string) bool {
	heavy := d.space.heavy.Load()
	return heavy != nil && (*heavy)[tenant]
}

// exceedsShare reports whether n more bytes of a tenant would take the space that is kept for the others.
func (d *Dir) exceedsShare(tenant string, n int64) bool {
	return d.isHeavy(tenant) && d.takesSharedSpace(n)
}

func (d *Dir) takesSharedSpace(n int64) bool {
	reserve := d.space.reserve.Load()
	return reserve > 0 && d.space.free.Load()-n < max(d.space.shared.Load()/2, reserve/5*8)
}

// admitCreation is admitWrite for a new log. A starting node does not know the heavy tenants yet, so it makes all new
// replicas wait. A replica that replaces a lost directory is exempt, because the node must report the loss.
func (l *Log) admitCreation() error {
	d := l.dir
	d.readFree()
	if d.untold() && l.id.Tenant != "" && l.lack == nil && d.takesSharedSpace(newLogBytes) {
		return errTenantShare
	}
	return l.admitWrite(newLogBytes)
}

// AdmitIndex reports whether the log's tenant may add n bytes to a search index on the same disk, and counts them.
// pending is what all indexes have been admitted and not written yet. The caller checks its other limits first.
func (l *Log) AdmitIndex(n, pending int64) bool {
	if l.dir.exceedsShare(l.id.Tenant, n+pending) || !l.dir.admitFiles(min(n, 1)*filesPerIndexBatch, indexHeadroom) {
		return false
	}
	l.dir.freeAfter(n)
	return true
}
