package health

import "time"

// DiskTrend predicts when a disk will be full, as the alert ChronikDiskFillsUp does: by a linear regression over the last
// hour, for up to four hours. A node that has just started looks ahead less far, in proportion to what it has seen. The zero
// value has no samples. It is not safe for concurrent use.
type DiskTrend struct{ samples []diskSample }

type diskSample struct {
	at   time.Time
	free int64
}

const (
	// TrendInterval is how often a DiskTrend needs a sample.
	TrendInterval = 5 * time.Second

	trendWindow  = time.Hour
	trendMinimum = 30 * time.Second
	trendHorizon = 4 * time.Hour
	trendReach   = 24 // times the period that the samples cover
)

// Add records the free space.
func (t *DiskTrend) Add(now time.Time, free int64) {
	for len(t.samples) > 0 && now.Sub(t.samples[0].at) > trendWindow || len(t.samples) > int(trendWindow/TrendInterval) {
		t.samples = t.samples[1:]
	}
	t.samples = append(t.samples, diskSample{now, free})
}

// FullIn returns how long the free space will last. soon is false if that is long, or 40 % of the disk are free.
func (t *DiskTrend) FullIn(free, total int64) (left time.Duration, soon bool) {
	if len(t.samples) == 0 || float64(free) >= 0.4*float64(total) {
		return 0, false
	}
	first := t.samples[0]
	var n, x, y, xx, xy float64
	for _, s := range t.samples {
		seconds, bytes := s.at.Sub(first.at).Seconds(), float64(s.free-first.free)
		n++
		x += seconds
		y += bytes
		xx += seconds * seconds
		xy += seconds * bytes
	}
	covered := t.samples[len(t.samples)-1].at.Sub(first.at)
	if covered < trendMinimum {
		return 0, false
	}
	perSecond := (x*y - n*xy) / (n*xx - x*x) // that is used up
	if perSecond*min(trendHorizon, trendReach*covered).Seconds() <= float64(free) {
		return 0, false
	}
	return time.Duration(float64(free) / perSecond * float64(time.Second)), true
}

// HasSettled reports whether the disk would not be full soon at the rate of the last half minute. That is so after a bulk
// load or a reassignment, which the regression remembers for an hour.
func (t *DiskTrend) HasSettled(free int64) bool {
	if len(t.samples) < 2 {
		return false
	}
	from, to := t.samples[max(len(t.samples)-1-int(trendMinimum/TrendInterval), 0)], t.samples[len(t.samples)-1]
	return float64(from.free-to.free)/to.at.Sub(from.at).Seconds()*trendHorizon.Seconds() <= float64(free)
}
