package mapping

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/internal/timetext"
)

// Layout is the version of the document layout: terms, analyzers, and statistics. It is part of
// Mapping.String, so that chunks built with another layout are recognized, and rebuilt.
const Layout = 10

const layoutPrefix = "layout=%d "

// LayoutOf returns the Layout in the String of a mapping, or 0.
func LayoutOf(name string) (layout int) {
	if _, err := fmt.Sscanf(name, layoutPrefix, &layout); err != nil {
		return 0
	}
	return layout
}

// Mapping holds the fields of a topic's documents: the configured fields, the built-in fields, and the fields learned
// from records under search.dynamic and search.headers. It is immutable.
type Mapping struct {
	config  Config
	name    string  // see String
	learned []Field // sorted by path, none of them mapped
	byPath  map[string]Field
	rules   *compiled      // nil if it parses nothing
	zone    *time.Location // with rules
}

// mappings holds the mappings that are in use, by name. A mapping can take hundreds of kilobytes, so all partitions and
// chunks of a topic must share one.
var mappings internTable[Mapping]

// NewMapping is the mapping that config makes, without learned fields.
func NewMapping(config Config) *Mapping {
	name := config.name()
	build := func() *Mapping {
		config.Fields = slices.Clone(config.Fields)
		m := config.mapping(nil)
		m.name = name
		return m
	}
	key := fmt.Sprint(name, " ", config.MaxFields, " ", config.Linger, " ", config.Start, " ", len(config.rules), config.declarations != nil,
		config.Latest, config.IDPartitions)
	if m := mappings.get(key, build); m.config.Equal(config) {
		return m
	}
	return build() // the name does not distinguish all configs
}

// With returns m with its learned fields replaced by those of a Builder (Builder.Learned).
func (m *Mapping) With(learned []Field) *Mapping {
	if len(learned) == 0 && len(m.learned) == 0 {
		return m
	}
	other := m.config.mapping(learned)
	other.name = m.name
	return other
}

// Reuse is NewMapping(config).With(learned), but returns m if that is the same. Neighboring topics mostly have the same fields, and
// building a mapping takes longer than searching a small topic. m may be nil.
func (m *Mapping) Reuse(config Config, learned []Field) *Mapping {
	if m != nil && m.config.Equal(config) && slices.Equal(m.learned, learned) {
		return m
	}
	return NewMapping(config).With(learned)
}

// Config returns the config that made m. The caller must not change its Fields.
func (m *Mapping) Config() Config { return m.config }

func (c Config) mapping(learned []Field) *Mapping {
	const builtIn = 4
	m := &Mapping{config: c, byPath: make(map[string]Field, builtIn+len(c.Fields)+len(learned))}
	m.learned = slices.Grow(m.learned, len(learned))
	if c.parses() {
		m.rules = rulesOf(c.Parse)
		zone, _ := timetext.Zone(c.TimeZone) // ParseConfig has reported an unknown one
		m.zone = cmp.Or(zone, time.UTC)
	}
	add := func(f Field) { m.byPath[f.Path] = f }
	add(Field{Path: TimestampField, Kind: Timestamp})
	add(Field{Path: IgnoredField, Kind: Keyword})
	if c.Key {
		add(Field{Path: KeyField, Kind: Keyword})
	}
	for _, f := range c.Fields {
		add(f)
	}
	for _, f := range learned {
		if _, taken := m.byPath[f.Path]; !taken {
			add(f)
			m.learned = append(m.learned, f)
		}
	}
	slices.SortFunc(m.learned, byPath)
	switch f, named := m.byPath[eventTimePath]; {
	case named && !f.learned() && f.Kind != Date:
	case c.hasFields():
		event := eventTime
		event.Nanos = f.Nanos
		add(event)
	default:
		m.byPath[eventTimePath] = m.byPath[TimestampField]
	}
	return m
}

func (c Config) readsJSON() bool { return c.Format != FormatText && c.Format != FormatNone }

// String identifies the document layout of m, without learned fields. Two mappings with the same String build the same
// documents from the same records.
func (m *Mapping) String() string { return m.name }

func (c Config) name() string {
	fields := make([]string, len(c.Fields))
	for i, f := range c.Fields {
		fields[i] = f.String()
	}
	optional := ""
	if c.Dynamic || c.Headers {
		optional = fmt.Sprintf(" max.fields=%d", c.MaxFields)
	}
	if c.RawKey {
		optional += " key.raw"
	}
	if len(c.Disabled) > 0 {
		optional += " disabled=" + strings.Join(c.Disabled, ",")
	}
	if c.Declared != "" {
		optional += " mapping=" + c.Declared
	}
	if c.parses() {
		optional += " parse=" + c.TimeForm()
	}
	return fmt.Sprintf(layoutPrefix+"format=%s key=%t headers=%t dynamic=%t%s fields=%s",
		Layout, c.Format, c.Key, c.Headers, c.Dynamic, optional, strings.Join(fields, ","))
}

