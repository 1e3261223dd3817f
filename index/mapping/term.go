package mapping

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
)

// ValueError means that a value of a query does not fit its field's kind.
type ValueError struct {
	Field Field
	Value string
}

func (e *ValueError) Error() string {
	return fmt.Sprintf("field [%s] of kind %s: %q is no such value", e.Field.Path, e.Field.Kind, e.Value)
}

// Term returns the term that f has for the value text, which is a JSON scalar as written, or a string without its
// quotes and escapes. Dates are ISO 8601 or Unix ms. If some is false, the value fits the kind but no record can have
// it, like 1.5 in a Long. The error is a *ValueError. For a Text, use Analyze instead. For a Dynamic field, text is a
// string; use ScalarTerm for other values.
func (f Field) Term(text string) (term string, some bool, err error) {
	switch f.Kind {
	case Dynamic:
		return f.stringTerm(text), true, nil
	case Keyword, Text:
		return KeyTerm([]byte(text)), true, nil
	case Long:
		d, isNumber := parseDecimal(text)
		if !isNumber {
			break
		}
		if v, fits := d.unsigned(); f.Unsigned {
			return unsignedTerm(v), fits && !d.fraction, nil
		}
		v, some := parseWhole(text)
		return LongTerm(v), some, nil
	case Double:
		if v, ok := parseDouble(text); ok {
			return DoubleTerm(f.rounded(v)), true, nil
		}
	case Date, Timestamp:
		if ms, ok := parseDate(text); ok {
			return f.dateTerm(ms), f.Kind == Date || ms >= 0 && ms <= maxTimestamp, nil
		}
	case Boolean:
		if text == "true" || text == "false" {
			return text, true, nil
		}
	case IP:
		if a, ok := parseIP(text); ok {
			return IPTerm(a), true, nil
		}
	}
	return "", false, &ValueError{f, text}
}

func (f Field) isKey() bool { return f.Path == KeyField || f.IsHeader() }

// IsHeader reports whether f is a record header.
func (f Field) IsHeader() bool { return strings.HasPrefix(f.Path, HeaderPrefix) }

func (f Field) dateTerm(ms int64) string {
	if f.Kind == Timestamp {
		return TimestampTerm(ms)
	}
	return DateTerm(ms)
}

// Bound is one end of a range: text as in Term.
type Bound struct {
	Text      string
	Exclusive bool
}

// Range returns the terms of f between two bounds, where nil is unbounded. Bounds for Long and Date may be fractions or
// out of range. The error is a *ValueError.
func (f Field) Range(lo, hi *Bound) (Interval, error) {
	var i Interval
	if lo != nil {
		at, err := f.position(lo.Text, lo.Exclusive)
		if err != nil {
			return i, err
		}
		if at.past {
			return nothing, nil
		}
		i.Lo = at.term
	}
	if hi != nil {
		at, err := f.position(hi.Text, !hi.Exclusive)
		if err != nil {
			return i, err
		}
		if !at.past {
			i.End = at.term
		}
		if at.term == "" && !at.past {
			return nothing, nil // an empty End would be no bound
		}
	}
	return i, nil
}

// nothing is an interval without terms.
var nothing = Interval{Lo: "0", End: "0"}

// position is a point in the order of terms: just before term, or after all terms.
type position struct {
	term string
	past bool
}

// position returns the point just before the terms that equal text or, with after, just after them.
func (f Field) position(text string, after bool) (position, error) {
	switch f.Kind {
	case Long:
		if d, ok := parseDecimal(text); ok && f.Unsigned {
			return unsignedPosition(d, after), nil
		} else if ok {
			return longPosition(d, after), nil
		}
	case Double:
		if v, err := strconv.ParseFloat(text, 64); decimalDigits(text) && (err == nil || isOverflow(err)) {
			return position{term: hexTerm(doubleBits(v)+oneIf(after), wideDigits)}, nil
		}
	case Date, Timestamp:
		if ms, ok := parseDate(text); ok {
			return f.datePosition(ms, after), nil
		}
	default:
		term, _, err := f.Term(text)
		if after {
			term += "\x00" // the next possible term
		}
		return position{term: term}, err
	}
	return position{}, &ValueError{f, text}
}

