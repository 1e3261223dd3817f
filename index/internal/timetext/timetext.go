// Package timetext is the one reader of times, for records and for every part of a request. So a time means the same
// period in each spelling and in each place: 2026-01 is a month, and 12:30:45 is a second.
package timetext

import (
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/localtime"
)

// Unit is a part of a date.
type Unit int

const (
	Year Unit = iota
	Month
	Day
	Hour
	Minute
	Second
	Fraction
)

// Time is a date as it was written.
type Time struct {
	Parts  [Fraction + 1]int // the fraction is in nanoseconds
	Finest Unit              // the last part that was written

	Zoned  bool // the text has a zone, which is Zone or else Offset
	Zone   *time.Location
	Offset int // seconds east of UTC
}

// Epoch has the default for each part of a date.
var Epoch = Time{Parts: [...]int{1970, 1, 1, 0, 0, 0, 0}}

// Valid reports whether the date exists. time.Date would turn February 30 into March 2.
func (t *Time) Valid() bool {
	p := &t.Parts
	return p[Month] >= 1 && p[Month] <= 12 && p[Day] >= 1 && (p[Day] <= 28 || p[Day] <= t.daysInMonth()) &&
		p[Hour] <= 23 && p[Minute] <= 59 && p[Second] <= 59
}

func (t *Time) daysInMonth() int {
	return time.Date(t.Parts[Year], time.Month(t.Parts[Month])+1, 0, 0, 0, 0, 0, time.UTC).Day()
}

// Start returns the first moment of the period. zone applies unless the text has its own.
func (t Time) Start(zone *time.Location) time.Time {
	switch {
	case t.Zone != nil:
		zone = t.Zone
	case t.Zoned:
		zone = time.UTC
	}
	p := &t.Parts
	if zone == time.UTC {
		return time.Date(p[Year], time.Month(p[Month]), p[Day], p[Hour], p[Minute], p[Second]-t.Offset, p[Fraction], zone)
	}
	return localtime.Date(p[Year], time.Month(p[Month]), p[Day], p[Hour], p[Minute], p[Second], p[Fraction], zone)
}

// End returns the last moment of the period.
func (t Time) End(zone *time.Location) time.Time {
	last := [...]int{Month: 12, Hour: 23, Minute: 59, Second: 59, Fraction: 999_999_999}
	for unit := t.Finest + 1; unit <= Fraction; unit++ {
		t.Parts[unit] = last[unit]
		if unit == Day {
			t.Parts[Day] = t.daysInMonth()
		}
	}
	return t.Start(zone)
}

// Parse reads a date in any spelling that the query reference lists. It does not allocate for a text that is not a date.
func Parse(text string) (Time, bool) {
	r := reader{rest: text, Time: Epoch}
	switch {
	case len(text) < len("2026"):
		return Time{}, false
	case text[3] == ',':
		r.http()
	case text[2] == '/':
		r.accessLog()
	case len(text) >= len("20260131T1230") && isDigit(text[4]) && text[8]|0x20 == 't':
		r.basic()
	default:
		r.extended()
	}
	return r.Time, !r.failed && r.rest == "" && r.Valid()
}

// reader reads the parts of a date from the front of rest. A failure is sticky.
type reader struct {
	Time
	rest   string
	failed bool
}

// extended reads 2026-01-31T12:30:45.123Z, which may end after any part, and 2026/01/31 12:30:45.
func (r *reader) extended() {
	r.part(Year, 4, 4)
	switch {
	case r.skip("/"):
		r.part(Month, 1, 2)
		r.expect("/")
	case !r.skip("-"):
		return
	case len(r.rest) == len("01"):
		r.part(Month, 2, 2)
		return
	default:
		r.part(Month, 1, 2)
		r.expect("-")
	}
	r.part(Day, 1, 2)
	if r.skip("T") || r.skip("t") || r.skip(" ") {
		r.clock(":")
	}
}

// basic reads 20260131T123045Z.
func (r *reader) basic() {
	r.part(Year, 4, 4)
	r.part(Month, 2, 2)
	r.part(Day, 2, 2)
	r.rest = r.rest[1:]
	r.clock("")
}

// accessLog reads 31/Jan/2026:12:30:45 +0100.
func (r *reader) accessLog() {
	r.dayMonthYear("/")
	r.expect(":")
	r.clock(":")
}

