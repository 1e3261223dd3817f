// Package units reads the durations and sizes that users type into the CLI and the console, such as 7d or 1GB.
package units

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// calendarUnits may be capitals. M may not: it could be a month or a minute.
var calendarUnits = strings.NewReplacer("Y", "y", "W", "w", "D", "d", "H", "h", "S", "s")

// amountAndUnit matches one number with a unit that may be spelled out, as in "3 days" or "1.5d".
var amountAndUnit = regexp.MustCompile(
	`^(\d{1,6}(?:\.\d+)?) ?(m|(?i:[ywdhs]|(?:year|week|day|hour|hr|minute|min|second|sec)s?))$`)

const day = 24 * time.Hour

var lengths = map[byte]time.Duration{'y': 365 * day, 'w': 7 * day, 'd': day, 'h': time.Hour, 'm': time.Minute, 's': time.Second}

// Duration parses Go's durations, optionally preceded by years of 365 days, weeks and days.
func Duration(text string) (time.Duration, error) {
	if m := amountAndUnit.FindStringSubmatch(text); m != nil {
		amount, _ := strconv.ParseFloat(m[1], 64) // digits
		if millis := math.Round(amount * float64(lengths[strings.ToLower(m[2])[0]].Milliseconds())); millis < math.MaxInt64/2e6 {
			return time.Duration(millis) * time.Millisecond, nil
		}
	}
	rest, whole := calendarUnits.Replace(text), time.Duration(0)
	for _, letter := range []byte("ywd") {
		number, after, found := strings.Cut(rest, string(letter))
		n, err := strconv.ParseUint(number, 10, 32)
		if !found || err != nil {
			continue
		}
		if time.Duration(n) > (math.MaxInt64/2-whole)/lengths[letter] {
			return 0, fmt.Errorf("%q is too long for a duration", text)
		}
		whole += time.Duration(n) * lengths[letter]
		rest = after
		if rest == "" {
			return whole, nil
		}
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil && strings.Trim(text, "0") != "" {
		return 0, fmt.Errorf("%q has no unit: write %ss or %sms", text, text, text)
	}
	d, err := time.ParseDuration(rest)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration such as 500ms, 30s, 1h30m or 7d", text)
	}
	return whole + d, nil
}

var sizes = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?i:([kmgt])(i?b|i)?|b)$`)

// Size parses a size as GNU tools do: kB, MB, GB and TB are powers of 1000, while K, Ki, KiB, M, Mi, MiB and so on
// are powers of 1024.
func Size(text string) (int64, bool) {
	m := sizes.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	step := int64(1024)
	if strings.EqualFold(m[3], "b") {
		step = 1000
	}
	size, ok := new(big.Rat).SetString(m[1])
	if !ok {
		return 0, false
	}
	for range strings.Index("_kmgt", strings.ToLower(m[2] + "_")[:1]) {
		size.Mul(size, big.NewRat(step, 1))
	}
	return size.Num().Int64(), size.IsInt() && size.Num().IsInt64()
}

// configUnits gives the unit of Kafka's numeric configs by the suffix of their names.
var configUnits = []struct {
	suffix string
	unit   time.Duration // 0: bytes
}{
	{".ms", time.Millisecond},
	{".seconds", time.Second},
	{".minutes", time.Minute},
	{".hours", time.Hour},
	{".bytes", 0},
	{".bytes.per.second", 0},
	{".throttled.rate", 0},
}

// ConfigNumber converts a duration or size such as 7d or 1GB to the number that the Kafka config takes. Any other text,
// or a value that is not a whole number of the unit, is passed on for the broker to validate.
func ConfigNumber(key, text string) string {
	text = strings.TrimSpace(text)
	for _, c := range configUnits {
		if !strings.HasSuffix(key, c.suffix) {
			continue
		}
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			return text
		}
		if c.unit == 0 {
			if n, ok := Size(text); ok {
				return strconv.FormatInt(n, 10)
			}
		} else if d, err := Duration(text); err == nil && d%c.unit == 0 && d < math.MaxInt64 {
			return strconv.FormatInt(int64(d/c.unit), 10)
		}
	}
	return text
}
