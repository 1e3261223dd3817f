package ingest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// A mapping is applied or rejected. It is read into entries in the syntax of search.fields, which a template stores.
// The exceptions are index, doc_values, ignore_above and norms, which the templates of shippers have to save space. They have no effect.

// entry is a field or a pattern, and its type.
type entry struct{ name, kind string }

const (
	keywordKind = "keyword"
	textKind    = "text"
	// noDatesKind is for a pattern whose strings are keywords even if they are dates.
	noDatesKind = "keyword(dates=false)"
	secondsKind = "date(format=epoch_second)"
	// bothKind is a text with the subfield keyword, or the subfield text of a keyword. search.fields has no such type, so it
	// goes into search.mapping.
	bothKind = "both"
	// leafPrefix starts a pattern for the last name of a path.
	leafPrefix = "**."
	// mappingByteCost is the memory of one byte of a mapping while it is read.
	mappingByteCost = 40
	maxEntries      = config.MaxMappingFields
)

func (e entry) isPattern() bool { return strings.Contains(e.name, "*") }
func (e entry) isAlias() bool   { return strings.HasPrefix(e.kind, "alias(") }

var entrySyntax = regexp.MustCompile(`[^,(]+(\([^)]*\))?`)

func parseEntries(list string) (entries []entry) {
	for _, text := range entrySyntax.FindAllString(list, -1) {
		name, kind, _ := strings.Cut(text, ":")
		entries = append(entries, entry{strings.TrimSpace(name), strings.TrimSpace(kind)})
	}
	return entries
}

func formatEntries(entries []entry) string {
	texts := make([]string, len(entries))
	for i, e := range entries {
		texts[i] = strings.TrimSuffix(e.name+":"+e.kind, ":")
	}
	return strings.Join(texts, ",")
}

// kinds has the type in search.fields for each of Elasticsearch's. An empty one needs no entry: the values are searched
// as what they are, and the queries that are special to the type are rejected.
var kinds = map[string]string{
	"keyword": keywordKind, "constant_keyword": keywordKind, "wildcard": keywordKind, "version": keywordKind,
	"text": textKind, "match_only_text": textKind, "ip": "ip", "boolean": "boolean", "date": "date", "date_nanos": "date",
	"long": "long", "integer": "long", "short": "long", "byte": "long",
	"double": "double", "float": "double", "half_float": "double", "scaled_float": "double",
	"": "", "object": "", "nested": "", "flattened": "", "flat_object": "", "unsigned_long": "", "binary": "", "geo_point": "",
	"geo_shape": "", "histogram": "", "aggregate_metric_double": "", "dense_vector": "", "{dynamic_type}": "",
	"ip_range": "", "date_range": "", "integer_range": "", "long_range": "", "float_range": "", "double_range": "",
}

// analyzers maps Elasticsearch's analyzers to Chronik's. The default analyzer replaces Elasticsearch's standard
// analyzer.
var analyzers = map[string]string{
	"": "", "standard": "", "default": "", "chronik": "", "keyword": "keyword", "simple": "simple", "cjk": "cjk", "arabic": "ar",
	"danish": "da", "dutch": "nl", "english": "en", "finnish": "fi", "french": "fr", "german": "de", "hindi": "hi",
	"hungarian": "hu", "italian": "it", "norwegian": "no", "persian": "fa", "portuguese": "pt", "romanian": "ro",
	"russian": "ru", "sorani": "ckb", "spanish": "es", "swedish": "sv", "turkish": "tr",
}

// knownDateFormat matches the formats whose dates mapping.ParseTime always reads.
var knownDateFormat = regexp.MustCompile(`^((strict_)?(date_optional_time(_nanos)?|date(_time(_no_millis)?)?|` +
	`date_hour_minute_second(_millis|_fraction)?|year_month(_day)?)|dateOptionalTime|epoch_millis|dd/MMM/yyyy:HH:mm:ss Z|` +
	`(yyyy|uuuu)-MM-dd(( |'T')` + clockFormat + `(X{1,3}|x{1,3}|Z{1,3}|ZZZZZ|'Z')?| ` + clockFormat + ` (Z{1,3}|xxx?))?|` +
	`(yyyy|uuuu)/MM/dd( ` + clockFormat + `( (Z{1,3}|xx))?)?)$`)

const clockFormat = `HH:mm:ss([.,]S{1,9})?`

