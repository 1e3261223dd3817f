package cmdline

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/units"
)

// Options returns the rules by which kong reads flags and variables, and turns their text into numbers, durations and URLs.
func Options() []kong.Option {
	options := []kong.Option{
		kong.DefaultEnvars("CHRONIK"),
		kong.WithHyphenPrefixedParameters(true), // --from -1h
		kong.TypeMapper(reflect.TypeFor[time.Duration](), reader("a duration", func(text string, to reflect.Value) error {
			d, err := units.Duration(text)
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
