package lowprio

import "time"

const (
	scanStep  = 256 // items; as many partitions take about a quarter of a millisecond
	scanPause = time.Millisecond
	// maxScanPauses bounds the delay of a scan's result.
	maxScanPauses = 100
)

// Scan splits a pass over many items into short steps. In one piece, a pass over thousands of partitions occupies a core
// for milliseconds, and once a second is enough to raise the p99 latency of requests. Unlike Enter, it suits work that
// takes the locks of requests. Use a new Scan for each pass. A nil Scan never pauses.
type Scan struct{ items int }

// Next is called for each item, without a lock.
func (s *Scan) Next() {
	if s == nil {
		return
	}
	if s.items++; s.items%scanStep == 0 && s.items <= maxScanPauses*scanStep {
		time.Sleep(scanPause)
	}
}
