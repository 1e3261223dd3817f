package serde

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"
	"unicode/utf8"
)

// walker writes the JSON of one record. Its buffers serve the next one.
type walker struct {
	out   []byte
	limit int // of out, and of what else grows with the record
	in    []byte

	exact bool   // see Decoder.Exact
	lost  string // what the JSON does not show
	doubt string // why the JSON may not be what the producer meant

	// Protobuf only; see scan.
	entries []protoEntry
	heads   []protoHead
	members []mapMember
	visited int
}

var (
	errOutput    = fmt.Errorf("%w: its JSON would exceed the limit for a record of this size", ErrTooLarge)
	errDepth     = fmt.Errorf("%w: it is nested deeper than %d levels", ErrTooLarge, maxDepth)
	errTruncated = errors.New("the data ends too early")
	errTrailing  = errors.New("bytes are left over")
	errVarint    = errors.New("an integer is malformed")
)

// outputLimit allows for defaults and names, which take no room in a record.
func outputLimit(input int) int { return min(64<<10+64*input, 16<<20) }

// room fails unless n more bytes of output fit.
func (w *walker) room(n int) error {
	if len(w.out)+n > w.limit {
		return errOutput
	}
	return nil
}

func (w *walker) string(s []byte) error {
	const worstEscape = 6
	if w.room(worstEscape*len(s)) != nil && w.room(escapedBytes(s)) != nil {
		return errOutput
	}
	if w.exact && !utf8.Valid(s) {
		w.lost = "bytes in a string that are not UTF-8"
	}
	// Most strings are short and need no escape, and then one loop is faster than a check and a copy.
	if out := w.out[len(w.out):cap(w.out)]; len(s) <= 32 && len(out) >= len(s)+2 {
		plain, inner := true, out[1:][:len(s)]
		for i, c := range s {
			inner[i], plain = c, plain && verbatim[c]
		}
		if plain {
			out[0], out[len(s)+1], w.out = '"', '"', w.out[:len(w.out)+len(s)+2]
			return nil
		}
	}
	w.out = appendString(w.out, s)
	return nil
}

// escapedBytes is about the length of appendString.
func escapedBytes(s []byte) int {
	n := len(s)
	for _, c := range s {
		if c < ' ' {
			n += 5
		}
	}
	return n
}

func (w *walker) base64(b []byte) error {
	if err := w.room(base64.StdEncoding.EncodedLen(len(b))); err != nil {
		return err
	}
	w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), b), '"')
	return nil
}

// closeWith ends an array or object whose members each have a comma after them.
func closeWith(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}

