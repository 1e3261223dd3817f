package log

import "time"

// The size of a write says nothing about its inodes: one small record to each partition can roll every log and add a
// segment to every index. Most of those files are created later, in the background. So they count as used from their
// admission, and are forgotten over the next seconds, by when the file system shows them. Meanwhile some count twice,
// which is why the count only delays other files, and never rejects a producer.
const (
	filesPerSegment    = 4 // the batches, two indexes and a producer snapshot
	filesPerIndexBatch = 2 // its segment, and the result of a merge
)

// The inodes that each creator of files leaves free, in multiples of the reserve.
const (
	rollReserves   = 2
	indexReserves  = 1.25
	expiryReserves = 0.5 // of an active segment, whose files go only after those of the next one have come
)

// postponedLogInterval is the least time between two warnings about postponed rolls.
const postponedLogInterval = time.Minute

// admitFiles reports whether n more files leave that many reserves of inodes free, and if so counts them. A caller that
// then creates none must call returnFiles, or the retries of one client would delay the files of all.
func (d *Dir) admitFiles(n int64, reserves float64) bool {
	expected := d.space.expectedFiles.Add(n)
	usage, err := d.Usage()
	if err != nil || usage.Inodes == 0 { // maintenance reports an error
		return true
	}
	freePart := float64(usage.FreeInodes-expected) / float64(usage.Inodes)
	if freePart < 0.5 && freePart*float64(usage.Total) < reserves*float64(d.space.reserve.Load()) {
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

// rollIfInodesAllowLocked calls roll unless a new segment would leave less than that many reserves of inodes free.
func (l *Log) rollIfInodesAllowLocked(reserves float64, roll func() error) (rolled bool, err error) {
	if !l.dir.admitFiles(filesPerSegment, reserves) {
		l.reportPostponedRoll()
		return false, nil
	}
	before := l.activeLocked()
	err = roll()
	if rolled = l.activeLocked() != before; !rolled {
		l.dir.returnFiles(filesPerSegment)
	}
	return rolled, err
}

func (l *Log) reportPostponedRoll() {
	d := l.dir
	d.metrics.postponed.Inc()
	now, due := int64(d.elapsed()), d.space.nextPostponedLog.Load()
	if now >= due && d.space.nextPostponedLog.CompareAndSwap(due, now+int64(postponedLogInterval)) {
		d.logger.Warn("the file system has few free inodes, so segments are not rolled; delete data or add inodes",
			"path", d.path, "log", l.id.String())
	}
}
