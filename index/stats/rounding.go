package stats

import (
	"math"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/localtime"
)

// Rounding divides time into the buckets of a date histogram. A calendar interval starts according to its time zone. A
// fixed interval is counted in local time, so 12-hour buckets start at midnight and noon.
type Rounding struct {
	unit   dsl.CalendarUnit
	fixed  int64 // ms; 0: unit
	offset int64 // ms
	zone   *time.Location

	start, end int64 // the most recent bucket, [start, end), without the offset
}

// NewRounding returns the buckets of a.
func NewRounding(a dsl.DateHistogramAgg) *Rounding {
	return &Rounding{unit: a.Calendar, fixed: a.Fixed.Milliseconds(), offset: a.Offset.Milliseconds(), zone: a.TimeZone}
}

// Down returns the start of the bucket that contains ms.
func (r *Rounding) Down(ms int64) int64 {
	ms -= r.offset
	if ms < r.start || ms >= r.end {
		r.start = r.begin(ms)
		r.end = r.after(r.start)
	}
	return r.start + r.offset
}

// Bucket returns the bucket that contains ms, as [start, end).
func (r *Rounding) Bucket(ms int64) (start, end int64) {
	start = r.Down(ms)
	return start, r.end + r.offset
}

// Next returns the start of the bucket after the one that begins at start.
func (r *Rounding) Next(start int64) int64 { return r.after(start-r.offset) + r.offset }

// even returns the interval in ms, or 0 if it consists of calendar days.
func (r *Rounding) even() int64 {
	switch {
	case r.fixed > 0:
		return r.fixed
	case r.unit == dsl.Minute:
		return time.Minute.Milliseconds()
	case r.unit == dsl.Hour:
		return time.Hour.Milliseconds()
	}
	return 0
}

func (r *Rounding) begin(ms int64) int64 {
	if interval := r.even(); interval > 0 {
		for {
			start, ok := r.evenStart(ms, interval)
			if start > ms { // the first bucket begins before the lowest time
				return math.MinInt64
			}
			if ok {
				return start
			}
			ms = start - 1
		}
	}
	t := time.UnixMilli(ms).In(r.zone)
	y, m, d := t.Date()
	switch r.unit {
	case dsl.Week:
		d -= (int(t.Weekday()) + 6) % 7
	case dsl.Month:
		d = 1
	case dsl.Quarter:
		m, d = m-(m-1)%3, 1
	case dsl.Year:
		m, d = 1, 1
	}
	midnight := localtime.Midnight(y, m, d, r.zone)
	if midnight.Before(time.UnixMilli(math.MinInt64)) {
		return math.MinInt64
	}
	start := min(midnight.UnixMilli(), ms)
	if next := r.after(start); start < next && next <= ms { // the clocks went back across midnight
		return next
	}
	return start
}

// evenStart rounds local time. If the bucket began before the last clock change, it returns that change and false. As in
// Elasticsearch, a fixed interval whose start was skipped begins with the change.
func (r *Rounding) evenStart(ms, interval int64) (start int64, ok bool) {
	offset := r.zoneOffset(ms)
	start = ms - floorMod(ms+offset, interval)
	since, _ := time.UnixMilli(ms).In(r.zone).ZoneBounds()
	change := since.UnixMilli()
	if since.IsZero() || change <= start || change > ms {
		return start, true
	}
	return change, r.fixed > 0 && start+offset >= change+r.zoneOffset(change-1)
}

func (r *Rounding) zoneOffset(ms int64) int64 {
	_, seconds := time.UnixMilli(ms).In(r.zone).Zone()
	return int64(seconds) * 1000
}

// after returns the end of the bucket that begins at start, which is the start of the next bucket.
func (r *Rounding) after(start int64) int64 {
	if interval := r.even(); interval > 0 {
		return r.afterEven(start, interval)
	}
	y, m, d := time.UnixMilli(start).In(r.zone).Date()
	switch r.unit {
	case dsl.Week:
		d += 7 - (int(time.Date(y, m, d, 0, 0, 0, 0, time.UTC).Weekday())+6)%7
	case dsl.Month:
		m, d = m+1, 1
	case dsl.Quarter:
		m, d = m+3, 1
	case dsl.Year:
		y, d = y+1, 1
	default:
		d++
	}
	return localtime.Midnight(y, m, d, r.zone).UnixMilli()
}

// afterEven steps from one clock change to the next until a bucket begins.
func (r *Rounding) afterEven(at, interval int64) int64 {
	for {
		next := at - floorMod(at+r.zoneOffset(at), interval) + interval
		_, until := time.UnixMilli(at).In(r.zone).ZoneBounds()
		change := until.UnixMilli()
		if change <= at { // ZoneBounds can end a leap year a day early
			change += 24 * time.Hour.Milliseconds()
		}
		if until.IsZero() || next < change || change <= at {
			return next
		}
		if start, ok := r.evenStart(change, interval); ok && start == change {
			return change
		}
		at = change
	}
}

func floorMod(a, b int64) int64 {
	if m := a % b; m < 0 {
		return m + b
	} else {
		return m
	}
}
