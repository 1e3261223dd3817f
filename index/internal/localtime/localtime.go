// Package localtime resolves local times that a clock change skips or repeats, as Java and so Elasticsearch do. Go's
// time.Date leaves the result open.
package localtime

import "time"

const secondsPerDay = 24 * 60 * 60

// Date is like time.Date. A skipped time moves forward by the length of the gap, and a repeated time is its first
// occurrence.
func Date(year int, month time.Month, day, hour, minute, second, nanos int, zone *time.Location) time.Time {
	clock := time.Date(year, month, day, hour, minute, second, nanos, time.UTC)
	offsetAt := func(unix int64) int64 {
		_, offset := time.Unix(unix, 0).In(zone).Zone()
		return int64(offset)
	}
	local := clock.Unix()
	offset, later := offsetAt(local-secondsPerDay), offsetAt(local+secondsPerDay)
	if offset != later && offsetAt(local-offset) != offset && offsetAt(local-later) == later {
		offset = later
	}
	return time.Unix(local-offset, int64(clock.Nanosecond())).In(zone)
}

// Midnight returns the first moment of a day, or of the next day if the zone skipped that one.
func Midnight(year int, month time.Month, day int, zone *time.Location) time.Time {
	t := Date(year, month, day, 0, 0, 0, 0, zone)
	if hour, minute, second := t.Clock(); hour+minute+second > 0 { // the day starts when the gap ends
		t, _ = t.ZoneBounds()
	}
	return t
}
