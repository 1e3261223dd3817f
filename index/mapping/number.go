package mapping

import (
	"math"
	"strconv"
	"strings"
)

// decimal is the exact integer part of a written number.
type decimal struct {
	negative bool
	whole    uint64
	huge     bool // whole does not fit
	fraction bool // the fraction is not zero
}

// parseDecimal parses a JSON number. It also allows a leading sign and leading zeros.
func parseDecimal(text string) (d decimal, ok bool) { return parseScaled(text, 0) }

// parseScaled is like parseDecimal, for the number times 10^scale.
func parseScaled(text string, scale int) (d decimal, ok bool) {
	mantissa, exponent, ok := splitExponent(text)
	if !ok {
		return d, false
	}
	if mantissa[0] == '-' || mantissa[0] == '+' {
		d.negative = mantissa[0] == '-'
		mantissa = mantissa[1:]
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	point := len(whole) + exponent + scale // the number of digits before the decimal point
	seen := 0
	for _, part := range [2]string{whole, fraction} {
		for i := range len(part) {
			c := part[i]
			if c < '0' || c > '9' {
				return d, false
			}
			d.digit(c-'0', seen < point)
			seen++
		}
	}
	for ; seen < point && d.whole != 0 && !d.huge; seen++ {
		d.digit(0, true)
	}
	return d, seen > 0 && len(whole)+len(fraction) > 0
}

func (d *decimal) digit(c byte, beforePoint bool) {
	switch {
	case !beforePoint:
		d.fraction = d.fraction || c != 0
	case d.whole > (math.MaxUint64-uint64(c))/10:
		d.huge = true
	default:
		d.whole = d.whole*10 + uint64(c)
	}
}

// splitExponent splits off the exponent, and clamps it to ±2^20.
func splitExponent(text string) (mantissa string, exponent int, ok bool) {
	mantissa = text
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		mantissa = text[:i]
		if strings.ContainsAny(text[i+1:], "eE.") { // most hex ids end here, without the allocation of an error
			return "", 0, false
		}
		n, err := strconv.ParseInt(text[i+1:], 10, 64)
		if err != nil && !isOverflow(err) {
			return "", 0, false
		}
		exponent = int(min(max(n, -1<<20), 1<<20))
	}
	return mantissa, exponent, mantissa != ""
}

func isOverflow(err error) bool {
	numError, _ := err.(*strconv.NumError)
	return numError != nil && numError.Err == strconv.ErrRange
}

// parseWhole parses a 64-bit integer. 1e3 and 5.0 are integers, and 1.5 is not.
func parseWhole(text string) (v int64, ok bool) {
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		return v, true // the usual case
	}
	d, ok := parseDecimal(text)
	if !ok || d.fraction {
		return 0, false
	}
	v, clamped := d.int64()
	return v, !clamped
}

// parseTruncated is like parseWhole, but drops a fraction, as Elasticsearch does when it indexes an integer field.
func parseTruncated(text string) (v int64, ok bool) {
	if v, ok := parseWhole(text); ok {
		return v, true
	}
	d, ok := parseDecimal(text)
	v, clamped := d.int64()
	return v, ok && !clamped
}

// int64 returns the integer part, clamped to the range of an int64.
func (d decimal) int64() (v int64, clamped bool) {
	switch {
	case d.negative && (d.huge || d.whole > signBit):
		return math.MinInt64, true
	case d.negative:
		return -int64(d.whole), false // also correct for 1<<63
	case d.huge || d.whole >= signBit:
		return math.MaxInt64, true
	}
	return int64(d.whole), false
}

// floor returns the largest int64 that is not above d. before means that d is below all int64 values, and after that it
// is above all of them.
func (d decimal) floor() (v int64, before, after bool) {
	v, clamped := d.int64()
	if d.negative && !clamped && d.fraction {
		if v == math.MinInt64 {
			return v, true, false
		}
		v--
	}
	return v, clamped && d.negative, clamped && !d.negative
}

// parseDouble reads a JSON number that a float64 can hold, rounded.
func parseDouble(text string) (v float64, ok bool) {
	if !decimalDigits(text) {
		return 0, false
	}
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil
}

// decimalDigits rejects the words, hex digits and underscores that strconv would also accept. It also rejects a second point,
// which spares IP addresses and versions the parser.
func decimalDigits(text string) bool {
	points := 0
	for i := range len(text) {
		if c := text[i]; c == '.' {
			points++
		} else if (c < '0' || c > '9') && c != '-' && c != '+' && c != 'e' && c != 'E' {
			return false
		}
	}
	return len(text) > 0 && points <= 1
}
