package dsl

import (
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// datePatternLetters are the supported pattern letters. A pattern may also contain other characters and 'quoted' single
// letters.
const datePatternLetters = "yyyy uuuu yy MM M dd d HH hh h mm ss SSS a EEE EEEE MMM MMMM XXX XX Z"

// datePattern is a Java date pattern, translated to a Go layout.
type datePattern struct {
	layout string
	names  [6]bool // which parts, from year to second, the pattern has
	zoned  bool
}

// The parts of a pattern, besides the units up to timetext.Second.
const (
	otherPart = timetext.Fraction + 1 + iota
	zonePart
)

var dateLayouts = map[string]struct {
	layout string
	part   timetext.Unit
}{
	"yyyy": {"2006", timetext.Year}, "uuuu": {"2006", timetext.Year}, "yy": {"06", timetext.Year}, "uu": {"06", timetext.Year},
	"MM": {"01", timetext.Month}, "M": {"1", timetext.Month}, "MMM": {"Jan", timetext.Month}, "MMMM": {"January", timetext.Month},
	"dd": {"02", timetext.Day}, "d": {"2", timetext.Day}, "EEE": {"Mon", otherPart}, "EEEE": {"Monday", otherPart},
	"HH": {"15", timetext.Hour}, "hh": {"03", timetext.Hour}, "h": {"3", timetext.Hour}, "a": {"PM", otherPart},
	"mm": {"04", timetext.Minute}, "ss": {"05", timetext.Second}, "SSS": {"000", otherPart},
	"XXX": {"Z07:00", zonePart}, "XX": {"Z0700", zonePart}, "Z": {"-0700", zonePart},
}

func parseDatePattern(pattern string) (datePattern, bool) {
	var d datePattern
	var layout strings.Builder
	for rest := pattern; rest != ""; {
		token := leadingRun(rest)
		rest = rest[len(token):]
		switch c := token[0]; {
		case isLetter(c):
			known, ok := dateLayouts[token]
			if !ok || (token == "SSS" && !strings.HasSuffix(layout.String(), "05.") && !strings.HasSuffix(layout.String(), "05,")) {
				return d, false
			}
			if int(known.part) < len(d.names) {
				d.names[known.part] = true
			}
			d.zoned = d.zoned || known.part == zonePart
			layout.WriteString(known.layout)
		case c == '\'':
			if len(rest) < 2 || !isLetter(rest[0]) || rest[1] != '\'' {
				return d, false
			}
			layout.WriteByte(rest[0]) // one letter alone means nothing to Go's layouts
			rest = rest[2:]
		case strings.IndexByte(" -/.:,", c) >= 0:
			layout.WriteString(token)
		default:
			return d, false
		}
	}
	d.layout = layout.String()
	return d, d.names[timetext.Year] || d.names[timetext.Hour] || d.names[timetext.Month] || d.names[timetext.Day]
}

// leadingRun returns the leading run of one letter, or one other character.
func leadingRun(s string) string {
	n := 1
	for isLetter(s[0]) && n < len(s) && s[n] == s[0] {
		n++
	}
	return s[:n]
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

func (d datePattern) format(t time.Time) string { return t.Format(d.layout) }

func (d datePattern) parse(text string, zone *time.Location, up bool) (time.Time, bool) {
	t, err := time.ParseInLocation(d.layout, text, time.UTC) // in zone, a clock change could alter the digits
	if err != nil {
		return time.Time{}, false
	}
	written := timetext.Epoch
	if d.zoned {
		written.Zoned = true
		_, written.Offset = t.Zone()
	}
	for unit, given := range [...]int{t.Year(), int(t.Month()), t.Day(), t.Hour(), t.Minute(), t.Second()} {
		if d.names[unit] {
			written.Parts[unit], written.Finest = given, timetext.Unit(unit)
		}
	}
	if t.Nanosecond() != 0 || strings.Contains(d.layout, "000") {
		written.Parts[timetext.Fraction], written.Finest = t.Nanosecond(), timetext.Fraction
	}
	return edge(written, zone, up), written.Valid()
}
