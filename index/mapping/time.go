package mapping

import (
	"slices"
	"strings"
	"time"
)

// The date layouts that loggers write besides ISO 8601. All accept fractional seconds. Zones are offsets, UTC or GMT,
// because other abbreviations are ambiguous. A time without a zone is UTC.
var (
	dashedLayouts = []string{ // Go, Ruby, PostgreSQL
		"2006-01-02 15:04:05 -0700 MST", "2006-01-02 15:04:05 -0700", "2006-01-02 15:04:05 -07:00", "2006-01-02 15:04:05 UTC",
	}
	slashedLayouts = []string{ // Elasticsearch's dynamic date formats, nginx's error log
		"2006/01/02 15:04:05", "2006/01/02", "2006/01/02 15:04:05 -0700",
	}
	accessLogLayouts = []string{"02/Jan/2006:15:04:05 -0700"}
	httpLayouts      = []string{"Mon, 2 Jan 2006 15:04:05 GMT", "Mon, 2 Jan 2006 15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 UTC"}
)

// ParseTime reads a string that is a date with at least a month, as ms since 1970. Numbers are not dates here.
func ParseTime(text string) (ms int64, ok bool) {
	if len(text) < len("2026-01") || len(text) > len("2026-01-31 12:00:00.123456789 +0100 CEST") {
		return 0, false
	}
	var layouts []string
	switch {
	case text[4] == '-' && isDigit(text[0]):
		if len(text) == len("2026-01") && text[:2] != "19" && text[:2] != "20" {
			return 0, false // more likely a part number
		}
		if ms, ok := parseDate(text); ok || len(text) < len("2026-01-31 12:00:00 UTC") || text[10] != ' ' {
			return ms, ok
		}
		layouts = dashedLayouts
	case text[4] == '/' && isDigit(text[0]):
		layouts = slashedLayouts
	case text[2] == '/' && text[6] == '/' && isDigit(text[0]):
		layouts = accessLogLayouts
	case text[3] == ',' && isDigit(text[5]):
		layouts = httpLayouts
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UnixMilli(), true
		}
	}
	return 0, false
}

// mayStartTime reports whether a text that ParseTime reads can start with prefix.
func mayStartTime(prefix string) bool {
	return prefix == "" || isDigit(prefix[0]) ||
		slices.ContainsFunc([]string{"mon,", "tue,", "wed,", "thu,", "fri,", "sat,", "sun,"}, func(day string) bool {
			n := min(len(day), len(prefix))
			return strings.EqualFold(day[:n], prefix[:n])
		})
}

// parseEventTime parses a value of @timestamp. A number's magnitude determines its unit, with each unit covering the
// years 1973 to 5138. Smaller and negative numbers are ms, as in Elasticsearch.
func parseEventTime(leaf leafKind, text string) (ms int64, ok bool) {
	if ms, ok := ParseTime(text); ok {
		return ms, true
	}
	if leaf == stringLeaf && len(text) == len("2026") {
		return parseDate(text)
	}
	d, ok := parseDecimal(text)
	if !ok || d.huge {
		return 0, false
	}
	switch {
	case d.negative || d.whole < 1e8:
		ms, before, _ := d.floor()
		return ms, !before
	case d.whole < 1e11:
		d, _ = parseScaled(text, 3)
	case d.whole >= 1e17:
		d.whole /= 1e6
	case d.whole >= 1e14:
		d.whole /= 1e3
	}
	return int64(d.whole), true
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