// DiffersInFields reports whether the documents of m and other differ only in which fields they have.
// The fields that both have are the same.
func (m *Mapping) DiffersInFields(other *Mapping) bool {
	rest := func(c Config) string {
		c.Fields, c.Declared, c.Key, c.Dynamic, c.MaxFields = nil, "", false, false, 0
		return c.name()
	}
	return rest(m.config) == rest(other.config)
}

// keywordSuffix is Elasticsearch's suffix for the keyword sub-field of a text.
const keywordSuffix = ".keyword"

// Field returns the field of that name if it is mapped, learned or built in. level.keyword is the same as level, unless
// that is a Text. With search.headers, every _header.NAME is a field, even one that was never seen.
func (m *Mapping) Field(path string) (Field, bool) {
	path = m.Unaliased(path)
	if f, ok := m.wordsOf(path); ok {
		return f, true
	}
	return m.field(path)
}

func (m *Mapping) field(path string) (Field, bool) {
	f, ok := m.byPath[path]
	if declared, is := m.config.declared(path); is && (!ok || f.learned()) {
		return declared, true
	}
	switch {
	case !ok && strings.HasSuffix(path, keywordSuffix):
		f, ok = m.field(strings.TrimSuffix(path, keywordSuffix))
		return f, ok && f.Kind != Text
	case !ok && m.config.Headers && len(path) > len(HeaderPrefix) && strings.HasPrefix(path, HeaderPrefix):
		return Field{Path: path, Kind: Keyword}, true
	}
	return f, ok
}

// Resolve returns the field that a search of that name reads. Unlike Field, it does not depend on what was learned:
// any JSON path that is not mapped is a Dynamic field.
func (m *Mapping) Resolve(name string) (Field, bool) {
	name = m.Unaliased(name)
	if f, ok := m.wordsOf(name); ok {
		return Field{Path: f.Path, Kind: Dynamic}, m.config.hasFields()
	}
	f, known := m.field(name)
	if known && !f.learned() || !m.config.hasFields() {
		return f, known
	}
	f = Field{Path: name, Kind: Dynamic}
	if _, leaf := m.byPath[name]; !leaf {
		if path, is := strings.CutSuffix(name, keywordSuffix); is {
			f.Path, f.View = path, keywordView
		}
	}
	if m.ruleFor(f.Path).noDates {
		f.View = keywordView
	}
	if f.View == keywordView && (m.byPath[f.Path].Kind == Text || m.config.declarations.kind(f.Path) == Text) {
		f.View = subfieldView
	}
	return f, !isReserved(f.Path)
}

// Summary returns the learned field that describes the values of f, which is Dynamic. ok is false if none is known.
func (m *Mapping) Summary(f Field) (learned Field, ok bool) {
	learned, ok = m.byPath[f.Path]
	if f.asKeyword() && (learned.Kind == Date || learned.Mixed) {
		learned.Kind, learned.Mixed = Keyword, learned.Mixed && learned.Kind != Date
	}
	isText := m.config.declarations.kind(f.Path) == Text || f.OnlyStrings()
	if isText && learned.Kind != Keyword { // whatever its values are so far
		return Field{Path: f.Path, Kind: Keyword, Analyzer: DefaultAnalyzer, Mixed: true}, true
	}
	return learned, ok && learned.learned()
}

// ListsAll reports whether Fields lists every field of the indexed records.
func (m *Mapping) ListsAll() bool { return m.config.Dynamic && len(m.learned) < m.config.MaxFields }

// Dynamic reports whether the index has fields that the config does not name.
func (m *Mapping) Dynamic() bool { return m.config.Dynamic }

// Fields lists the mapped and the learned fields, sorted by path.
func (m *Mapping) Fields() []Field {
	fields := append(slices.Clone(m.config.Fields), m.learned...)
	slices.SortFunc(fields, byPath)
	return fields
}

// Learned lists the fields that With added to m, excluding explicitly mapped ones, sorted by path.
func (m *Mapping) Learned() []Field { return m.learned }

// HasDefaultFields reports whether the pattern "*" matches only mapped fields. See Expand.
func (m *Mapping) HasDefaultFields() bool {
	return slices.ContainsFunc(m.config.Fields, func(f Field) bool { return f.Kind == Text })
}

// Expand returns the sorted names that pattern matches, where '*' matches any text: fields, aliases, and the declared subfields
// PATH.text. "*" alone means the default search fields: ValueField if it is mapped, or else every Text, or else all fields.
func (m *Mapping) Expand(pattern string) (paths []string) {
	_, whole := m.byPath[ValueField]
	if whole && pattern == "*" {
		return []string{ValueField}
	}
	onlyTexts := pattern == "*" && m.HasDefaultFields()
	for _, f := range m.Fields() {
		if !onlyTexts || f.Kind == Text {
			paths = append(paths, f.Path)
		}
		if f.Kind == Keyword && m.config.declarations.kind(f.Path+textSuffix) == Text {
			paths = append(paths, f.Path+textSuffix)
		}
	}
	for _, r := range m.config.rules {
		if r.target != "" && pattern != "*" {
			paths = append(paths, r.name)
		}
	}
	paths = slices.DeleteFunc(paths, func(path string) bool { return !matches(pattern, path) })
	slices.Sort(paths)
	return slices.Compact(paths)
}