// http reads Sat, 31 Jan 2026 12:30:45 GMT.
func (r *reader) http() {
	r.name("MonTueWedThuFriSatSun")
	r.expect(", ")
	r.dayMonthYear(" ")
	r.expect(" ")
	r.clock(":")
}

func (r *reader) dayMonthYear(separator string) {
	r.part(Day, 1, 2)
	r.expect(separator)
	r.Parts[Month] = r.name("JanFebMarAprMayJunJulAugSepOctNovDec")
	r.expect(separator)
	r.part(Year, 4, 4)
}

// clock reads 12, 12:30, 12:30:45 or 12:30:45.123, and a zone.
func (r *reader) clock(separator string) {
	least := 2 - len(separator)
	r.part(Hour, least, 2)
	for unit := Minute; unit <= Second && len(r.rest) > len(separator) && isDigit(r.rest[len(separator)]) && r.skip(separator); unit++ {
		r.part(unit, least, 2)
	}
	if r.Finest == Second && (r.skip(".") || r.skip(",")) {
		before := len(r.rest)
		r.part(Fraction, 1, 9)
		for range 9 - (before - len(r.rest)) {
			r.Parts[Fraction] *= 10
		}
		r.rest = strings.TrimLeft(r.rest, "0123456789")
	}
	if r.rest != "" && !r.failed {
		r.zone()
	}
}

// zone reads Z, UTC, GMT, an offset or a region, and skips what Java and Go print after an offset. Abbreviations such as CST
// are ambiguous, so they count only beside an offset.
func (r *reader) zone() {
	r.Zoned = true
	spaced := r.skip(" ")
	if !spaced && (r.rest == "Z" || r.rest == "z") {
		r.rest = ""
		return
	}
	named := r.skip("UTC") || r.skip("GMT") || strings.HasPrefix(r.rest, "Z[") && r.skip("Z")
	switch {
	case strings.HasPrefix(r.rest, "+") || strings.HasPrefix(r.rest, "-"):
		r.offset(named)
	case named:
	case r.rest != "" && (!spaced || strings.Contains(r.rest, "/")):
		zone, known := region(r.rest)
		r.Zone, r.rest, r.failed = zone, "", !known
	default:
		r.failed = true
	}
	r.rest, _, _ = strings.Cut(r.rest, " m=") // Go's monotonic clock
	isRegion := strings.HasPrefix(r.rest, "[") && strings.IndexByte(r.rest, ']') == len(r.rest)-1
	const inAbbreviation = "ABCDEFGHIJKLMNOPQRSTUVWXYZ+-0123456789"
	isAbbreviation := len(r.rest) > 2 && len(r.rest) < 7 && r.rest[0] == ' ' && strings.Trim(r.rest[1:], inAbbreviation) == ""
	if isRegion || isAbbreviation {
		r.rest = ""
	}
}

// offset reads +01, +0130 or +01:30. After a name, as in GMT+8, the hour may have one digit.
func (r *reader) offset(named bool) {
	negative, least := r.rest[0] == '-', 2
	if named {
		least = 1
	}
	r.rest = r.rest[1:]
	hours, minutes := r.number(least, 2), 0
	if r.skip(":") || r.rest != "" && isDigit(r.rest[0]) {
		minutes = r.number(2, 2)
	}
	r.failed = r.failed || hours > 18 || minutes > 59
	r.Offset = hours*3600 + minutes*60
	if negative {
		r.Offset = -r.Offset
	}
}

func (r *reader) part(unit Unit, least, most int) {
	r.Parts[unit], r.Finest = r.number(least, most), max(r.Finest, unit)
}

func (r *reader) number(least, most int) (v int) {
	n := 0
	for ; n < most && n < len(r.rest) && isDigit(r.rest[n]); n++ {
		v = 10*v + int(r.rest[n]-'0')
	}
	r.rest, r.failed = r.rest[n:], r.failed || n < least
	return v
}

// name reads one of some names of three letters, and returns its position from 1.
func (r *reader) name(names string) int {
	for i := 0; i < len(names) && len(r.rest) >= 3; i += 3 {
		if r.rest[0]|0x20 == names[i]|0x20 && strings.EqualFold(r.rest[:3], names[i:i+3]) {
			r.rest = r.rest[3:]
			return 1 + i/3
		}
	}
	r.failed = true
	return 0
}

func (r *reader) skip(text string) (found bool) {
	r.rest, found = strings.CutPrefix(r.rest, text)
	return found
}

func (r *reader) expect(text string) { r.failed = !r.skip(text) || r.failed }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
