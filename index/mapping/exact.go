package mapping

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
)

// number is a JSON number. It is exact for every integer of up to 64 bits, signed or not, and is the nearest float64
// otherwise. 10 and 10.0 are the same number.
type number struct {
	floor float64
	rest  uint16 // the distance from floor, for an integer beyond 2^53
}

func wholeNumber(negative bool, magnitude uint64) number {
	step := uint64(1) << max(0, bits.Len64(magnitude)-53) // between the float64s of this size
	rest := magnitude % step
	switch floor := float64(magnitude - rest); {
	case !negative:
		return number{floor, uint16(rest)}
	case rest == 0:
		return number{floor: 0 - floor}
	default:
		return number{-(floor + float64(step)), uint16(step - rest)}
	}
}

func int64Number(v int64) number {
	if v < 0 {
		return wholeNumber(true, -uint64(v))
	}
	return wholeNumber(false, uint64(v))
}

// parseNumber accepts what parseDecimal accepts, if it fits a float64.
func parseNumber(text string) (n number, ok bool) {
	if !decimalDigits(text) {
		return n, false
	}
	d, ok := parseDecimal(text)
	if !ok {
		return n, false
	}
	if !d.fraction && !d.huge {
		return wholeNumber(d.negative, d.whole), true
	}
	n.floor, ok = parseDouble(text)
	return n, ok
}

// parseBound is like parseNumber, for a range bound, which may be out of range.
func parseBound(text string) (n number, ok bool) {
	n, ok = parseNumber(text)
	if ok || !math.IsInf(n.floor, 0) {
		return n, ok
	}
	return n, true
}

// isHugeInteger reports whether text, which is n, is an integer of more than 64 bits. Such an integer is an id. It is
// indexed as a string, so that it stays exact.
func isHugeInteger(n number, text string) bool {
	return (n.floor >= 1<<64 || n.floor < -1<<63) && !strings.ContainsAny(text, ".eE")
}

func (n number) int64() (v int64, ok bool) {
	if n.floor < -1<<63 || n.floor >= 1<<63 || n.floor != math.Floor(n.floor) {
		return 0, false
	}
	return int64(n.floor) + int64(n.rest), true
}

// value returns an int64, a uint64 or a float64: the first that holds n.
func (n number) value() any {
	if v, ok := n.int64(); ok {
		return v
	}
	if n.floor >= 1<<63 && n.floor < 1<<64 {
		return uint64(n.floor) + uint64(n.rest)
	}
	return n.floor
}

func (n number) String() string {
	switch v := n.value().(type) {
	case int64:
		return strconv.FormatInt(v, 10)
	case uint64:
		return strconv.FormatUint(v, 10)
	}
	return NumberWord(n.floor)
}

const restDigits = 4

// appendTerm appends hex digits that sort like the numbers: 16 for floor and 4 for rest, without the zero bytes at their
// end. Most numbers in logs take two or three bytes.
func (n number) appendTerm(dst []byte) []byte {
	start := len(dst)
	dst = appendHex(appendHex(dst, doubleBits(n.floor), wideDigits), uint64(n.rest), restDigits)
	for len(dst) > start+2 && dst[len(dst)-1] == '0' && dst[len(dst)-2] == '0' {
		dst = dst[:len(dst)-2]
	}
	return dst
}

func parseNumberTerm(term []byte) (n number, ok bool) {
	if len(term) == 0 || len(term) > wideDigits+restDigits {
		return n, false
	}
	wide := min(len(term), wideDigits)
	high, ok := parseHex(term[:wide], wide)
	rest, restOK := parseHex(term[wide:], len(term)-wide)
	rest <<= 4 * (wideDigits + restDigits - len(term))
	floor := doubleOfBits(high << (4 * (wideDigits - wide)))
	return number{floor, uint16(rest)}, ok && restOK && !math.IsNaN(floor)
}
