package mapping

import (
	"crypto/sha256"
	"encoding/hex"
	"math"
	"net/netip"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/index/segment"
)

const (
	wideDigits      = 16 // of a long, double, date
	timestampDigits = 12 // enough until the year 10889
	ipDigits        = 32

	// MaxKeyword is the maximum length in bytes of a keyword, key or header that is indexed unchanged. A longer one is
	// truncated and distinguished by a hash (KeyTerm).
	MaxKeyword = 1024

	maxTimestamp = 1<<(4*timestampDigits) - 1
	signBit      = 1 << 63
	lowerHex     = "0123456789abcdef"
)

// LongTerm encodes v so that terms sort like numbers: 16 hex digits, the sign bit flipped.
func LongTerm(v int64) string { return hexTerm(uint64(v)^signBit, wideDigits) }

// DoubleTerm encodes v, which is not NaN, so that terms sort like numbers. -0 becomes 0.
func DoubleTerm(v float64) string { return hexTerm(doubleBits(v), wideDigits) }

// DateTerm encodes a time in ms since 1970.
func DateTerm(ms int64) string { return LongTerm(ms) }

// TimestampTerm encodes a record's timestamp in ms since 1970. A value beyond 12 hex digits is clamped, so that such
// records still sort last.
func TimestampTerm(ms int64) string { return hexTerm(timestampBits(ms), timestampDigits) }

// OffsetTerm is the _id of the record at offset, which is not negative.
func OffsetTerm(offset int64) string { return segment.ID(offset) }

// IPTerm encodes an address without its zone; an IPv4 address as the IPv6 address ::ffff:a.b.c.d.
func IPTerm(a netip.Addr) string {
	b := a.As16()
	return hex.EncodeToString(b[:])
}

// KeyText is a key or header value as text. Bytes that are not UTF-8 become "0x" and their hex digits: a serialized
// number is then shown, and found, as tools print it.
func KeyText(value []byte) string {
	if utf8.Valid(value) {
		return string(value)
	}
	return "0x" + hex.EncodeToString(value)
}

// KeyTerm returns the term of a keyword, key or header value. That is its KeyText, except that a text longer than
// MaxKeyword is truncated at a character boundary and gets 16 bytes of the value's SHA-256. Values therefore have equal
// terms only if they are equal, or if one is a text that spells out the other's digits or term.
func KeyTerm(value []byte) string {
	text := KeyText(value)
	if len(text) <= MaxKeyword || isCutTerm(text) {
		return text
	}
	return strings.ToValidUTF8(text[:MaxKeyword], "") + hashSuffix(value)
}

const (
	cutMark    = "…"
	hashDigits = 32
)

func hashSuffix(value []byte) string {
	sum := sha256.Sum256(value)
	return cutMark + hex.EncodeToString(sum[:hashDigits/2])
}

// isCutTerm reports whether text is the truncated term of a longer value, as an aggregation shows it. A search for such
// a term means the longer value.
func isCutTerm(text string) bool {
	cut := len(text) - len(cutMark) - hashDigits
	return cut > MaxKeyword-utf8.UTFMax && cut <= MaxKeyword &&
		strings.HasPrefix(text[cut:], cutMark) && strings.Trim(text[cut+len(cutMark):], lowerHex) == ""
}

// These functions decode terms. ok reports whether term is of the expected kind.

// ParseLong ignores the further digits of date_nanos and unsigned_long.
func ParseLong(term []byte) (v int64, ok bool) {
	if len(term) == wideDigits+nanoDigits || len(term) == 2*wideDigits {
		term = term[:wideDigits]
	}
	u, ok := parseHex(term, wideDigits)
	return int64(u ^ signBit), ok
}

func ParseDouble(term []byte) (v float64, ok bool) {
	u, ok := parseHex(term, wideDigits)
	return doubleOfBits(u), ok
}

func ParseDate(term []byte) (ms int64, ok bool) { return ParseLong(term) }

func ParseTimestamp(term []byte) (ms int64, ok bool) {
	u, ok := parseHex(term, timestampDigits)
	return int64(u), ok
}

func ParseOffset(term []byte) (offset int64, ok bool) { return segment.ParseID(term) }

// ParseIP returns an IPv4 address in its IPv4 form.
func ParseIP(term []byte) (a netip.Addr, ok bool) {
	var b [ipDigits / 2]byte
	if len(term) != ipDigits {
		return a, false
	}
	if _, err := hex.Decode(b[:], term); err != nil {
		return a, false
	}
	return netip.AddrFrom16(b).Unmap(), true
}

func doubleBits(v float64) uint64 {
	u := math.Float64bits(v + 0) // turns -0 into 0
	if u&signBit != 0 {
		return ^u // the larger a negative number's bits, the smaller it is
	}
	return u | signBit
}

func doubleOfBits(u uint64) float64 {
	if u&signBit != 0 {
		return math.Float64frombits(u ^ signBit)
	}
	return math.Float64frombits(^u)
}

func timestampBits(ms int64) uint64 { return uint64(min(max(ms, 0), maxTimestamp)) }

func hexTerm(u uint64, digits int) string {
	return string(appendHex(make([]byte, 0, wideDigits), u, digits))
}

func appendHex(dst []byte, u uint64, digits int) []byte {
	for shift := 4 * (digits - 1); shift >= 0; shift -= 4 {
		dst = append(dst, lowerHex[u>>shift&15])
	}
	return dst
}

func parseHex(term []byte, digits int) (u uint64, ok bool) {
	if len(term) != digits {
		return 0, false
	}
	for _, c := range term {
		if hexValues[c] < 0 {
			return 0, false
		}
		u = u<<4 | uint64(hexValues[c])
	}
	return u, true
}

// hexValues has -1 for the bytes that are not in lowerHex. A branch between digits and letters would be unpredictable.
var hexValues = func() (values [256]int8) {
	for c := range values {
		values[c] = int8(strings.IndexByte(lowerHex, byte(c)))
	}
	return values
}()
