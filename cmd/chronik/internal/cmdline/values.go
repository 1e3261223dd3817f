package cmdline

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"net"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// Options returns the rules by which kong reads flags and variables, and turns their text into numbers, durations and URLs.
func Options() []kong.Option {
	options := []kong.Option{
		kong.DefaultEnvars("CHRONIK"),
		kong.WithHyphenPrefixedParameters(true), // --from -1h
		kong.TypeMapper(reflect.TypeFor[time.Duration](), reader("a duration", func(text string, to reflect.Value) error {
			d, err := readDuration(text)
			to.SetInt(int64(d))
			return err
		})),
		kong.TypeMapper(reflect.TypeFor[slog.Level](), reader("a level", func(text string, to reflect.Value) error {
			var level slog.Level
			if strings.EqualFold(text, "warning") {
				text = "warn"
			}
			if level.UnmarshalText([]byte(text)) != nil {
				return fmt.Errorf("%q is none of debug, info, warn and error", text)
			}
			to.Set(reflect.ValueOf(level))
			return nil
		})),
		kong.TypeMapper(reflect.TypeFor[map[string]string](), reader("KEY=VALUE", readPairs)),
		kong.KindMapper(reflect.String, kong.MapperFunc(readBytes)),
		kong.NamedMapper("node-url", reader("a URL", func(text string, to reflect.Value) error {
			to.SetString(NodeURL(text))
			return nil
		})),
	}
	for _, kind := range []reflect.Kind{reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64} {
		options = append(options, kong.KindMapper(kind, reader("a number", readInt)))
	}
	return options
}

func reader(what string, read func(text string, to reflect.Value) error) kong.MapperFunc {
	return func(ctx *kong.DecodeContext, to reflect.Value) error {
		var text string
		if err := ctx.Scan.PopValueInto(what, &text); err != nil {
			return err
		}
		return read(strings.TrimSpace(text), to)
	}
}

// readBytes reads a string as it was given. Kong's own mapper replaces what is not UTF-8.
func readBytes(ctx *kong.DecodeContext, to reflect.Value) error {
	text, given := ctx.Scan.Peek().Value.(string)
	err := ctx.Scan.PopValueInto("string", to.Addr().Interface())
	if given && err == nil {
		to.SetString(text)
	}
	return err
}

// pairStart matches the name of a config and its equals sign.
var pairStart = regexp.MustCompile(`^\s*[\w.-]+\s*=`)

// readPairs adds configs to a map. A semicolon separates two only if a name and = follow it, because values such as
// super.users have semicolons of their own.
func readPairs(text string, to reflect.Value) error {
	if to.IsNil() {
		to.Set(reflect.MakeMap(to.Type()))
	}
	pairs, last := to.Interface().(map[string]string), ""
	for _, part := range kong.SplitEscaped(text, ';') {
		key, value, ok := strings.Cut(part, "=")
		switch {
		case last != "" && !pairStart.MatchString(part) && strings.Contains(part, ":"):
			pairs[last] += ";" + part
		case !ok:
			if last != "" { // the part may be the rest of a secret
				return fmt.Errorf(`expected KEY=VALUE after %s; write a semicolon in its value as \;`, last)
			}
			return fmt.Errorf("expected KEY=VALUE but got %q", config.NameIn(part))
		default:
			pairs[key], last = value, key
		}
	}
	return nil
}

// readInt reads a number. A zero in front does not make it octal.
func readInt(text string, to reflect.Value) error {
	base := 0 // 0x1f and 1_000 are numbers, too
	if strings.Trim(text, "+-0123456789") == "" {
		base = 10
	}
	n, err := strconv.ParseInt(text, base, to.Type().Bits())
	switch {
	case errors.Is(err, strconv.ErrRange):
		return fmt.Errorf("%s is out of range", text)
	case err != nil:
		return fmt.Errorf("%q is not a whole number", text)
	}
	to.SetInt(n)
	return nil
}

// calendarUnits may be capitals. M may not: it could be a month or a minute.
var calendarUnits = strings.NewReplacer("Y", "y", "W", "w", "D", "d", "H", "h", "S", "s")

// readDuration parses Go's durations, optionally preceded by years of 365 days, weeks and days.
func readDuration(text string) (time.Duration, error) {
	rest, whole := calendarUnits.Replace(text), time.Duration(0)
	for _, unit := range []struct {
		letter string
		length time.Duration
	}{{"y", 365 * 24 * time.Hour}, {"w", 7 * 24 * time.Hour}, {"d", 24 * time.Hour}} {
		number, after, found := strings.Cut(rest, unit.letter)
		n, err := strconv.ParseUint(number, 10, 32)
		if !found || err != nil {
			continue
		}
		if time.Duration(n) > (math.MaxInt64/2-whole)/unit.length {
			return 0, fmt.Errorf("%q is too long for a duration", text)
		}
		whole += time.Duration(n) * unit.length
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

// ReadSize parses a size as GNU tools do: kB, MB, GB and TB are powers of 1000, while K, Ki, KiB, M, Mi, MiB and so on
// are powers of 1024.
func ReadSize(text string) (int64, bool) {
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
			if n, ok := ReadSize(text); ok {
				return strconv.FormatInt(n, 10)
			}
		} else if d, err := readDuration(text); err == nil && d%c.unit == 0 && d < math.MaxInt64 {
			return strconv.FormatInt(int64(d/c.unit), 10)
		}
	}
	return text
}

// NodeURL completes an address to the URL of a node's HTTP port.
func NodeURL(text string) string {
	if strings.Contains(text, "://") || text == "" {
		return text
	}
	host, path, _ := strings.Cut(text, "/")
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), "6092")
	}
	return strings.TrimSuffix("http://"+host+"/"+path, "/")
}

// BareAddress removes a Kafka protocol prefix from an address. Other flags select the protocol.
func BareAddress(flag, text string) (string, error) {
	protocol, address, named := strings.Cut(text, "://")
	switch {
	case !named:
		return strings.TrimSpace(text), nil
	case strings.EqualFold(protocol, "PLAINTEXT"):
		return strings.TrimSpace(address), nil
	case strings.HasPrefix(strings.ToUpper(protocol), "SASL") || strings.EqualFold(protocol, "SSL"):
		return "", WrongUse("%s %s: TLS and authentication have their own flags, see --help; write %s", flag, text, address)
	}
	return "", WrongUse("%s %s: want HOST:PORT", flag, text)
}
