// Package config defines the config schemas of topics, brokers and groups: their keys, their valid values, and how an
// effective value is resolved.
//
// An accepted config always takes effect, and an unknown one is rejected. A key for a feature that Chronik lacks exists
// so that tools can read it, but accepts only the value that turns the feature off
// (errors.deadletterqueue.auto.create.topics.enable=false).
//
// Values are strings in Kafka's notation. All functions are pure and the schemas are immutable, so everything is safe
// for concurrent use.
package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Type is a config's type, numbered as in DescribeConfigs v3+.
type Type int8

// The types of Kafka's ConfigDef.
const (
	TypeBoolean  Type = 1
	TypeString   Type = 2
	TypeInt      Type = 3 // 32 bits
	TypeShort    Type = 4 // 16 bits
	TypeLong     Type = 5 // 64 bits
	TypeDouble   Type = 6
	TypeList     Type = 7 // comma-separated
	TypeClass    Type = 8
	TypePassword Type = 9
)

func (t Type) String() string {
	names := [...]string{
		TypeBoolean: "boolean", TypeString: "string", TypeInt: "int", TypeShort: "short", TypeLong: "long",
		TypeDouble: "double", TypeList: "list", TypeClass: "class", TypePassword: "password",
	}
	if t > 0 && int(t) < len(names) {
		return names[t]
	}
	return fmt.Sprintf("Type(%d)", int8(t))
}

// Source says where a value comes from, numbered as in DescribeConfigs v1+.
type Source int8

// The sources that Chronik uses, from most to least specific.
const (
	SourceTopic          Source = 1
	SourceDynamicBroker  Source = 2 // altered for one broker
	SourceDynamicDefault Source = 3 // altered for all brokers
	SourceStaticBroker   Source = 4 // flags and the config file
	SourceDefault        Source = 5
	SourceLogger         Source = 6
	SourceGroup          Source = 8
)

// Key is one config. Keys are shared: do not modify them.
type Key struct {
	Name       string
	Type       Type
	Default    string // canonical; "" if HasDefault is false
	HasDefault bool   // false: the value is null until it is set
	Doc        string
	Valid      string // a description of the valid values: "[-1,...]", "[delete, compact]"
	Sensitive  bool   // never shown, not in errors either
	ReadOnly   bool   // cannot be altered while the broker runs; only broker keys
	PerBroker  bool   // can be altered for one broker only, and not set at start; only broker keys
	// Level is the feature level from which the key may be stored in the metadata. A node of an earlier release rejects
	// every change to a resource that has a key which it does not know.
	Level uint16
	// Flag names the command-line flag that sets this key. The broker reports it as a static value, and it cannot be
	// set by name.
	Flag string
	// Synonyms are the broker keys that give the value if this key itself is not set, from most to least
	// specific.
	Synonyms []Synonym

	accept      func(value) bool // nil accepts every value that parses
	unsupported string           // why only Default is accepted; "" if other values are
}

// Validate checks that raw is a valid value of this key. The error is an *InvalidError.
func (k *Key) Validate(raw string) error {
	_, err := k.parse(raw)
	return err
}

// parse parses and validates raw. The value is unusable after an error.
func (k *Key) parse(raw string) (value, error) {
	v, err := parse(k.Type, raw)
	if err == nil && (k.accept == nil || k.accept(v)) {
		return v, nil
	}
	return value{}, &InvalidError{Key: k, Value: raw}
}

// InvalidError reports an invalid value for a config (INVALID_CONFIG).
type InvalidError struct {
	Key   *Key
	Value string
}

// maxShown bounds how much of a client's value an error repeats.
const maxShown = 100

func (e *InvalidError) Error() string {
	shown := fmt.Sprintf("%.*q", maxShown, e.Key.Shown(e.Value))
	if e.Key.Sensitive {
		shown = "(hidden)"
	}
	if e.Key.unsupported != "" {
		return fmt.Sprintf("config %s: value %s is not supported, only %q: %s", e.Key.Name, shown, e.Key.Default, e.Key.unsupported)
	}
	if e.Key.Valid == "" {
		return fmt.Sprintf("config %s: invalid value %s: want a %s", e.Key.Name, shown, e.Key.Type)
	}
	return fmt.Sprintf("config %s: invalid value %s: want a %s in %s", e.Key.Name, shown, e.Key.Type, e.Key.Valid)
}

