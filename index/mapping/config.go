package mapping

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/internal/base/config"
)

// The topic configs that decide what is indexed.
const (
	KeyFields    = "search.fields"
	KeyFormat    = "search.format"
	KeyHeaders   = "search.headers"
	KeyKey       = "search.key"
	KeyDynamic   = "search.dynamic"
	KeyMaxFields = "search.max.fields"
	KeyLinger    = "search.linger.ms"
	KeyStart     = "search.start"
	KeyParse     = "search.parse"
	KeyTimeField = "search.time.field"
	KeyTimeZone  = "search.time.zone"
	keyRawKey    = "search.key.raw"
)

// Format specifies how a record's value is parsed.
type Format string

const (
	FormatAuto Format = "auto" // JSON if it begins with '{' and is well-formed, else text
	FormatJSON Format = "json"
	FormatText Format = "text"
	FormatNone Format = "none" // not at all: key, headers and metadata only
)

// Start specifies where indexing begins when a topic that has records becomes searchable.
type Start string

const (
	StartEarliest Start = "earliest"
	StartLatest   Start = "latest"
)

const (
	maxMaxFields = 1000 // as in Elasticsearch; with more, opening an index and planning queries over * become slow
	minLinger    = 5 * time.Millisecond
	maxLinger    = 10 * time.Second
)

// Config holds a topic's parsed search configs.
type Config struct {
	Fields    []Field // sorted by path, each path once
	Format    Format
	Headers   bool
	Key       bool
	Dynamic   bool // every field of a JSON value is indexed, as set by '*' in search.fields
	MaxFields int  // the fields that Dynamic and Headers may add per chunk; searches read others from the records
	Linger    time.Duration
	Start     Start
	RawKey    bool `json:",omitempty"` // a key is not decoded, even if it seems to name a schema
	// Disabled has the paths of the objects that are not searched, sorted.
	Disabled []string `json:",omitempty"`
	// Declared identifies search.mapping, and is empty without one.
	Declared string `json:",omitempty"`

	ParseRules

	// Latest and IDPartitions do not change what is indexed. Latest needs Key, and ParseConfig leaves it to the caller,
	// because its default follows the broker's log.cleanup.policy.
	Latest       bool `json:"-"`
	IDPartitions int  `json:"-"` // 0 until a document is written with an _id

	rules        []rule
	declarations *declarations // nil in a Config that was read from JSON
}

// Equal reports whether both configs are the same.
func (c Config) Equal(o Config) bool {
	return slices.Equal(c.Fields, o.Fields) && c.Format == o.Format && c.Headers == o.Headers && c.Key == o.Key &&
		c.Dynamic == o.Dynamic && c.MaxFields == o.MaxFields && c.Linger == o.Linger && c.Start == o.Start &&
		c.Latest == o.Latest && c.IDPartitions == o.IDPartitions && c.ParseRules == o.ParseRules &&
		c.RawKey == o.RawKey && slices.Equal(c.Disabled, o.Disabled) && slices.Equal(c.rules, o.rules) && c.Declared == o.Declared &&
		(c.declarations == nil) == (o.declarations == nil)
}

// HasVersions reports whether the topic's configs say that its records can replace each other.
func (c Config) HasVersions() bool { return c.Latest || c.IDPartitions > 0 }

// KeyForm is equal for the configs under which a key has the same term.
func (c Config) KeyForm() string {
	switch {
	case !c.Key:
		return "ids"
	case c.RawKey || !c.Decodes():
		return "bytes"
	}
	return "decoded"
}

// DefaultConfig is the config of a topic that sets nothing.
func DefaultConfig() Config {
	return Config{
		Fields: []Field{{Path: ValueField, Kind: Text, Analyzer: DefaultAnalyzer}},
		Format: FormatAuto, Key: true, Dynamic: true, MaxFields: 256, Linger: 100 * time.Millisecond, Start: StartEarliest,
	}
}

// ParseConfig parses the search configs among a topic's settings. Missing ones get their defaults, and other settings
// are ignored. The error lists all mistakes.
func ParseConfig(settings map[string]string) (Config, error) {
	c := DefaultConfig()
	p := parser{settings: settings}
	p.text(KeyFields, c.parseFields)
	p.text(config.SearchMapping, func(raw string) error {
		if raw == "" {
			return nil
		}
		c.declarations = declarationsOf(raw)
		c.Declared = c.declarations.hash
		return c.declarations.err
	})
	p.text(KeyFormat, func(raw string) error {
		return oneOf(&c.Format, raw, FormatAuto, FormatJSON, FormatText, FormatNone)
	})
	c.readParse(&p)
	p.boolean(KeyHeaders, &c.Headers)
	p.boolean(KeyKey, &c.Key)
	p.boolean(keyRawKey, &c.RawKey)
	c.IDPartitions = config.IDPartitions(settings)
	var every bool // as a '*' in search.fields
	p.boolean(KeyDynamic, &every)
	c.Dynamic = c.Dynamic || every
	maxFields := int64(c.MaxFields)
	p.number(KeyMaxFields, &maxFields, 1, maxMaxFields)
	c.MaxFields = int(maxFields)
	linger := c.Linger.Milliseconds()
	p.number(KeyLinger, &linger, minLinger.Milliseconds(), maxLinger.Milliseconds())
	c.Linger = time.Duration(linger) * time.Millisecond
	p.text(KeyStart, func(raw string) error { return oneOf(&c.Start, raw, StartEarliest, StartLatest) })
	return c, p.err()
}

// parser collects the mistakes of all settings.
type parser struct {
	settings map[string]string
	errs     []error
}

func (p *parser) err() error { return errors.Join(p.errs...) }

func (p *parser) text(key string, set func(raw string) error) {
	raw, ok := p.settings[key]
	if !ok {
		return
	}
	if err := set(strings.TrimSpace(raw)); err != nil {
		p.errs = append(p.errs, fmt.Errorf("%s: %w", key, err))
	}
}

func (p *parser) boolean(key string, to *bool) {
	p.text(key, func(raw string) error {
		switch strings.ToLower(raw) {
		case "true":
			*to = true
		case "false":
			*to = false
		default:
			return fmt.Errorf("%q is neither true nor false", raw)
		}
		return nil
	})
}

func (p *parser) number(key string, to *int64, low, high int64) {
	p.text(key, func(raw string) error {
		n, err := strconv.ParseInt(raw, 10, 64)
		if err != nil || n < low || n > high {
			return fmt.Errorf("%q is not a whole number from %d to %d", raw, low, high)
		}
		*to = n
		return nil
	})
}

func oneOf[T ~string](to *T, raw string, allowed ...T) error {
	names := make([]string, len(allowed))
	for i, a := range allowed {
		if raw == string(a) {
			*to = a
			return nil
		}
		names[i] = string(a)
	}
	return fmt.Errorf("%q is none of %s", raw, strings.Join(names, ", "))
}
