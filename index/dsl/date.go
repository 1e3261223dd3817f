package dsl

import (
	"math"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/localtime"
	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// DefaultDateFormat is used to parse and format dates if the client specifies no format.
const DefaultDateFormat = "strict_date_optional_time||epoch_millis"

// AnyUnit is like DefaultDateFormat, but the size of a number decides its unit, as in the @timestamp of a record. It is only for
// parsing, and a request cannot name it.
const AnyUnit = "\x00"

// Dates parses the bounds of a range over a date field into [low, high], in Unix milliseconds. An open end is the
// smallest or largest int64, and low > high matches nothing.
//
// As in Elasticsearch, GT and LTE use the end of the period that a bound names: "lte 2026-01-01||/M" is the last
// millisecond of January, and so is "lte 2026-01".
func (r Range) Dates(now time.Time) (low, high int64, err error) {
	low, high = math.MinInt64, math.MaxInt64
	read := func(v Value, up bool, to *int64, shift int64) {
		if v.Kind == None || err != nil {
			return
		}
		var at int64
		at, err = ParseDate(v, r.Format, r.TimeZone, up, now)
		if err == nil {
			*to = at + shift
		}
	}
	read(r.GT, true, &low, 1)
	read(r.GTE, false, &low, 0)
	read(r.LT, false, &high, -1)
	read(r.LTE, true, &high, 0)
	return low, high, err
}

// ParseDate parses a date or date math into Unix milliseconds. format and zone must be empty or have been validated by
// the parser. With up, it returns the end of the named period instead of its start.
func ParseDate(v Value, format, zone string, up bool, now time.Time) (int64, error) {
	t, err := ParseTime(v, format, zone, up, now)
	if err != nil {
		return 0, err
	}
	return t.UnixMilli(), nil
}

// ParseTime is like ParseDate, but keeps the nanoseconds.
func ParseTime(v Value, format, zone string, up bool, now time.Time) (time.Time, error) {
	location, ok := timetext.Zone(zone)
	if !ok {
		return time.Time{}, Errorf(IllegalArgument, "unknown time zone [%s]", zone)
	}
	t, err := parseDateMath(v.Text, format, location, up, now)
	if year := t.Year(); err == nil && (year < -maxYear || year > maxYear) {
		err = Errorf(IllegalArgument, "date [%s] is out of range", v.Text)
	}
	return t, err
}

const maxYear = 290_000

// Times is like Dates, in nanoseconds. A missing bound lies beyond all valid times.
func (r Range) Times(now time.Time) (low, high time.Time, err error) {
	low, high = time.Date(-maxYear-1, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(maxYear+1, 1, 1, 0, 0, 0, 0, time.UTC)
	read := func(v Value, up bool, to *time.Time, shift time.Duration) {
		if v.Kind != None && err == nil {
			*to, err = ParseTime(v, r.Format, r.TimeZone, up, now)
			*to = to.Add(shift)
		}
	}
	read(r.GT, true, &low, 1)
	read(r.GTE, false, &low, 0)
	read(r.LT, false, &high, -1)
	read(r.LTE, true, &high, 0)
	return low, high, err
}

// parseDateMath reads now or DATE||, followed by steps, or a plain date.
func parseDateMath(text, format string, zone *time.Location, up bool, now time.Time) (time.Time, error) {
	if steps, ok := strings.CutPrefix(text, "now"); ok {
		return dateSteps(text, steps, now.In(zone), up)
	}
	date, steps, math := strings.Cut(text, "||")
	t, err := parseFormats(date, format, zone, up && !math)
	if err != nil || !math {
		return t, err
	}
	return dateSteps(text, steps, t.In(zone), up)
}

// dateSteps applies steps like +1M, -2h and /d, from left to right, in t's time zone.
func dateSteps(text, steps string, t time.Time, up bool) (time.Time, error) {
	wrong := Errorf(ParsingException, "failed to parse date math [%s]: steps are like +1d, -2h and /M", text)
	for steps != "" {
		op := steps[0]
		n, rest, given := leadingNumber(steps[1:])
		if rest == "" || strings.IndexByte("+-/", op) < 0 || n > 1_000_000_000 || (op == '/' && given && n != 1) {
			return t, wrong
		}
		unit := rest[0]
		steps = rest[1:]
		if strings.IndexByte("yMwdhHms", unit) < 0 {
			return t, wrong
		}
		switch op {
		case '/':
			t = roundDate(t, unit, up)
		case '-':
			t = addDate(t, unit, -n)
		default:
			t = addDate(t, unit, n)
		}
		if year := t.Year(); year < -1_000_000 || year > 1_000_000 {
			return t, Errorf(IllegalArgument, "date math [%s] is out of range", text)
		}
	}
	return t, nil
}

// leadingNumber reads digits; without any the number is 1.
func leadingNumber(s string) (n int, rest string, given bool) {
	i := 0
	for ; i < len(s) && s[i] >= '0' && s[i] <= '9'; i++ {
		n = min(n*10+int(s[i]-'0'), math.MaxInt32) // already far above every limit
	}
	if i == 0 {
		return 1, s, false
	}
	return n, s[i:], true
}

func addDate(t time.Time, unit byte, n int) time.Time {
	switch unit {
	case 'y':
		return addMonths(t, 12*n)
	case 'M':
		return addMonths(t, n)
	case 'w':
		return onDay(t, t.Year(), t.Month(), t.Day()+7*n)
	case 'd':
		return onDay(t, t.Year(), t.Month(), t.Day()+n)
	case 'm':
		return addSeconds(t, 60*n)
	case 's':
		return addSeconds(t, n)
	}
	return addSeconds(t, 3600*n)
}

// addSeconds works beyond the 292 years of a time.Duration.
func addSeconds(t time.Time, n int) time.Time {
	return time.Unix(t.Unix()+int64(n), int64(t.Nanosecond())).In(t.Location())
}

// addMonths keeps the day where the month has it and else takes the month's last: January 31 plus one month is February
// 28, whereas AddDate would give March 3.
func addMonths(t time.Time, n int) time.Time {
	last := time.Date(t.Year(), t.Month()+time.Month(n)+1, 0, 0, 0, 0, 0, time.UTC)
	return onDay(t, last.Year(), last.Month(), min(t.Day(), last.Day()))
}

// onDay is t's time of day on another day.
func onDay(t time.Time, year int, month time.Month, day int) time.Time {
	return localtime.Date(year, month, day, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), t.Location())
}

// roundDate is the start of t's unit, or with up its last moment.
func roundDate(t time.Time, unit byte, up bool) time.Time {
	year, month, day := t.Date()
	months, days := 0, 0 // the length of the unit
	switch unit {
	case 'y':
		month, day, months = 1, 1, 12
	case 'M':
		day, months = 1, 1
	case 'w':
		day, days = day-(int(t.Weekday())+6)%7, 7
	case 'd':
		days = 1
	default:
		return roundClock(t, unit, up)
	}
	if !up {
		return localtime.Midnight(year, month, day, t.Location())
	}
	return localtime.Midnight(year, month+time.Month(months), day+days, t.Location()).Add(-time.Nanosecond)
}

// roundClock is roundDate for hours, minutes and seconds. It keeps t's offset in an hour that occurs twice.
func roundClock(t time.Time, unit byte, up bool) time.Time {
	start := t.Add(-time.Duration(t.Nanosecond()))
	switch unit {
	case 'h', 'H':
		start = addSeconds(start, -60*t.Minute()-t.Second())
	case 'm':
		start = addSeconds(start, -t.Second())
	}
	if !up {
		return start
	}
	return addDate(start, unit, 1).Add(-time.Nanosecond)
}
