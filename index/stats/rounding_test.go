package stats

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// The bucket of a time must not depend on the times before it, even where its start is not a valid time.
func TestLowestTimesShareABucket(t *testing.T) {
	for _, a := range []dsl.DateHistogramAgg{{Calendar: dsl.Year}, {Calendar: dsl.Hour}, {Fixed: 7 * time.Hour}} {
		a.TimeZone = time.UTC
		round := NewRounding(a)
		for _, ms := range []int64{math.MinInt64 + 9, math.MinInt64 + 20, math.MinInt64 + 1} {
			if start := round.Down(ms); start != math.MinInt64 {
				t.Errorf("%+v: %d is in bucket %d", a, ms, start)
			}
		}
	}
}

// Every moment lies within its bucket, and the buckets are contiguous, even across clock changes.
func TestRoundingCutsTime(t *testing.T) {
	zones := []string{"", "+05:45", "Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "America/New_York"}
	units := []dsl.CalendarUnit{dsl.Minute, dsl.Hour, dsl.Day, dsl.Week, dsl.Month, dsl.Quarter, dsl.Year, ""}
	rapid.Check(t, func(t *rapid.T) {
		zone, _ := timetext.Zone(rapid.SampledFrom(zones).Draw(t, "zone"))
		a := dsl.DateHistogramAgg{TimeZone: zone, Calendar: rapid.SampledFrom(units).Draw(t, "unit"), Offset: time.Duration(rapid.IntRange(-5, 5).Draw(t, "offset")) * time.Hour}
		if a.Calendar == "" {
			a.Fixed = rapid.SampledFrom([]time.Duration{time.Millisecond, 7 * time.Second, time.Hour, 12 * time.Hour, 100 * time.Hour}).Draw(t, "fixed")
		}
		ms := rapid.Int64Range(1_500_000_000_000, 1_560_000_000_000).Draw(t, "ms")
		start := NewRounding(a).Down(ms)
		next := NewRounding(a).Next(start)
		if start > ms || next <= ms {
			t.Fatalf("%d lies in [%d, %d)", ms, start, next)
		}
		for _, at := range []int64{start, next - 1} {
			if got := NewRounding(a).Down(at); got != start {
				t.Fatalf("%d begins at %d and %d, of the same bucket, at %d", ms, start, at, got)
			}
		}
		if got := NewRounding(a).Down(next); got != next {
			t.Fatalf("the bucket behind [%d, %d) begins at %d", start, next, got)
		}
	})
}

// Random moments seldom hit a clock change, so this walks across the odd ones.
func TestRoundingAcrossClockChanges(t *testing.T) {
	intervals := []dsl.DateHistogramAgg{{Calendar: dsl.Hour}, {Calendar: dsl.Day}, {Calendar: dsl.Week}, {Calendar: dsl.Month}}
	for _, minutes := range []time.Duration{45, 60, 90, 120, 180, 1440, 6000} {
		intervals = append(intervals, dsl.DateHistogramAgg{Fixed: minutes * time.Minute})
	}
	for _, change := range [][2]string{
		{"Europe/Berlin", "2024-03-31"}, {"Europe/Berlin", "2024-10-27"}, {"Europe/Berlin", "2048-12-31"},
		{"America/Santiago", "2023-09-03"}, {"America/Havana", "2023-11-05"}, {"America/St_Johns", "2006-10-29"},
		{"Australia/Lord_Howe", "2024-10-06"}, {"Australia/Lord_Howe", "2024-04-07"},
		{"Pacific/Apia", "2011-12-30"}, {"Pacific/Kwajalein", "1969-09-30"},
	} {
		day, _ := time.Parse(time.DateOnly, change[1])
		for _, a := range intervals {
			a.TimeZone, _ = timetext.Zone(change[0])
			start := NewRounding(a).Down(day.AddDate(0, 0, -2).UnixMilli())
			for at := day.AddDate(0, 0, -2); at.Before(day.AddDate(0, 0, 2)); at = at.Add(15 * time.Minute) {
				next := NewRounding(a).Next(start)
				if next <= at.UnixMilli() {
					start, next = next, NewRounding(a).Next(next)
				}
				if got := NewRounding(a).Down(at.UnixMilli()); got != start || next <= start {
					t.Fatalf("%v, %s%v: %v is in the bucket at %d, want [%d, %d)", change, a.Calendar, a.Fixed, at, got, start, next)
				}
			}
		}
	}
}