// property is a field of a mapping, or its root.
type property struct {
	Type, Analyzer, Format, Path string
	Properties, Fields           map[string]*property
	Enabled, Index, Dynamic      any
	restricted

	DynamicTemplates []map[string]dynamicTemplate `json:"dynamic_templates"`
	DateFormats      []string                     `json:"dynamic_date_formats"`
	DateDetection    any                          `json:"date_detection"`
	Source           struct {
		Includes, Excludes names
		Enabled            any
	} `json:"_source"`
	Value any             // of a constant_keyword
	Scale json.Number     `json:"scaling_factor"`
	Meta  json.RawMessage `json:"_meta"`
	// Before Elasticsearch 7, a mapping was inside the name of a type.
	Doc *property `json:"_doc"`
}

type dynamicTemplate struct {
	Types       names `json:"match_mapping_type"`
	NotTypes    names `json:"unmatch_mapping_type"`
	Match       names
	Unmatch     names
	PathMatch   names  `json:"path_match"`
	PathUnmatch names  `json:"path_unmatch"`
	Syntax      string `json:"match_pattern"`
	Mapping     property
}

// names is a string or a list of strings.
type names []string

// UnmarshalJSON implements json.Unmarshaler.
func (n *names) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return json.Unmarshal(text, (*[]string)(n))
}

func badMapping(format string, args ...any) error {
	return fail(http.StatusBadRequest, "mapper_parsing_exception", format, args...)
}

// readMapping sets the fields of the template.
func (r *reading) readMapping(q *request, text []byte) error {
	if err := q.memory.Add(mappingByteCost * int64(len(text))); err != nil {
		return err
	}
	root, members := &property{}, map[string]json.RawMessage{}
	if err := cmp.Or(json.Unmarshal(text, &members), json.Unmarshal(text, root)); err != nil {
		return badMapping("the mapping is malformed: %v", err)
	}
	for key, value := range members {
		switch key {
		case "properties", "dynamic", "enabled", "dynamic_templates", "dynamic_date_formats", "date_detection",
			"numeric_detection", "subobjects", "_meta", "_source", "_routing", "_data_stream_timestamp", "_field_names", "_doc":
		default:
			if string(value) != "{}" {
				return badMapping("[%.100s] is not supported in a mapping", key)
			}
		}
	}
	root = cmp.Or(root.Doc, root)
	if len(root.Source.Includes)+len(root.Source.Excludes) > 0 || fmt.Sprint(root.Source.Enabled) == "false" {
		return badMapping("[_source] cannot be filtered or disabled: Chronik stores and returns whole records")
	}
	if root.isUnsearched() {
		return badMapping("a mapping cannot turn off [enabled] or [dynamic] for the whole document; set search.format=none for the topic instead")
	}
	if err := cmp.Or(root.checkOptions("_doc"), r.readMeta(q, root.Meta)); err != nil {
		return err
	}
	m := mapper{reading: r, detectsDates: fmt.Sprint(root.DateDetection) != "false"}
	err := m.object("", root)
	for _, named := range root.DynamicTemplates {
		for name, t := range named {
			err = cmp.Or(err, m.dynamicTemplate(name, t))
		}
	}
	for _, format := range root.DateFormats {
		err = cmp.Or(err, checkDateFormat("dynamic_date_formats", format))
	}
	r.fields = formatEntries(m.entries)
	if err == nil && (len(m.entries) > maxEntries || len(r.fields) > 1<<20) {
		return badMapping("a mapping may have %d fields, whose names take up to 1 MiB", maxEntries)
	}
	return err
}

// maxMetaBytes keeps _meta within what Kafka clients can read of a config.
const maxMetaBytes = 30_000

func (r *reading) readMeta(q *request, text json.RawMessage) error {
	var compact bytes.Buffer
	switch {
	case text == nil || string(text) == "null":
		return nil
	case text[0] != '{' || json.Compact(&compact, text) != nil || compact.Len() > maxMetaBytes:
		return badMapping("[_meta] must be an object of up to %d bytes", maxMetaBytes)
	case q.level < raftmeta.ResilienceLevel:
		return r.ignore("_meta, which needs feature level 8")
	}
	r.meta = compact.String()
	return nil
}

type mapper struct {
	*reading
	entries []entry

	detectsDates bool
	excludes     bool // an earlier dynamic template has excluded some names, which were assumed to stay texts
}

// numericTypes has the entries for the types that are one of Chronik's with an option.
var numericTypes = map[string]string{
	"date_nanos":    "date(" + mapping.NanosOption + ")",
	"unsigned_long": "long(" + mapping.UnsignedOption + ")",
	"scaled_float":  "double(" + mapping.ScaleOption + "=",
}

// numericTypeOf returns the type of Elasticsearch for an entry of numericTypes, or "".
func numericTypeOf(kind string) string {
	for name, entry := range numericTypes {
		if strings.HasPrefix(kind, entry) {
			return name
		}
	}
	return ""
}