func longPosition(d decimal, after bool) position {
	v, before, past := d.floor()
	if before {
		return position{term: LongTerm(math.MinInt64)}
	}
	if !past && (after || d.fraction) {
		past = v == math.MaxInt64
		v++
	}
	return position{LongTerm(v), past}
}

func (f Field) datePosition(ms int64, after bool) position {
	switch {
	case f.Kind == Timestamp && ms < 0:
		return position{term: TimestampTerm(0)}
	case f.Kind == Timestamp:
		u := timestampBits(ms) + oneIf(after)
		return position{hexTerm(u, timestampDigits), u > maxTimestamp}
	}
	u := uint64(ms) ^ signBit + oneIf(after)
	return position{hexTerm(u, wideDigits), after && u == 0}
}

// DateRange returns the terms of f for the dates in [low, high], in Unix milliseconds. The smallest and largest int64
// mean unbounded.
func (f Field) DateRange(low, high int64) Interval {
	if f.Kind == Dynamic && low <= high {
		return Interval{string(appendDateTerm(nil, low)), string(appendDateTerm(nil, high)) + "\x00"}
	}
	from, to := f.datePosition(low, false), f.datePosition(high, true)
	if low > high {
		return nothing
	}
	i := Interval{Lo: from.term}
	if !to.past {
		i.End = to.term
	}
	return i
}

func oneIf(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// Number returns a term's numeric value, which is Unix milliseconds for a date. ok is false for other kinds.
func (f Field) Number(term []byte) (v float64, ok bool) {
	switch f.Kind {
	case Dynamic:
		n, ok := dynamicNumber(term)
		return n.floor + float64(n.rest), ok
	case Long, Date:
		if n, ok := parseUnsigned(term); ok {
			return float64(n), true
		}
		n, ok := ParseLong(term)
		return float64(n), ok
	case Timestamp:
		n, ok := ParseTimestamp(term)
		return float64(n), ok
	case Double:
		return ParseDouble(term)
	case Boolean:
		return float64(oneIf(string(term) == "true")), true
	}
	return 0, false
}

// Value decodes term: to an int64 for a Long, Date or Timestamp, to a float64, to a bool, or else to a string. A term
// that f cannot hold is returned as a string. An integer is a uint64 if necessary.
func (f Field) Value(term []byte) any {
	switch f.Kind {
	case Dynamic:
		return dynamicValue(term)
	case Long, Date:
		if v, ok := parseUnsigned(term); ok {
			return v
		}
		if v, ok := ParseLong(term); ok {
			return v
		}
	case Timestamp:
		if v, ok := ParseTimestamp(term); ok {
			return v
		}
	case Double:
		if v, ok := ParseDouble(term); ok {
			return v
		}
	case Boolean:
		return string(term) == "true"
	case IP:
		if a, ok := ParseIP(term); ok {
			return a.String()
		}
	}
	return string(term)
}

// parseIP drops a zone such as %eth0, as Elasticsearch does.
func parseIP(text string) (netip.Addr, bool) {
	a, err := netip.ParseAddr(text)
	return a.WithZone(""), err == nil
}

// PrefixRange returns the addresses of a network like 10.0.0.0/8 as terms of an IP field. ok reports whether text is a
// network.
func PrefixRange(text string) (i Interval, ok bool) {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return i, false
	}
	bits := p.Bits()
	if p.Addr().Is4() {
		bits += 96
	}
	first := p.Masked().Addr().As16()
	last := first
	for n := bits; n < 128; n++ {
		last[n/8] |= 1 << (7 - n%8)
	}
	return Interval{IPTerm(netip.AddrFrom16(first)), IPTerm(netip.AddrFrom16(last)) + "\x00"}, true
}
