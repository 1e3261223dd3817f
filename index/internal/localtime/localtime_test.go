package localtime

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func TestSkippedAndRepeatedTimes(t *testing.T) {
	for _, c := range []struct{ zone, clock, date, midnight string }{
		{"America/New_York", "2024-03-10T02:30", "2024-03-10T03:30:00-04:00", "2024-03-10T00:00:00-05:00"},
		{"America/New_York", "2024-11-03T01:30", "2024-11-03T01:30:00-04:00", "2024-11-03T00:00:00-04:00"},
		{"Europe/Berlin", "2024-03-31T02:30", "2024-03-31T03:30:00+02:00", "2024-03-31T00:00:00+01:00"},
		{"Europe/Berlin", "2024-10-27T02:30", "2024-10-27T02:30:00+02:00", "2024-10-27T00:00:00+02:00"},
		{"Europe/Berlin", "2024-10-27T03:00", "2024-10-27T03:00:00+01:00", "2024-10-27T00:00:00+02:00"},
		{"America/Santiago", "2023-09-03T00:00", "2023-09-03T01:00:00-03:00", "2023-09-03T01:00:00-03:00"},
		{"America/Toronto", "1919-03-31T00:00", "1919-03-31T01:00:00-04:00", "1919-03-31T00:30:00-04:00"},
		{"Pacific/Apia", "2011-12-30T12:00", "2011-12-31T12:00:00+14:00", "2011-12-31T00:00:00+14:00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		at, _ := time.Parse("2006-01-02T15:04", c.clock)
		y, m, d := at.Date()
		date, midnight := Date(y, m, d, at.Hour(), at.Minute(), 0, 0, zone), Midnight(y, m, d, zone)
		if date.Format(time.RFC3339) != c.date || midnight.Format(time.RFC3339) != c.midnight {
			t.Errorf("%+v: %v and %v", c, date, midnight)
		}
	}
}
