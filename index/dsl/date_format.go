package dsl

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// A date format is one or more of these, joined by ||. A date is parsed by the first one that fits, and formatted by the
// first one:
//
//	strict_date_optional_time  any spelling of package timetext; date_optional_time and …_nanos are the same
//	epoch_millis epoch_second  numbers, perhaps with a fraction
//	yyyy-MM-dd HH:mm:ss        patterns of the letters in datePatternLetters
type dateFormat interface {
	// parse returns the start of the period that text names, or its end if up is set. 2026-01 is a month, and 10:20 a
	// minute.
	parse(text string, zone *time.Location, up bool) (time.Time, bool)
	format(t time.Time) string
}

const isoMillis = "2006-01-02T15:04:05.000Z07:00"

type (
	isoFormat   struct{}
	unixFormat  struct{ isoFormat } // of AnyUnit
	epochFormat struct{ unit time.Duration }
)

// maxDateFormats bounds the alternatives of one format.
const maxDateFormats = 16

// parseDateFormat reads a format's text. Empty is DefaultDateFormat.
func parseDateFormat(text string) ([]dateFormat, bool) {
	if text == "" {
		text = DefaultDateFormat
	}
	names := strings.SplitN(text, "||", maxDateFormats+1)
	if len(names) > maxDateFormats {
		return nil, false
	}
	var formats []dateFormat
	for _, name := range names {
		switch name {
		case "strict_date_optional_time", "strict_date_time", "strict_date_optional_time_nanos", "date_optional_time", "date_time":
			formats = append(formats, isoFormat{})
		case "epoch_millis":
			formats = append(formats, epochFormat{time.Millisecond})
		case "epoch_second":
			formats = append(formats, epochFormat{time.Second})
		default:
			pattern, ok := parseDatePattern(name)
			if !ok {
				return nil, false
			}
			formats = append(formats, pattern)
		}
	}
	return formats, true
}

// FormatDate formats Unix milliseconds with a format that the parser has validated.
func FormatDate(millis int64, format string, zone *time.Location) string {
	return FormatTime(time.UnixMilli(millis).In(zone), format)
}

// FormatTime is like FormatDate. ISO 8601 and epoch_millis keep the digits below a millisecond, if there are any.
func FormatTime(t time.Time, format string) string {
	formats, ok := parseDateFormat(format)
	if !ok {
		formats = []dateFormat{isoFormat{}}
	}
	return formats[0].format(t)
}

func parseFormats(text, format string, zone *time.Location, up bool) (time.Time, error) {
	formats, ok := parseDateFormat(format)
	if format == AnyUnit {
		formats, format = []dateFormat{isoFormat{}, unixFormat{}}, ""
	} else if !ok {
		return time.Time{}, Errorf(IllegalArgument, "unknown date format [%s]", format)
	}
	for _, f := range formats {
		if t, ok := f.parse(text, zone, up); ok {
			return t, nil
		}
	}
	if format == "" {
		format = DefaultDateFormat
	}
	return time.Time{}, Errorf(ParsingException, "failed to parse date field [%s] with format [%s]", text, format)
}

func (p *parser) dateFormat(o option) string {
	text := p.string(o)
	if len(text) > maxFormatBytes {
		p.bad(o, "a date format may be %d bytes long at most, found [%d]", maxFormatBytes, len(text))
		return ""
	}
	if _, ok := parseDateFormat(text); !ok || text == "" {
		p.unsupported(o, "date formats are strict_date_optional_time, date_optional_time, epoch_millis, epoch_second and patterns of "+datePatternLetters)
	}
	return text
}

func (p *parser) timeZone(o option) string {
	text := p.string(o)
	if _, ok := timetext.Zone(text); !ok {
		p.bad(o, "unknown time zone [%s]", text)
	}
	return text
}

func (isoFormat) format(t time.Time) string {
	if t.Nanosecond()%int(time.Millisecond) != 0 {
		return t.Format(time.RFC3339Nano)
	}
	return t.Format(isoMillis)
}

func (isoFormat) parse(text string, zone *time.Location, up bool) (time.Time, bool) {
	t, ok := timetext.Parse(text)
	return edge(t, zone, up), ok
}

// edge returns the start of a period, or its end if up is set.
func edge(t timetext.Time, zone *time.Location, up bool) time.Time {
	if up {
		return t.End(zone)
	}
	return t.Start(zone)
}

func (unixFormat) parse(text string, _ *time.Location, up bool) (time.Time, bool) {
	t, ok := timetext.UnixTime(text)
	if _, last, _ := timetext.Unix(text); up && len(text) < len("100000000000000") { // seconds or milliseconds
		t = time.UnixMilli(last).Add(time.Millisecond - 1)
	}
	return t.UTC(), ok
}

// parse takes a number of units since 1970, with up to nine decimals.
func (f epochFormat) parse(text string, _ *time.Location, up bool) (time.Time, bool) {
	whole, decimals, has := strings.Cut(text, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	const most = 9_000_000_000_000_000 // milliseconds, some 285,000 years
	perSecond := int64(time.Second / f.unit)
	if err != nil || strings.HasPrefix(whole, "+") || n > most/1000*perSecond || n < -most/1000*perSecond {
		return time.Time{}, false
	}
	part, err := strconv.ParseUint((decimals + "000000000")[:9], 10, 64)
	if err != nil || has && (decimals == "" || len(decimals) > 9) {
		return time.Time{}, false
	}
	nanos := int64(part) * int64(f.unit) / int64(time.Second)
	if strings.HasPrefix(whole, "-") {
		nanos = -nanos
	}
	if up && !has {
		nanos = int64(f.unit) - 1
	}
	seconds, units := n/perSecond, n%perSecond
	return time.Unix(seconds, units*int64(f.unit)+nanos).UTC(), true
}

func (f epochFormat) format(t time.Time) string {
	if nanos := t.Nanosecond() % int(time.Millisecond); nanos != 0 && f.unit == time.Millisecond && t.Unix() >= 0 {
		return fmt.Sprintf("%d.%06d", t.UnixMilli(), nanos)
	}
	return strconv.FormatInt(t.UnixMilli()/int64(f.unit/time.Millisecond), 10)
}

// maxFormatBytes bounds a date format, which a response repeats for every bucket and value.
const maxFormatBytes = 256
