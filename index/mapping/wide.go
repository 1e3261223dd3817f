package mapping

import (
	"math"
	"time"
)

// Three of Elasticsearch's types are a Kind with an option. A scaled_float is rounded before it becomes a term. The others can
// have values between or above those of their Kind, whose terms get further digits. So all terms of a Kind sort together, and
// any field of that Kind decodes them:
//
//	date_nanos      the term of the millisecond, then 6 digits for the nanoseconds after it, unless there are none
//	unsigned_long   from 2^63 on, the term of the greatest long, then 16 digits

// The options in search.fields.
const (
	NanosOption    = "nanos=true"
	UnsignedOption = "unsigned=true"
	ScaleOption    = "scaling_factor"
)

const nanoDigits = 6

// Numbers has the options for Elasticsearch's numeric types that are more than a Kind.
type Numbers struct {
	Nanos    bool    `json:"nanos,omitempty"`    // for a Date: date_nanos
	Unsigned bool    `json:"unsigned,omitempty"` // for a Long: unsigned_long
	Scale    float64 `json:"scale,omitempty"`    // for a Double: the scaling_factor of scaled_float
}

// rounded returns the value that a field with these options stores for v.
func (n Numbers) rounded(v float64) float64 {
	if scaled := math.Floor(v*n.Scale + 0.5); n.Scale != 0 && !math.IsInf(scaled, 0) {
		return scaled / n.Scale
	}
	return v
}

// appendTime appends the term of a time in f, a Date.
func (f Field) appendTime(dst []byte, t time.Time) []byte {
	dst = appendHex(dst, uint64(t.UnixMilli())^signBit, wideDigits)
	if nanos := t.Nanosecond() % int(time.Millisecond); f.Nanos && nanos > 0 {
		dst = appendHex(dst, uint64(nanos), nanoDigits)
	}
	return dst
}

// TimeTerm returns the term of a time in f, a Date.
func (f Field) TimeTerm(t time.Time) string { return string(f.appendTime(nil, t)) }

// TimeRange returns the terms of f, a Date with Nanos, for the times in [low, high].
func (f Field) TimeRange(low, high time.Time) Interval {
	return Interval{f.TimeTerm(low), f.TimeTerm(high.Add(time.Nanosecond))}
}

// NanosOf returns the nanoseconds after the millisecond of a term of a Date.
func NanosOf(term []byte) int {
	nanos, _ := parseHex(term[min(len(term), wideDigits):], nanoDigits)
	return int(nanos)
}

// unsignedTerm returns the term of an unsigned_long.
func unsignedTerm(v uint64) string {
	if v <= math.MaxInt64 {
		return LongTerm(int64(v))
	}
	return LongTerm(math.MaxInt64) + hexTerm(v, wideDigits)
}

// parseUnsigned returns the value of a term of a Long that is too large for an int64.
func parseUnsigned(term []byte) (v uint64, ok bool) {
	return parseHex(term[min(len(term), wideDigits):], wideDigits)
}

// unsigned returns the integer part of d. ok is false if an unsigned_long cannot hold it.
func (d decimal) unsigned() (v uint64, ok bool) {
	return d.whole, !d.huge && (!d.negative || d.whole == 0)
}

// unsignedPosition is like longPosition.
func unsignedPosition(d decimal, after bool) position {
	if d.negative || !d.huge && d.whole < math.MaxInt64 {
		return longPosition(d, after)
	}
	step := oneIf(after || d.fraction)
	return position{unsignedTerm(d.whole + step), d.huge || d.whole+step == 0}
}
