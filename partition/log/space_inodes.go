package log

import (
	"sync"
	"time"
)

// A small write can need many inodes: one record to each partition can roll every log and add a segment to every index.
// Most of those files are created later, in the background. So they count as used when they are admitted, and the count
// decays over the next seconds, as the file system starts to report them. Some files count twice meanwhile, so this
// count only delays other files and never rejects a producer.
const (
	filesPerLog        = 3 // its directory, metadata and leader epochs
	filesPerSegment    = 4 // the batches, two indexes and a producer snapshot
	filesPerIndexBatch = 2 // its segment, and the result of a merge
)

// headroom is the free inodes that a creator of files must leave.
type headroom struct {
	reserves float64 // in multiples of the reserve
	files    int64   // in addition
}

var (
	indexHeadroom  = headroom{reserves: 1.25}
	expiryHeadroom = headroom{reserves: 0.5} // for rolling an expired segment, whose files are freed only after the new ones exist
)

// tenantFiles estimates the files of each tenant's logs.
type tenantFiles struct {
	mu     sync.Mutex
	counts map[string]int64 // only of tenants that have logs
}

func (f *tenantFiles) add(tenant string, n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = map[string]int64{}
	}
	f.counts[tenant] += n
	if f.counts[tenant] == 0 {
		delete(f.counts, tenant)
	}
}

// rollHeadroom limits a tenant's logs to three quarters of the inodes that the other tenants leave, like budget.Share.
// Otherwise one tenant could block the rolls of all, and thereby their compaction and retention.
func (f *tenantFiles) rollHeadroom(tenant string) headroom {
	f.mu.Lock()
	defer f.mu.Unlock()
	if tenant == "" && len(f.counts) == 1 { // no other tenant needs room, but the indexes do
		return headroom{reserves: 2}
	}
	return headroom{reserves: indexHeadroom.reserves, files: f.counts[tenant] / 3}
}

// countFilesLocked charges the files of the log to its tenant.
func (l *Log) countFilesLocked() {
	files := int64(0)
	if !l.closed {
		files = int64(filesPerLog + filesPerSegment*len(l.list()))
	}
	l.dir.space.files.add(l.id.Tenant, files-l.countedFiles)
	l.countedFiles = files
}

// postponedLogInterval is the least time between two warnings about postponed rolls.
const postponedLogInterval = time.Minute

// admitFiles reports whether n more files leave the headroom, and if so counts them. A caller that
// then creates none must call returnFiles, or the retries of one client would delay the files of all.
func (d *Dir) admitFiles(n int64, h headroom) bool {
	expected := d.space.expectedFiles.Add(n)
	usage, err := d.Usage()
	if err != nil || usage.Inodes == 0 { // maintenance reports an error
		return true
	}
	freePart := float64(usage.FreeInodes-expected-h.files) / float64(usage.Inodes)
	if usage.FreeInodes-expected < usage.Inodes/2 && freePart*float64(usage.Total) < h.reserves*float64(d.space.reserve.Load()) {
		d.returnFiles(n)
		return false
	}
	return true
}

func (d *Dir) returnFiles(n int64) { d.space.expectedFiles.Add(-n) }

// forgetExpectedFiles runs once a second. The count is briefly negative if files are returned after that.
func (d *Dir) forgetExpectedFiles() {
	n := d.space.expectedFiles.Load()
	d.space.expectedFiles.Add(n*3/4 - n)
}

// rollIfInodesAllowLocked calls roll unless a new segment would leave less than the headroom.
func (l *Log) rollIfInodesAllowLocked(h headroom, roll func() error) (rolled bool, err error) {
	if !l.dir.admitFiles(filesPerSegment, h) {
		l.reportPostponedRoll()
		return false, nil
	}
	before := l.activeLocked()
	err = roll()
	rolled = l.activeLocked() != before
	if !rolled {
		l.dir.returnFiles(filesPerSegment)
	}
	return rolled, err
}

func (l *Log) reportPostponedRoll() {
	d := l.dir
	d.metrics.postponed.Inc()
	d.space.postponingUntil.Store(int64(d.elapsed() + postponedLogInterval))
	if suppressed, ok := d.space.postponedLog.Allow(d.started.Add(d.elapsed()), postponedLogInterval); ok {
		d.logger.Warn("too few free inodes are left for this tenant to roll a segment; delete data or add inodes",
			"path", d.path, "tenant", l.id.Tenant, "log", l.id.String(), "suppressed", suppressed)
	}
}

// postponesRolls reports whether a roll was postponed within about the last minute.
func (d *Dir) postponesRolls() bool { return int64(d.elapsed()) < d.space.postponingUntil.Load() }
