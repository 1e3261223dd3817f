package mapping

import (
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// ParseTime reads a string that is a date in a field without a type, as ms since 1970. It needs at least a month, so numbers
// are not dates here. A time without a zone is UTC.
func ParseTime(text string) (ms int64, ok bool) {
	isShort := len(text) < len("2026-01-31")
	if len(text) < len("2026-01") || len(text) > maxShort || isShort && text[:2] != "19" && text[:2] != "20" {
		return 0, false // 4711-03 is more likely a part number
	}
	return parseWritten(text)
}

// DayOf returns the start of a time such as 2026-01-31T12:30:00Z, up to its day. ok is false for any other text.
func DayOf(text string) (day string, ok bool) {
	const n = len("2026-01-31")
	if len(text) <= n || text[4] != '-' || text[7] != '-' || text[n] != 'T' && text[n] != ' ' {
		return "", false
	}
	_, ok = ParseTime(text)
	return text[:n], ok
}

func parseWritten(text string) (ms int64, ok bool) {
	t, ok := timetext.Parse(text)
	if !ok {
		return 0, false
	}
	return t.Start(time.UTC).UnixMilli(), true
}

// parseDate reads a date, or else ms since 1970. Four digits are a year.
func parseDate(text string) (ms int64, ok bool) {
	if ms, ok := parseWritten(text); ok {
		return ms, true
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	return ms, err == nil
}

// parseTimeLeaf reads a value of a Date field. The unit of a number is the one that the field is mapped with, which is
// milliseconds by default. In @timestamp, the number's size decides.
func (f Field) parseTimeLeaf(kind leafKind, text string) (_ time.Time, ok bool) {
	if kind == stringLeaf {
		if t, ok := timetext.Parse(text); ok {
			return t.Start(time.UTC), true
		}
	}
	if f.IsEventTime() {
		return timetext.UnixTime(text)
	}
	scale := 0
	if f.Seconds {
		scale = 3
	}
	d, ok := parseScaled(text, scale)
	ms, before, after := d.floor()
	if nanos, _ := parseScaled(text, scale+6); f.Nanos && !nanos.negative && !nanos.huge && nanos.whole < signBit {
		return time.Unix(0, int64(nanos.whole)), ok
	}
	return time.UnixMilli(ms), ok && !before && !after
}

// mayStartTime reports whether a text that ParseTime reads can start with prefix.
func mayStartTime(prefix string) bool {
	if prefix == "" || isDigit(prefix[0]) {
		return true
	}
	start := strings.ToLower(prefix[:min(len(prefix), len("mon,"))])
	return strings.Contains(" mon, tue, wed, thu, fri, sat, sun,", " "+start)
}

// TimeSpan is the earliest and the latest of some times, in Unix ms. The zero value means unknown.
type TimeSpan struct {
	Known bool  `json:"known"`
	Min   int64 `json:"min"`
	Max   int64 `json:"max"`
}

// Add widens s to include a time.
func (s *TimeSpan) Add(ms int64) {
	if !s.Known {
		*s = TimeSpan{true, ms, ms}
	}
	s.Min, s.Max = min(s.Min, ms), max(s.Max, ms)
}
