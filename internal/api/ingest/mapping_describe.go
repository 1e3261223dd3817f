package ingest

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/base/config"
)

// Mapping is a mapping, or one of its fields, as GET returns it. PUT accepts it with the same meaning. A field can have a type and
// also properties.
type Mapping struct {
	Meta             json.RawMessage `json:"_meta,omitempty"`
	Dynamic          bool            `json:"dynamic,omitempty"`
	DynamicTemplates []object        `json:"dynamic_templates,omitempty"`

	Type     string      `json:"type,omitempty"`
	Analyzer string      `json:"analyzer,omitempty"`
	Format   string      `json:"format,omitempty"`
	Path     string      `json:"path,omitempty"`
	Value    *string     `json:"value,omitempty"`
	Scale    json.Number `json:"scaling_factor,omitempty"`
	Enabled  *bool       `json:"enabled,omitempty"`

	Fields     map[string]*Mapping `json:"fields,omitempty"`
	Properties map[string]*Mapping `json:"properties,omitempty"`
}

// Set gives the field with a dotted path a type. It keeps the field's properties.
func (m *Mapping) Set(path string, field Mapping) {
	for key := range strings.SplitSeq(path, ".") {
		if m.Properties == nil {
			m.Properties = map[string]*Mapping{}
		}
		if m.Properties[key] == nil {
			m.Properties[key] = &Mapping{}
		}
		m = m.Properties[key]
	}
	field.Properties = m.Properties
	*m = field
}

// at returns the field with a dotted path, or nil.
func (m *Mapping) at(path string) *Mapping {
	for key := range strings.SplitSeq(path, ".") {
		m = m.Properties[key]
		if m == nil {
			return nil
		}
	}
	return m
}

// describedByteCost is the memory of one byte of an entry in a Mapping, and in its JSON.
const describedByteCost = 40

// Declare adds what the configs of a topic declare. It first calls reserve with the memory that this takes.
func (m *Mapping) Declare(configs map[string]string, reserve func(bytes int64) error) error {
	declared, err := declaredIn(configs)
	if err != nil {
		return err
	}
	fields := configs[mapping.KeyFields]
	if err := reserve(describedByteCost * int64(len(fields)+len(declared))); err != nil {
		return err
	}
	m.declare(merged(fields, declared, fields), configs[config.SearchMappingMeta])
	return nil
}

// describeMapping returns the mapping of a template.
func (t *template) describeMapping() *Mapping {
	m := &Mapping{}
	m.declare(parseEntries(t.fields), t.meta)
	return m
}

func (m *Mapping) declare(entries []entry, meta string) {
	if json.Valid([]byte(meta)) {
		m.Meta = json.RawMessage(meta)
	}
	var later []entry // they may be subfields, which need their parents
	for _, e := range entries {
		switch {
		case e.kind == "" || e.name == mapping.ValueField && e.kind == textKind:
		case e.isPattern():
			m.DynamicTemplates = append(m.DynamicTemplates, e.dynamicTemplate())
		case e.isAlias() || e.kind == bothKind && strings.HasSuffix(e.name, "."+textKind):
			later = append(later, e)
		default:
			m.Set(e.name, describeKind(e.kind))
		}
	}
	for _, e := range later {
		if !m.addSubfield(e) {
			m.Set(e.name, describeKind(e.kind))
		}
	}
}

// addSubfield reports whether an entry stands for a subfield, and adds that.
func (m *Mapping) addSubfield(e entry) bool {
	path, name, _ := strings.CutLast(e.name, ".")
	parent := m.at(path)
	if parent == nil || parent.Type == "" {
		return false
	}
	sub := &Mapping{}
	switch {
	case e.kind == "alias("+path+")":
		*sub = *parent
		sub.Fields, sub.Properties = nil, nil
	case e.kind == "alias("+path+"."+keywordKind+")":
		sub.Type = keywordKind
	case parent.Type == keywordKind && (e.kind == bothKind || e.kind == "alias("+path+"."+textKind+")"):
		sub.Type = textKind
	default:
		return false
	}
	if parent.Fields == nil {
		parent.Fields = map[string]*Mapping{}
	}
	parent.Fields[name] = sub
	return true
}

func (e entry) dynamicTemplate() object {
	t := object{"match_mapping_type": "string", "mapping": describeKind(e.kind)}
	if e.kind == noDatesKind {
		t["match_mapping_type"] = "*"
	}
	if leaf, is := strings.CutPrefix(e.name, leafPrefix); is {
		t["match"] = leaf
	} else {
		t["path_match"] = e.name
	}
	return object{e.name: t}
}

// describeKind is the inverse of kindOf.
func describeKind(entryKind string) Mapping {
	kind, options, _ := strings.Cut(strings.TrimSuffix(entryKind, ")"), "(")
	switch {
	case kind == bothKind:
		return Mapping{Type: textKind, Fields: map[string]*Mapping{keywordKind: {Type: keywordKind}}}
	case kind == "alias":
		return Mapping{Type: kind, Path: options}
	case kind == "unsupported":
		return Mapping{Type: options}
	case kind == "constant":
		return Mapping{Type: "constant_keyword", Value: &options}
	case entryKind == mapping.DisabledKind:
		return Mapping{Type: kind, Enabled: new(false)}
	case entryKind == secondsKind:
		return Mapping{Type: kind, Format: "epoch_second"}
	}
	field := Mapping{Type: kind}
	if numeric := numericTypeOf(entryKind); numeric != "" {
		field.Type = numeric
	}
	for option := range strings.SplitSeq(options, ",") {
		name, value, _ := strings.Cut(option, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch name {
		case mapping.ScaleOption:
			factor, _ := strconv.ParseFloat(value, 64)
			field.Scale = json.Number(strconv.FormatFloat(factor, 'g', -1, 64))
		case "analyzer":
			field.Analyzer = analyzerName(value)
		}
	}
	return field
}

// analyzerName returns Elasticsearch's name for one of Chronik's analyzers, if it has one.
func analyzerName(ours string) string {
	if ours == mapping.DefaultAnalyzer {
		return ""
	}
	for theirs, same := range analyzers {
		if same == ours {
			return theirs
		}
	}
	return ours
}