// Redact hides the user and password of a URL, even of a malformed one. It returns other text as it is.
func Redact(text string) string {
	end := strings.LastIndex(text, "@")
	if end < 0 {
		return text
	}
	start := 0
	if scheme := strings.Index(text[:end], "://"); scheme >= 0 {
		start = scheme + len("://")
	}
	return text[:start] + "(hidden)" + text[end:]
}

// NameIn returns text that was meant as the name of a config. After a typo such as KEY:VALUE it holds a value too, which may be
// secret and is left out.
func NameIn(text string) string {
	text = strings.TrimSpace(text)
	if end := strings.IndexAny(text, ": "); end > 0 {
		return text[:end+1] + "…"
	}
	return text
}

// Shown returns a value of this key as errors and logs may show it.
func (k *Key) Shown(raw string) string {
	switch {
	case k.Sensitive:
		return "(hidden)"
	case strings.HasSuffix(k.Name, ".url"), strings.Contains(raw, "://"):
		return Redact(raw)
	}
	return raw
}

// ErrUnknownKey is a config that the schema does not have (INVALID_CONFIG).
var ErrUnknownKey = errors.New("unknown config")

// Schema is the configs of one kind of resource.
type Schema struct {
	kind  string // "topic", "broker", "group"
	keys  map[string]*Key
	order []*Key         // by name
	index map[string]int // into order
	cross []crossRule
}

// Schemas of the resources that have configs.
var (
	Topic  = newSchema("topic", topicKeys(), compactionLags("min.compaction.lag.ms", "max.compaction.lag.ms"))
	Broker = newSchema("broker", brokerKeys(Topic),
		compactionLags("log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
		sessionTimeouts, consumerTimesFit, shareTimesFit, searchTimeouts, sameNodeID, tokensForUs)
	Group = newSchema("group", append(groupKeys(), shareKeys()...))
)

// newSchema panics if the table is inconsistent, which shows as soon as the package is loaded.
func newSchema(kind string, keys []*Key, cross ...crossRule) *Schema {
	s := &Schema{kind: kind, keys: make(map[string]*Key, len(keys)), index: make(map[string]int, len(keys)), cross: cross}
	for _, k := range keys {
		if s.keys[k.Name] != nil {
			panic("config: two keys " + k.Name)
		}
		s.keys[k.Name] = k
	}
	for i, name := range slices.Sorted(maps.Keys(s.keys)) {
		s.order, s.index[name] = append(s.order, s.keys[name]), i
	}
	return s
}

// Lookup finds a key by its name.
func (s *Schema) Lookup(name string) (*Key, bool) {
	k, ok := s.keys[name]
	return k, ok
}

// Keys lists all keys by name. The slice belongs to the caller.
func (s *Schema) Keys() []*Key { return slices.Clone(s.order) }

// Validate checks one value. The error is an *InvalidError or wraps ErrUnknownKey.
func (s *Schema) Validate(name, raw string) error {
	k, ok := s.keys[name]
	if !ok {
		return fmt.Errorf("%w for a %s: %.*q", ErrUnknownKey, s.kind, maxShown, NameIn(name))
	}
	return k.Validate(raw)
}

// ValidateAll checks each value and then, if all are valid, their combination. Missing keys take their defaults. It
// reports every error, ordered by key.
func (s *Schema) ValidateAll(values map[string]string) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		errs = append(errs, s.Validate(name, values[name]))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return s.validateCross(func(name string) (string, bool) {
		if raw, ok := values[name]; ok {
			return raw, true
		}
		return s.keys[name].Default, s.keys[name].HasDefault
	})
}

// ValidateStatic is like ValidateAll for values from --set. It also rejects keys that belong to a flag, and keys that
// cannot be set at startup.
func (s *Schema) ValidateStatic(values map[string]string) error {
	errs := []error{s.ValidateAll(values)}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch k := s.keys[name]; {
		case k == nil:
		case name == protocolMap && values[name] == k.Default: // accepted, because it is the only possible value with one listener
		case k.Flag != "":
			errs = append(errs, fmt.Errorf("config %s: cannot be set by name, use %s", name, k.Flag))
		case k.PerBroker:
			errs = append(errs, fmt.Errorf("config %s: cannot be set at start, alter it for the broker while the cluster runs", name))
		}
	}
	return errors.Join(errs...)
}
