package log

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

// admitFiles reports whether n more files leave that many reserves of inodes free, and if so counts them.
func (d *Dir) admitFiles(n int64, reserves float64) bool {
	usage, err := d.Usage()
	if err != nil || usage.Inodes == 0 { // maintenance reports an error
		return true
	}
	freePart := float64(usage.FreeInodes-d.space.expectedFiles.Add(n)) / float64(usage.Inodes)
	if freePart < 0.5 && freePart*float64(usage.Total) < reserves*float64(d.space.reserve.Load()) {
		d.space.expectedFiles.Add(-n)
		return false
	}
	return true
}

// forgetExpectedFiles runs once a second.
func (d *Dir) forgetExpectedFiles() {
	d.space.expectedFiles.Add(-(d.space.expectedFiles.Load() + 3) / 4)
}
