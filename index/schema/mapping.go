package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/intern"
)

// layout counts the versions of the documents' layout: terms, levels of Cover, analyzers, and what is counted of them. It is part of
// Mapping.String, so that a chunk made by other code is known as such.
const layout = 6

// earlierLayout is the one before. Chunks that have it go on answering until they are built again (Mapping.Earlier).
const earlierLayout = 5

// Mapping is the fields of a topic's documents: those that its config maps, those that every document
// has, and those learned from records under search.dynamic and search.headers. It is immutable.
type Mapping struct {
	config  Config
	name    string  // see String
	foreign bool    // another version of this package made it
	earlier bool    // see Earlier
	learned []Field // sorted by path, none of them mapped
	byPath  map[string]Field
}

// mappings holds the mappings that are in use, by name. A mapping can take hundreds of kilobytes, so all partitions and
// chunks of a topic must share one.
var mappings intern.Table[Mapping]

// NewMapping is the mapping that config makes, without learned fields.
func NewMapping(config Config) *Mapping {
	name := config.name()
	build := func() *Mapping {
		config.Fields = slices.Clone(config.Fields)
		m := config.mapping(nil)
		m.name = name
		return m
	}
	if m := mappings.Get(fmt.Sprint(name, " ", config.MaxFields, " ", config.Linger, " ", config.Start), build); m.config.Equal(config) {
		return m
	}
	return build() // the name does not tell all configs apart
}

// With is m with the fields that a Builder learned (Builder.Learned) in place of those it had.
func (m *Mapping) With(learned []Field) *Mapping {
	if len(learned) == 0 && len(m.learned) == 0 {
		return m
	}
	other := m.config.mapping(learned)
	other.name, other.foreign, other.earlier = m.name, m.foreign, m.earlier
	return other
}

// MadeMapping is the mapping that config made when String was made: another version of this package may lay out the same
// fields in another way.
func MadeMapping(config Config, made string) *Mapping {
	shared := NewMapping(config)
	if shared.name == made {
		return shared
	}
	m := *shared
	m.name, m.foreign, m.earlier = made, true, strings.HasPrefix(made, layoutPrefix(earlierLayout))
	return &m
}

// EarlierMapping is the mapping by which the previous layout indexes config.
func EarlierMapping(config Config) *Mapping { return MadeMapping(config, layoutPrefix(earlierLayout)) }

func layoutPrefix(layout int) string { return fmt.Sprintf("layout=%d ", layout) }

// Earlier says that the documents of m are as the release before made them.
func (m *Mapping) Earlier() bool { return m.earlier }

// AsEarlier is m for a search of documents that are Earlier: their texts were analysed in another way.
func (m *Mapping) AsEarlier() *Mapping {
	config := m.config
	config.Fields = slices.Clone(config.Fields)
	for i := range config.Fields {
		if f := &config.Fields[i]; f.Kind == Text {
			f.Analyzer += earlierSuffix
		}
	}
	learned := slices.Clone(m.learned)
	for i := range learned {
		learned[i].Analyzer = "" // there were no Words
	}
	return config.mapping(learned)
}

func (c Config) mapping(learned []Field) *Mapping {
	m := &Mapping{config: c, byPath: map[string]Field{}}
	add := func(f Field) { m.byPath[f.Path] = f }
	add(Field{Path: TimestampField, Kind: Timestamp})
	add(Field{Path: timestampAlias, Kind: Timestamp})
	add(Field{Path: IgnoredField, Kind: Keyword})
	if c.Key {
		add(Field{Path: KeyField, Kind: Keyword})
	}
	for _, f := range learned {
		add(f)
	}
	for _, f := range c.Fields {
		add(f)
	}
	for _, f := range learned {
		if m.byPath[f.Path] == f && !slices.Contains(m.learned, f) {
			m.learned = append(m.learned, f)
		}
	}
	slices.SortFunc(m.learned, byPath)
	return m
}

// String names the documents that m makes, before anything is learned: two mappings with the same String
// make the same documents of the same records.
func (m *Mapping) String() string { return m.name }

func (c Config) name() string {
	fields := make([]string, len(c.Fields))
	for i, f := range c.Fields {
		fields[i] = f.String()
	}
	limit := ""
	if c.Dynamic || c.Headers {
		limit = fmt.Sprintf(" max.fields=%d", c.MaxFields)
	}
	return layoutPrefix(layout) + fmt.Sprintf("format=%s key=%t headers=%t dynamic=%t%s fields=%s",
		c.Format, c.Key, c.Headers, c.Dynamic, limit, strings.Join(fields, ","))
}

// DiffersInFields says that the documents of m and other, which may be Earlier, differ in nothing but which fields they have: what
// both know is the same.
func (m *Mapping) DiffersInFields(other *Mapping) bool {
	rest := func(c Config) string {
		c.Fields, c.Key, c.Dynamic, c.MaxFields = nil, false, false, 0
		return c.name()
	}
	return !m.foreign && (!other.foreign || other.earlier) && rest(m.config) == rest(other.config)
}

// keywordSuffix is how Elasticsearch names the keyword beside a text.
const keywordSuffix = ".keyword"

// Field is the field of that name: mapped, learned, or one that every document has. @timestamp is _timestamp
// where it is not mapped, and level.keyword is level, unless that is a text. With search.headers every _header.NAME is a field, also one that was never seen.
func (m *Mapping) Field(path string) (Field, bool) {
	f, ok := m.byPath[path]
	switch {
	case ok && f.Kind == Timestamp:
		f.Path = TimestampField
	case !ok && strings.HasSuffix(path, keywordSuffix):
		if f, ok = m.Field(strings.TrimSuffix(path, keywordSuffix)); f.Short() {
			f.Analyzer = keywordAnalyzer
		}
		return f, ok && f.Kind != Text
	case !ok && m.config.Headers && len(path) > len(HeaderPrefix) && strings.HasPrefix(path, HeaderPrefix):
		return Field{Path: path, Kind: Keyword}, true
	}
	return f, ok
}

// Dynamic says that records may have fields that nobody has named.
func (m *Mapping) Dynamic() bool { return m.config.Dynamic }

// Fields lists the mapped and the learned fields, sorted by path.
func (m *Mapping) Fields() []Field {
	fields := append(slices.Clone(m.config.Fields), m.learned...)
	slices.SortFunc(fields, byPath)
	return fields
}

// Learned lists the fields that With gave m, but for those that are mapped, sorted by path.
func (m *Mapping) Learned() []Field { return m.learned }

// Expand is the paths of the fields that pattern means, sorted: those it matches, with '*' for any text. "*"
// alone stands for what is searched by default: ValueField where it is mapped, or else every Text, or else all.
func (m *Mapping) Expand(pattern string) (paths []string) {
	_, whole := m.byPath[ValueField]
	texts := slices.ContainsFunc(m.config.Fields, func(f Field) bool { return f.Kind == Text })
	for _, f := range m.Fields() {
		wanted := matches(pattern, f.Path)
		if pattern == "*" && (whole || texts) {
			wanted = f.Path == ValueField || !whole && f.Kind == Text
		}
		if wanted {
			paths = append(paths, f.Path)
		}
	}
	return paths
}
