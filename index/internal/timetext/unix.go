package timetext

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// UnixUnit is a unit of Unix times, and the numbers that have it.
type UnixUnit struct {
	From, End float64
	Exponent  int // a number times ten to this power is milliseconds
}

// UnixUnits tells the unit of a time by its size: seconds, milliseconds, microseconds and nanoseconds each cover the years 1973
// to 5138. Smaller and negative numbers are milliseconds, as in Elasticsearch.
var UnixUnits = [...]UnixUnit{{-9e18, 1e8, 0}, {1e8, 1e11, 3}, {1e11, 1e14, 0}, {1e14, 1e17, -3}, {1e17, 2e19, -6}}

// Unix returns the first and the last millisecond of a number in the unit that its size implies.
func Unix(text string) (first, last int64, ok bool) {
	if text == "" || strings.Trim(text, "0123456789+-.eE") != "" {
		return 0, 0, false
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, 0, false
	}
	if strings.ContainsAny(text, ".eE") || math.Abs(v) >= 9e18 {
		first, ok = Millis(v, math.MinInt64)
		return first, first, ok
	}
	whole, _ := strconv.ParseInt(text, 10, 64) // it fits
	first, ok = Millis(v, whole)
	if seconds := UnixUnits[1]; seconds.From <= v && v < seconds.End {
		return first, first + 999, ok
	}
	return first, first, ok
}

// Millis is like Unix for a number. If v is an integer, whole has it exactly, which matters for nanoseconds.
func Millis(v float64, whole int64) (ms int64, ok bool) {
	for _, u := range UnixUnits {
		switch {
		case v < u.From || v >= u.End:
		case u.Exponent > 0:
			return int64(math.Round(v*1e6)) / 1e3, true // the float64 of 0.123 is slightly less
		case float64(whole) == v:
			return whole / int64(math.Pow10(-u.Exponent)), true
		default:
			return int64(math.Floor(v / math.Pow10(-u.Exponent))), true
		}
	}
	return 0, false
}

// UnixTime is like Unix, but returns the first moment, with all digits of an integer in microseconds or nanoseconds.
func UnixTime(text string) (_ time.Time, ok bool) {
	ms, _, ok := Unix(text)
	switch whole, _ := strconv.ParseInt(text, 10, 64); {
	case ms != 0 && whole/1e3 == ms && whole > 0:
		return time.UnixMicro(whole), ok
	case ms != 0 && whole/1e6 == ms && whole > 0:
		return time.Unix(0, whole), ok
	}
	return time.UnixMilli(ms), ok
}