// unimplemented has the types that are accepted, because the templates of shippers have them, but that searches cannot name.
var unimplemented = []string{
	"nested", "version", "binary", "geo_point", "geo_shape", "histogram", "aggregate_metric_double", "dense_vector",
	"ip_range", "date_range", "integer_range", "long_range", "float_range", "double_range",
}

// add checks an entry with the parser of search.fields.
func (m *mapper) add(name, kind string) error {
	if name == mapping.KeyField || strings.HasPrefix(name, mapping.HeaderPrefix) {
		return nil // GET _mapping lists them, and tools copy that response
	}
	checked := entry{name, strings.Replace(kind, bothKind, textKind, 1)}
	if _, err := mapping.ParseFields(formatEntries([]entry{checked})); err != nil || strings.ContainsAny(name, ",:") {
		if kind != keywordKind && !checked.isAlias() && !strings.HasPrefix(kind, "text(") && kind != noDatesKind {
			return m.ignore("the type of a field whose name is reserved or has special characters") // its values keep their own
		}
		return badMapping("field [%.100s] cannot be mapped: its name is reserved, or has a space or one of , : ( ) = # \"", name)
	}
	m.entries = append(m.entries, entry{name, kind})
	return nil
}

func (m *mapper) object(prefix string, p *property) error {
	if len(prefix) > maxName {
		return badMapping("the path [%.100s] is too long", prefix)
	}
	if fmt.Sprint(p.Index) == "false" {
		_ = m.ignore("index: false")
	}
	for _, name := range slices.Sorted(maps.Keys(p.Properties)) {
		if err := m.field(prefix+name, cmp.Or(p.Properties[name], &property{})); err != nil {
			return err
		}
	}
	return nil
}

func (m *mapper) field(path string, p *property) error {
	kind, err := kindOf(path, p)
	if err != nil {
		return err
	}
	switch {
	case p.isUnsearched():
		return m.add(path, mapping.DisabledKind)
	case p.Value != nil && !strings.ContainsAny(fmt.Sprint(p.Value), "()"):
		return m.add(path, fmt.Sprintf("constant(%v)", p.Value))
	case p.Value != nil:
		_ = m.ignore("the value of a constant_keyword")
	case slices.Contains(unimplemented, p.Type):
		return m.add(path, "unsupported("+p.Type+")")
	case p.Type == "scaled_float":
		if factor, _ := p.Scale.Float64(); !(factor > 0) {
			return badMapping("field [%.100s]: [scaling_factor] is required, and must be a positive number", path)
		}
		kind = numericTypes[p.Type] + p.Scale.String() + ")"
	case numericTypes[p.Type] != "" && kind != secondsKind:
		kind = numericTypes[p.Type]
	}
	for _, name := range slices.Sorted(maps.Keys(p.Fields)) {
		subKind, err := kindOf(path+"."+name, cmp.Or(p.Fields[name], &property{}))
		switch {
		case err != nil, subKind == keywordKind && name == keywordKind && kind != textKind:
		case subKind == kind:
			err = m.add(path+"."+name, "alias("+path+")")
		case subKind == keywordKind || subKind == textKind && kind == keywordKind:
			if kind == textKind {
				kind = bothKind
			}
			if name != subKind { // PATH.keyword and PATH.text exist anyway
				err = m.add(path+"."+name, "alias("+path+"."+subKind+")")
			} else if name == textKind { // so that field patterns match it
				err = m.add(path+"."+name, bothKind)
			}
		case subKind == textKind && kind == bothKind:
			err = m.add(path+"."+name, "alias("+path+")")
		case strings.HasPrefix(subKind, textKind):
			err = badMapping("field [%s.%s]: a subfield cannot have its own [analyzer]; map it as a field, and write its value there too", path, name)
		default:
			err = badMapping("field [%s.%s]: only a keyword below a text, or a text below a keyword, is supported", path, name)
		}
		if err != nil {
			return err
		}
	}
	switch {
	case p.Type == "flattened" || p.Type == "flat_object":
		err = m.add(path+".*", noDatesKind)
	case kind != "" && (path != "@timestamp" || kind != "date"): // that is always a date
		err = m.add(path, kind)
	}
	return cmp.Or(err, m.object(path+".", p))
}

