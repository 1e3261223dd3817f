package config

import (
	"math"
	"slices"
	"strconv"
	"time"
)

// Layers holds the broker configs by source. Invalid values, which only another release can have written, are ignored.
// Nil maps are empty.
type Layers struct {
	Static         map[string]string // flags and the config file of this broker
	DynamicDefault map[string]string // altered for all brokers
	Dynamic        map[string]string // altered for this broker
}

// Setting is a value from one source.
type Setting struct {
	Name   string // the key that was set, perhaps a synonym
	Value  string // canonical, in the unit of Name: log.retention.hours says 168, not what that is in ms
	Source Source

	sensitive bool
	effective string // Value in the unit of the key asked for
}

// maxString is the longest string of Kafka's protocol.
const maxString = math.MaxInt16

// Shown is the value as a client may see it: nil if it is sensitive or too long.
func (s Setting) Shown() *string {
	if s.sensitive || len(s.Value) > maxString {
		return nil
	}
	return &s.Value
}

// Value is the effective value of one key.
type Value struct {
	*Key
	Value  string // canonical; "" if Null
	Null   bool   // it is not set and has no default
	Source Source
	// Synonyms lists every source that sets a value, from most to least specific. The first one is effective. Empty if
	// Null.
	Synonyms []Setting

	parsed value
}

// Hidden reports whether clients do not get the value, because it is sensitive or too long for them.
func (v Value) Hidden() bool { return v.Sensitive || len(v.Value) > maxString }

// Shown is the value as a client may see it: nil if there is none or it is hidden.
func (v Value) Shown() *string {
	if v.Null || v.Hidden() {
		return nil
	}
	return &v.Value
}

// Resolved is the effective configuration of one resource. It never changes.
type Resolved struct {
	schema *Schema
	values []Value // in the order of schema.order
}

// ResolveTopic returns the effective config of a topic. Its overrides take precedence over the broker's defaults.
func ResolveTopic(overrides map[string]string, b Layers) *Resolved {
	r := resolveOverridden(Topic, SourceTopic, overrides, b)
	if overrides[LifecyclePolicy] != "" { // Elasticsearch's default applies instead of Kafka's
		r.replaceDefault("retention.ms", "-1")
	}
	if Searchable(overrides) && overrides["retention.ms"] != "" && slices.Contains(r.value("cleanup.policy").list, "delete") {
		r.shortenSegments()
	}
	if slices.Contains(r.value("cleanup.policy").list, "compact") { // otherwise a result would depend on when the cleaner last ran
		r.replaceDefault(SearchLatest, "true")
	}
	return r
}

// shortenSegments lowers the default of segment.ms to a quarter of retention.ms, because retention deletes only whole segments.
// Otherwise searches would find records for eight days although a lifecycle policy deletes them after one.
func (r *Resolved) shortenSegments() {
	const shortest = 5 * time.Minute // retention is not checked more often
	retention := r.Millis("retention.ms")
	if age := max(retention/4, shortest); retention != NoLimit && age < r.Millis("segment.ms") {
		r.replaceDefault("segment.ms", strconv.FormatInt(age.Milliseconds(), 10))
	}
}

// replaceDefault gives a key another value if it has its built-in default.
func (r *Resolved) replaceDefault(name, text string) {
	if v := &r.values[r.schema.index[name]]; v.Source == SourceDefault {
		v.Value = text
		v.parsed, _ = parse(v.Key.Type, text)
		v.Synonyms = []Setting{{name, text, SourceDefault, false, text}}
	}
}

// ResolveGroup is ResolveTopic for a group.
func ResolveGroup(overrides map[string]string, b Layers) *Resolved {
	return resolveOverridden(Group, SourceGroup, overrides, b)
}

func resolveOverridden(s *Schema, source Source, overrides map[string]string, b Layers) *Resolved {
	return s.resolve(func(k *Key) []Setting {
		settings := k.settingIn(overrides, source, k, Synonym{Name: k.Name}, nil)
		settings = b.settings(k, k.Synonyms, settings)
		if len(k.Synonyms) == 0 && k.HasDefault {
			settings = append(settings, Setting{k.Name, k.Default, SourceDefault, k.Sensitive, k.Default})
		}
		return settings
	})
}

// ResolveBroker returns the effective config of the broker. As in Kafka, log.retention.ms stays null if only
// log.retention.hours is set. Only topic configs merge such a family of keys.
func ResolveBroker(b Layers) *Resolved {
	return Broker.resolve(func(k *Key) []Setting {
		settings := b.settings(k, append([]Synonym{{Name: k.Name}}, k.Synonyms...), nil)
		for len(settings) > 0 && settings[0].Name != k.Name {
			settings = settings[1:]
		}
		return settings
	})
}

func (s *Schema) resolve(settings func(*Key) []Setting) *Resolved {
	r := &Resolved{schema: s, values: make([]Value, len(s.order))}
	for i, k := range s.order {
		v := Value{Key: k, Synonyms: settings(k), Source: SourceDefault}
		v.Null = len(v.Synonyms) == 0
		if !v.Null {
			v.Value, v.Source = v.Synonyms[0].effective, v.Synonyms[0].Source
			v.parsed, _ = parse(k.Type, v.Value) // it has been validated
		}
		r.values[i] = v
	}
	return r
}

// settings appends the values that the layers and the built-in defaults give k under any of names. The layer takes
// precedence over the name: a dynamic value for this broker overrides a static value of a more specific name.
func (b Layers) settings(k *Key, names []Synonym, to []Setting) []Setting {
	for _, layer := range []struct {
		values map[string]string
		source Source
	}{
		{b.Dynamic, SourceDynamicBroker}, {b.DynamicDefault, SourceDynamicDefault}, {b.Static, SourceStaticBroker},
	} {
		for _, name := range names {
			to = k.settingIn(layer.values, layer.source, Broker.keys[name.Name], name, to)
		}
	}
	for _, name := range names {
		if given := Broker.keys[name.Name]; given.HasDefault {
			v, _ := given.parse(given.Default)
			to = append(to, Setting{name.Name, v.text, SourceDefault, k.Sensitive, name.convert(v)})
		}
	}
	return to
}

// settingIn appends the value of given in values, if it is valid. given is k or one of its synonyms.
func (k *Key) settingIn(values map[string]string, source Source, given *Key, name Synonym, to []Setting) []Setting {
	raw, ok := values[given.Name]
	if !ok {
		return to
	}
	v, err := given.parse(raw)
	if err != nil {
		return to
	}
	effective := name.convert(v)
	if k.Validate(effective) != nil {
		return to
	}
	return append(to, Setting{name.Name, v.text, source, k.Sensitive, effective})
}

// Values lists all keys by name. The slice is shared: do not modify it.
func (r *Resolved) Values() []Value { return r.values }

// Get finds one key.
func (r *Resolved) Get(name string) (Value, bool) {
	i, ok := r.schema.index[name]
	if !ok {
		return Value{}, false
	}
	return r.values[i], true
}

// DynamicDefaults lists only the cluster-wide dynamic configs. DescribeConfigs returns these for the broker with the
// empty name.
func DynamicDefaults(altered map[string]string) []Value {
	var values []Value
	for _, v := range ResolveBroker(Layers{DynamicDefault: altered}).values {
		if v.Source == SourceDynamicDefault {
			v.Synonyms = v.Synonyms[:1]
			values = append(values, v)
		}
	}
	return values
}
