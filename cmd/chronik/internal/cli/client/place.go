package client

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Place is a position in a topic, as given by --from and --to: the start or end, an offset, or a time. A bare number is
// always an offset, even if it looks like a timestamp, because scripts pass offsets.
type Place struct {
	Earliest, Latest bool
	Offset           int64 // -1 if it is a time
	At               time.Time
	Note             string // how an ambiguous text was interpreted
}

const placeForms = "want earliest, latest, an offset, or a time such as 2026-12-20, '2026-12-20 12:00', 2026-12-20T12:00:00Z, -1h, -2d, now or yesterday"

// ReadPlace parses a position. Times without a zone use the location of now.
func ReadPlace(text string, now time.Time) (Place, error) {
	p := Place{Offset: -1}
	switch word := strings.ToLower(strings.TrimSpace(text)); word {
	case "earliest", "beginning", "start":
		p.Earliest = true
		return p, nil
	case "latest", "end":
		p.Latest = true
		return p, nil
	default:
		if offset, err := strconv.ParseInt(word, 10, 64); err == nil && offset >= 0 && word[0] != '+' {
			p.Offset = offset
			if likely := likelyTime(word, now.Location()); likely != "" {
				p.Note = fmt.Sprintf("%s is read as an offset; the time is written %s", word, likely)
			}
			return p, nil
		}
	}
	span, err := ReadTime(text, now)
	if err != nil {
		return p, fmt.Errorf("%q: %s", text, placeForms)
	}
	p.At, p.Note = span.Begin, span.Note(span.Begin)
	return p, nil
}

// Beyond is the error for an offset that no partition has reached yet.
func (p Place) Beyond(flag, topic string, end int64, now time.Time) error {
	err := fmt.Errorf("%s %d is an offset beyond the end of %s, which is %d", flag, p.Offset, topic, end)
	if likely := likelyTime(strconv.FormatInt(p.Offset, 10), now.Location()); likely != "" {
		err = fmt.Errorf("%w. For the time, write %s %s", err, flag, likely)
	}
	return err
}

// KgoOffset returns the place as the start of a consumer.
func (p Place) KgoOffset() kgo.Offset {
	switch {
	case p.Earliest:
		return kgo.NewOffset().AtStart()
	case p.Latest:
		return kgo.NewOffset().AtEnd()
	case p.Offset >= 0:
		return kgo.NewOffset().At(p.Offset)
	}
	return kgo.NewOffset().AfterMilli(p.At.UnixMilli())
}

// TimeSpan is a parsed time. A date covers a whole day, while a time of day is one instant.
type TimeSpan struct {
	Begin, End time.Time
	exact      bool // the text itself names date, time and zone
}

// Note describes how an ambiguous text was interpreted. at is the instant that was chosen from the span.
func (s TimeSpan) Note(at time.Time) string {
	if s.exact {
		return ""
	}
	return "read as " + at.Format("2006-01-02 15:04:05 -07:00")
}

const timeForms = "want a time such as 2026-12-20, '2026-12-20 12:00', 2026-12-20T12:00:00Z, -1h, -2d, now or yesterday"

// clocks are the accepted layouts for a time of day, alone or after a date. Fractional seconds are parsed implicitly.
var clocks = []string{"15:04:05", "15:04"}

// zones are the accepted layouts for the time zone that follows.
var zones = []string{"", "Z07:00", " Z07:00", "Z0700", " Z0700", " MST"}

// ReadTime parses an absolute or relative time. Times without a zone use the location of now.
func ReadTime(text string, now time.Time) (TimeSpan, error) {
	word := strings.ToLower(strings.TrimSpace(text))
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location())
	switch word {
	case "now":
		return moment(now), nil
	case "today":
		return days(today, 0, 1), nil
	case "yesterday":
		return days(today.AddDate(0, 0, -1), 0, 1), nil
	}
	if ago, ok := strings.CutPrefix(strings.TrimSpace(text), "-"); ok { // as written: 1m is a minute, 1M could be a month
		if at, ok := before(now, ago); ok {
			return moment(at), nil
		}
	}
	word = strings.ToUpper(word) // T, Z and UTC are capitals to the time package
	if at, err := time.ParseInLocation("2006-01-02", word, now.Location()); err == nil {
		return days(at, 0, 1), nil
	}
	if at, err := time.ParseInLocation("2006-01", word, now.Location()); err == nil {
		return days(at, 1, 0), nil
	}
	if at, exact, ok := readClock(word, today); ok {
		return TimeSpan{at, at, exact}, nil
	}
	if likely := likelyTime(word, now.Location()); likely != "" {
		return TimeSpan{}, fmt.Errorf("%q: write that time as %s", text, likely)
	}
	return TimeSpan{}, fmt.Errorf("%q: %s", text, timeForms)
}

// readClock parses a time of day, either for today or after a date. It is exact if it has a date and a zone.
func readClock(word string, today time.Time) (at time.Time, exact, ok bool) {
	for _, clock := range clocks {
		for _, zone := range zones {
			for _, date := range []string{"2006-01-02T", "2006-01-02 "} {
				at, err := time.ParseInLocation(date+clock+zone, word, today.Location())
				if abbreviation, _ := at.Zone(); err == nil && (zone != " MST" || abbreviation == "UTC") { // other abbreviations stand for several zones
					return at, zone != "", true
				}
			}
		}
		if at, err := time.ParseInLocation("2006-01-02 "+clock, today.Format("2006-01-02 ")+word, today.Location()); err == nil {
			return at, false, true
		}
	}
	return at, false, false
}

func moment(at time.Time) TimeSpan { return TimeSpan{Begin: at, End: at} }

func days(begin time.Time, months, more int) TimeSpan {
	return TimeSpan{Begin: begin, End: begin.AddDate(0, months, more)}
}

var wholeDays = regexp.MustCompile(`^(\d{1,6})([dw])(.*)$`)

// before subtracts a duration from now. The duration may begin with days or weeks, which are calendar days.
func before(now time.Time, ago string) (time.Time, bool) {
	if m := wholeDays.FindStringSubmatch(ago); m != nil {
		n, _ := strconv.Atoi(m[1]) // digits
		if m[2] == "w" {
			n *= 7
		}
		now, ago = now.AddDate(0, 0, -n), m[3]
		if ago == "" {
			return now, true
		}
	}
	d, err := time.ParseDuration(ago)
	return now.Add(-d), err == nil && d > 0
}

// likelyTime guesses whether a plain number is a time: 20261220, a date with a time of day, or a Unix timestamp. It
// returns that time in a form that ReadTime accepts, or "".
func likelyTime(number string, in *time.Location) string {
	for _, layout := range []string{"20060102", "200601021504", "20060102150405"} {
		at, err := time.ParseInLocation(layout, number, in)
		if err != nil || at.Year() < 1970 || at.Year() >= 2100 {
			continue
		}
		if layout == "20060102" {
			return at.Format("2006-01-02")
		}
		return at.Format("2006-01-02T15:04:05Z07:00")
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return ""
	}
	for unit, digits := range map[time.Duration]int{time.Second: 10, time.Millisecond: 13, time.Microsecond: 16, time.Nanosecond: 19} {
		if len(number) == digits {
			return time.Unix(0, 0).Add(time.Duration(n) * unit).UTC().Format("2006-01-02T15:04:05.999999999Z")
		}
	}
	return ""
}