// kindOf returns the type of a field in search.fields, or an error if it has an option that Chronik cannot apply.
func kindOf(path string, p *property) (string, error) {
	if err := p.checkOptions(path); err != nil {
		return "", err
	}
	kind, known := kinds[p.Type]
	switch analyzer, _ := analyzerOf(p.Analyzer); {
	case p.Type == "alias" && p.Path == "":
		return "", badMapping("field [%.100s]: an alias needs a [path]", path)
	case p.Type == "alias":
		return "alias(" + p.Path + ")", nil
	case !known:
		return "", badMapping("field [%.100s]: type [%.100s] is not supported", path, p.Type)
	case kind == textKind && analyzer != "":
		return "text(analyzer=" + analyzer + ")", nil
	case kind == "date" && p.Format != "":
		if before, _, found := strings.Cut(p.Format, "epoch_second"); found && !strings.Contains(before, "epoch_millis") && path != "@timestamp" {
			kind = secondsKind
		}
		return kind, checkDateFormat(path, p.Format)
	}
	return kind, nil
}

func checkDateFormat(path, formats string) error {
	for format := range strings.SplitSeq(formats, "||") {
		format = strings.TrimSpace(format)
		if !knownDateFormat.MatchString(format) && (format != "epoch_second" || path == "dynamic_date_formats") {
			return badMapping("field [%.100s]: date format [%.100s] is not supported; use ISO 8601, epoch_millis or epoch_second", path, format)
		}
	}
	return nil
}

// dynamicTemplate adds patterns. All that a dynamic template changes here is whether strings are keywords: numbers,
// dates and addresses are recognized by their values.
func (m *mapper) dynamicTemplate(name string, t dynamicTemplate) error {
	kind, err := kindOf(name, &t.Mapping)
	forStrings := len(t.Types) == 0 || slices.Contains(t.Types, "string") || slices.Contains(t.Types, "*")
	conditions := len(t.Types) + len(t.NotTypes) + len(t.Match) + len(t.PathMatch)
	takesOthers := len(t.Types) == 0 || slices.ContainsFunc(t.Types, func(of string) bool { return of != "string" })
	if kind != "" && (takesOthers || (kind != keywordKind && kind != textKind) || (kind == textKind && !m.detectsDates)) {
		_ = m.ignore("the type of a dynamic template for numbers, booleans, dates and addresses, which are searched as what they are")
	}
	switch {
	case err != nil || !forStrings || slices.Contains(t.NotTypes, "string") || conditions == 0:
		return err
	case t.Syntax == "regex":
		return badMapping("dynamic template [%.100s]: [match_pattern] cannot be regex; use wildcards", name)
	case len(t.Match) > 0 && len(t.PathMatch) > 0:
		return badMapping("dynamic template [%.100s] cannot have both [match] and [path_match]; use one", name)
	case strings.Contains(kind, "("):
		return badMapping("dynamic template [%.100s] cannot set an [analyzer], a [format] or a [path]; map those fields by name", name)
	case kind != keywordKind:
		kind = textKind
	case m.excludes:
		return badMapping("dynamic template [%.100s] is not supported after one with [unmatch] or [path_unmatch]; "+
			"put a template for the excluded names first instead", name)
	}
	m.excludes = m.excludes || len(t.Unmatch)+len(t.PathUnmatch) > 0
	for sub, p := range t.Mapping.Fields {
		subKind, err := kindOf(name+"."+sub, cmp.Or(p, &property{}))
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(subKind, "text("):
			return badMapping("dynamic template [%.100s]: the subfield [%.100s] cannot have its own [analyzer]", name, sub)
		case subKind != sub: // PATH.keyword and PATH.text exist anyway
			return badMapping("dynamic template [%.100s]: the subfield [%.100s] is not supported; name it after its type, keyword or text", name, sub)
		}
	}
	takesDates := !m.detectsDates || len(t.Types) == 0 || slices.Contains(t.Types, "date") || slices.Contains(t.Types, "*")
	add := func(kind string, paths, leaves []string) {
		for _, leaf := range leaves {
			switch {
			case strings.LastIndex(leaf, "*") > 0: // that * must not match a dot
				paths = append(paths, leafPrefix+leaf)
			case strings.HasPrefix(leaf, "*"):
				paths = append(paths, leaf)
			default:
				paths = append(paths, leaf, "*."+leaf)
			}
		}
		for _, path := range paths {
			switch mapped := slices.ContainsFunc(m.entries, func(e entry) bool { return e.name == path }); {
			case mapped || len(m.entries) > maxEntries:
			case kind == textKind && !strings.Contains(path, "*"):
				err = cmp.Or(err, m.add(path, bothKind))
			case kind == keywordKind && takesDates && strings.Contains(path, "*"):
				err = cmp.Or(err, m.add(path, noDatesKind))
			default:
				err = cmp.Or(err, m.add(path, kind))
			}
		}
	}
	if kind == keywordKind {
		add(textKind, t.PathUnmatch, t.Unmatch)
	}
	if len(t.Match)+len(t.PathMatch) == 0 {
		t.PathMatch = names{"*"}
	}
	add(kind, t.PathMatch, t.Match)
	return err
}
