package health

import (
	"math"
	"time"
)

// A disk fills up if it has less than 40 % free, and would be full within trendHorizon at the rate of each of the last
// trendSteps periods of trendStep. The alert ChronikDiskFillsUp has the same rule. Only its duration tells such
// growth from a bulk load or a reassignment.
//
// A period is compared with the one before by their lowest free space, which is level while
// retention, every five minutes, deletes what has been written.
const (
	// TrendInterval is how often a DiskTrend needs a sample.
	TrendInterval = 5 * time.Second

	trendStep    = 10 * time.Minute
	trendSteps   = 5
	trendHorizon = 4 * time.Hour
)

// DiskTrend predicts when a disk will be full. The zero value has no samples. It is not safe for concurrent use.
type DiskTrend struct{ samples []sample }

type sample struct {
	at    time.Time
	bytes int64
}

// Add records the space that is free, or that retention is going to free.
func (t *DiskTrend) Add(now time.Time, free int64) {
	const most = int((trendSteps + 1) * trendStep / TrendInterval)
	t.samples = append(t.samples[max(len(t.samples)-most, 0):], sample{now, free})
}

// Filling says how a disk's free space develops.
type Filling int

// The values of Filling.
const (
	Level    Filling = iota // there is enough space for some hours
	Quickly                 // as in a bulk load, which may end in time
	Steadily                // for longer than such a load takes
)

// Predict returns how the disk fills and, unless it is Level, how long the free space will last.
func (t *DiskTrend) Predict(free, total int64) (Filling, time.Duration) {
	if len(t.samples) == 0 || float64(free) >= 0.4*float64(total) {
		return Level, 0
	}
	last := t.samples[len(t.samples)-1]
	lasts := func(used int64, in time.Duration) float64 {
		if used <= 0 {
			return math.Inf(1)
		}
		return float64(last.bytes) / float64(used) * float64(in)
	}
	lowest := t.lowest()
	steady := len(lowest) > trendSteps
	for i := 1; steady && i <= trendSteps; i++ {
		steady = lasts(lowest[i]-lowest[i-1], trendStep) < float64(trendHorizon)
	}
	if steady {
		return Steadily, time.Duration(lasts(lowest[1]-lowest[0], trendStep))
	}
	// Until a period has passed, the growth may be what the next run of retention deletes. So it counts as that of a whole period.
	before := t.samples[0].bytes
	if len(lowest) > 1 {
		before = lowest[1]
	}
	if left := lasts(before-last.bytes, trendStep); left < float64(trendHorizon) {
		return Quickly, time.Duration(left)
	}
	return Level, 0
}

// lowest returns the lowest free space of each period that has samples, the latest first.
func (t *DiskTrend) lowest() (lows []int64) {
	now := t.samples[len(t.samples)-1].at
	for i := len(t.samples) - 1; i >= 0; i-- {
		s := t.samples[i]
		if now.Sub(s.at) >= time.Duration(len(lows))*trendStep {
			lows = append(lows, s.bytes)
		}
		lows[len(lows)-1] = min(lows[len(lows)-1], s.bytes)
	}
	return lows
}

// Day is the shortest period by which Growth measures.
const Day = 24 * time.Hour

// Growth measures how quickly a log grows, over the last one or two days. So a burst counts as the writes of a whole day.
type Growth struct{ older, newer sample }

// NewGrowth begins with the size of a log, and an estimate of its size a day ago.
func NewGrowth(now time.Time, size, dayAgo int64) *Growth {
	return &Growth{older: sample{now.Add(-Day), dayAgo}, newer: sample{now, size}}
}

// PerDay records the log's size, and returns its growth in bytes.
func (g *Growth) PerDay(now time.Time, size int64) float64 {
	if now.Sub(g.newer.at) >= Day {
		g.older = g.newer
		g.newer = sample{now, size}
	}
	g.older.bytes = min(g.older.bytes, size) // records were deleted
	g.newer.bytes = min(g.newer.bytes, size)
	return float64(size-g.older.bytes) * float64(Day) / float64(max(now.Sub(g.older.at), Day))
}