// verbatim has the bytes that stand for themselves in a JSON string.
var verbatim = func() (table [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// appendString writes a JSON string, with U+FFFD for each byte that is not UTF-8.
func appendString[T string | []byte](dst []byte, s T) []byte {
	const hex, short, letters = "0123456789ABCDEF", "\"\\\n\r\t\b\f", `"\nrtbf`
	dst = append(dst, '"')
	start := 0
	for i := 0; i < len(s); i++ {
		c := s[i]
		if verbatim[c] {
			continue
		}
		if c >= utf8.RuneSelf {
			if _, size := utf8.DecodeRuneInString(string(s[i:min(i+utf8.UTFMax, len(s))])); size > 1 {
				i += size - 1
				continue
			}
		}
		dst, start = append(dst, s[start:i]...), i+1
		at := 0
		for at < len(short) && short[at] != c {
			at++
		}
		switch {
		case at < len(short):
			dst = append(dst, '\\', letters[at])
		case c < ' ':
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			dst = utf8.AppendRune(dst, utf8.RuneError)
		}
	}
	return append(append(dst, s[start:]...), '"')
}

// jsonKey returns a name as it stands in front of a value.
func jsonKey(name string) string { return string(appendString(nil, name)) + ":" }

func appendFloat(dst []byte, f float64, bits int) []byte {
	switch abs := math.Abs(f); {
	case f != f:
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case bits == 64 && abs >= 0.01 && abs < 1e12 && math.Round(abs*100)/100 == abs:
		return appendHundredths(dst, f)
	case abs != 0 && (abs < 1e-6 || abs >= 1e15):
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// appendHundredths writes a number with at most two decimals, such as a price. With at most 15 digits these are its
// shortest form, so the search for that can be skipped.
func appendHundredths(dst []byte, f float64) []byte {
	if f < 0 {
		dst = append(dst, '-')
	}
	n := uint64(math.Round(math.Abs(f) * 100))
	dst = strconv.AppendUint(dst, n/100, 10)
	if n%100 != 0 {
		dst = append(dst, '.', '0'+byte(n/10%10))
	}
	if n%10 != 0 {
		dst = append(dst, '0'+byte(n%10))
	}
	return dst
}

// The times that RFC 3339 can write, in seconds since 1970.
const firstSecond, lastSecond = -62135596800, 253402300799

// appendTime writes a count of units since 1970 as RFC 3339, or as that number if it is out of range.
func appendTime(dst []byte, n int64, unit time.Duration) []byte {
	seconds, nanos := n*86400, int64(0) // a date is an int32
	if unit <= time.Second {
		perSecond := int64(time.Second / unit)
		seconds, nanos = n/perSecond, n%perSecond*int64(unit)
	}
	if seconds < firstSecond || seconds > lastSecond || seconds == firstSecond && nanos < 0 {
		return strconv.AppendInt(dst, n, 10)
	}
	if unit <= time.Second {
		return appendInstant(dst, time.Unix(seconds, nanos).UTC())
	}
	return append(time.Unix(seconds, 0).UTC().AppendFormat(append(dst, '"'), time.DateOnly), '"')
}

// appendInstant writes a time in UTC as a string in RFC3339Nano. AppendFormat takes a tenth of a record's decoding.
func appendInstant(dst []byte, t time.Time) []byte {
	const blank = `"0000-00-00T00:00:00.000000000`
	dst = append(dst, blank...)
	text := (*[len(blank)]byte)(dst[len(dst)-len(blank):])
	pair := func(at, n int) { text[at], text[at+1] = '0'+byte(uint(n)/10%10), '0'+byte(uint(n)%10) }
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	pair(1, year/100)
	pair(3, year)
	pair(6, int(month))
	pair(9, day)
	pair(12, hour)
	pair(15, minute)
	pair(18, second)
	end := len(blank) - len(".000000000")
	for at, rest := end+1, uint(t.Nanosecond()); rest > 0; at, rest = at+1, rest%1e8*10 {
		text[at], end = '0'+byte(rest/1e8), at+1
	}
	return append(dst[:len(dst)-len(blank)+end], 'Z', '"')
}

// A larger decimal is shown as its bytes. PostgreSQL allows 1,000 digits.
const maxDecimalBytes, maxScale = 512, 1000

// decimal writes an integer in two's complement, divided by 10^scale, with all its digits.
func (w *walker) decimal(unscaled []byte, scale int64) error {
	if len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return w.base64(unscaled)
	}
	var small [20]byte
	digits := small[:0]
	if len(unscaled) <= 8 {
		n := int64(0)
		for i, b := range unscaled {
			n = n<<8 | int64(b)
			if i == 0 {
				n = int64(int8(b))
			}
		}
		digits = strconv.AppendInt(digits, n, 10)
	} else {
		n := new(big.Int).SetBytes(unscaled)
		if unscaled[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
		}
		digits = n.Append(nil, 10)
	}
	if digits[0] == '-' {
		w.out, digits = append(w.out, '-'), digits[1:]
	}
	switch whole := len(digits) - int(scale); {
	case scale == 0:
		w.out = append(w.out, digits...)
	case scale < 0:
		w.out = strconv.AppendInt(append(append(w.out, digits...), 'e'), -scale, 10)
	case whole > 0:
		w.out = append(append(append(w.out, digits[:whole]...), '.'), digits[whole:]...)
	default:
		w.out = append(w.out, '0', '.')
		for range -whole {
			w.out = append(w.out, '0')
		}
		w.out = append(w.out, digits...)
	}
	return nil
}
