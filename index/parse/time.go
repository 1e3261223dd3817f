package parse

import (
	"bytes"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// Time is what the time field of a record says.
type Time struct {
	Found bool      // the record has the field
	At    time.Time // zero if its value is not a time
	Local bool      // the value names no zone, so At is in the Parser's
}

const withoutZone = "2006-01-02T15:04:05.999999999"

// programLayouts are the times of Apache's error log, Tomcat, Redis and Flask. Queries do not need them.
var programLayouts = []string{time.ANSIC, "02-Jan-2006 15:04:05", "02 Jan 2006 15:04:05", "02/Jan/2006 15:04:05"}

func (p *Parser) eventTime() Time {
	if p.timeField == "" {
		return Time{}
	}
	at := p.find(p.timeField)
	if at < 0 {
		return Time{}
	}
	text, isString := p.textOf(at)
	if !isString && string(text) == "null" {
		return Time{}
	}
	if t, ok := timetext.Parse(stringOf(text)); ok && t.Finest >= timetext.Day {
		return Time{true, t.Start(p.zone), !t.Zoned}
	}
	if t, ok := timetext.UnixTime(stringOf(text)); ok && t.Year() > 1972 && t.Year() < 2200 { // or it is a duration, or a date's digits
		return Time{Found: true, At: t}
	}
	if t, ok := timetext.Parse(stringOf(p.rewritten(text))); ok && t.Finest >= timetext.Day {
		return Time{true, t.Start(p.zone), !t.Zoned}
	}
	return Time{Found: true}
}

// rewritten returns a time that only programs write in a form of package timetext, or nil.
func (p *Parser) rewritten(text []byte) []byte {
	const longest = 64
	if len(text) > longest {
		return nil
	}
	if complete, rest, ok := p.cutSyslogTime(text); ok && len(rest) == 0 {
		return complete
	}
	for _, layout := range programLayouts {
		if t, err := time.Parse(layout, stringOf(text)); err == nil {
			return p.keep(t.AppendFormat(p.made, withoutZone))
		}
	}
	// An abbreviation such as CST is ambiguous, unless it is one of the Parser's zone. PostgreSQL writes them.
	clock := text[:max(bytes.LastIndexByte(text, ' '), 0)]
	t, ok := timetext.Parse(stringOf(clock))
	for _, near := range []time.Duration{0, -time.Hour, time.Hour} { // it tells apart the two hours when the clocks go back
		if name, offset := t.Start(p.zone).Add(near).Zone(); ok && !t.Zoned && string(text[len(clock):]) == " "+name {
			return p.keep(t.Start(time.FixedZone("", offset)).AppendFormat(p.made, time.RFC3339Nano))
		}
	}
	return nil
}
