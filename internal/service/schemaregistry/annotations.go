package schemaregistry

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// annotations are the metadata and the rule set of a schema; each may be nil. They are kept in one form, with sets
// sorted and defaults filled in, because equivalent spellings have the same GUID.
type annotations struct {
	metadata *metadata
	rules    *ruleSet
}

type metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties map[string]scalar   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

type ruleSet struct {
	Migration []rule `json:"migrationRules,omitempty"`
	Domain    []rule `json:"domainRules,omitempty"`
	Encoding  []rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"`
}

type rule struct {
	Name      string            `json:"name,omitempty"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind"`
	Mode      string            `json:"mode"`
	Type      string            `json:"type,omitempty"`
	Tags      []string          `json:"tags,omitempty"`
	Params    map[string]scalar `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled"`
}

// scalar is a string that a client may also send as a number or a boolean.
type scalar string

func (s *scalar) UnmarshalJSON(text []byte) error {
	if c := text[0]; c == '"' || c == '{' || c == '[' || c == 'n' {
		return json.Unmarshal(text, (*string)(s))
	}
	*s = scalar(text)
	return nil
}

func absent(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

func readAnnotation(name string, raw json.RawMessage, into any) error {
	if absent(raw) {
		return nil
	}
	err := json.Unmarshal(raw, into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its message would contain Go's type names
		return fmt.Errorf("%s: %s cannot be a JSON %s", name, cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	return err
}

func readAnnotations(metadata, rules json.RawMessage) (a annotations, _ error) {
	err := cmp.Or(readAnnotation("metadata", metadata, &a.metadata), readAnnotation("ruleSet", rules, &a.rules))
	if m := a.metadata; m != nil {
		for path, tags := range m.Tags {
			m.Tags[path] = asSet(tags)
		}
		m.Sensitive = asSet(m.Sensitive)
	}
	for _, r := range a.rules.all() {
		r.Kind, r.Mode, r.Tags = cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD"), asSet(r.Tags)
	}
	return a, err
}

func asSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

func (s *ruleSet) all() (all []*rule) {
	if s == nil {
		return nil
	}
	for _, rules := range [][]rule{s.Migration, s.Domain, s.Encoding} {
		for i := range rules {
			all = append(all, &rules[i])
		}
	}
	return all
}

// annotationText returns what is stored.
func annotationText[T metadata | ruleSet](a *T) string {
	if a == nil {
		return ""
	}
	text, _ := json.Marshal(a) // it has only strings and booleans
	return string(text)
}

// appendHashed appends what a GUID covers: for metadata and for rules a byte 1, and then the bare values.
func (a annotations) appendHashed(dst []byte) []byte {
	add := func(texts ...string) {
		for _, text := range texts {
			dst = append(dst, text...)
		}
	}
	addPairs := func(pairs map[string]scalar) {
		for _, key := range slices.Sorted(maps.Keys(pairs)) {
			add(key, string(pairs[key]))
		}
	}
	if m := a.metadata; m != nil {
		add("\x01")
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			add(path)
			add(m.Tags[path]...)
		}
		addPairs(m.Properties)
		add(m.Sensitive...)
	}
	if a.rules != nil {
		add("\x01")
		for _, r := range a.rules.all() {
			add(r.Name, r.Doc, r.Kind, r.Mode, r.Type)
			add(r.Tags...)
			addPairs(r.Params)
			add(r.Expr, r.OnSuccess, r.OnFailure)
			if r.Disabled {
				add("\x01")
			}
		}
		add(a.rules.EnableAt)
	}
	return dst
}

// versionProperty holds the number of the version, so that equal schemas can be separate versions.
const versionProperty = "confluent:version"

func storedMetadata(s *raftmeta.Schema) *metadata {
	a, _ := readAnnotations(json.RawMessage(s.Metadata), nil) // it was read before it was stored
	return a.metadata
}

func (m *metadata) version() scalar {
	if m == nil {
		return ""
	}
	return m.Properties[versionProperty]
}

// withVersion returns the text of m, which may be nil, with another versionProperty, or with "" without one.
func (m *metadata) withVersion(version scalar) string {
	next := *cmp.Or(m, &metadata{})
	properties := map[string]scalar{}
	maps.Copy(properties, next.Properties)
	properties[versionProperty] = version
	if version == "" {
		delete(properties, versionProperty)
	}
	next.Properties = properties
	return annotationText(&next)
}

// matches reports whether the metadata of a request and of a version differ only in that one has versionProperty.
func (m *metadata) matches(stored *metadata, version int32) bool {
	asked, has := m.version(), stored.version()
	return (asked == "" && has != "" || has == "" && asked == scalar(fmt.Sprint(version))) &&
		m.withVersion("") == stored.withVersion("")
}

// inherit gives a schema without metadata, or without rules, those of the subject's latest version. Serializers send
// neither, and must not drop a rule such as the encryption of a field.
func (v View) inherit(subject string, s confluent.Schema) (_ confluent.Schema, changed bool) {
	one, err := v.Version(subject, Latest, false)
	if err != nil {
		return s, false
	}
	latest := v.Schema(v.Tenant, one.ID)
	if absent(s.Metadata) && latest.Metadata != "" {
		s.Metadata, changed = json.RawMessage(latest.Metadata), true
	}
	if absent(s.RuleSet) && latest.RuleSet != "" {
		s.RuleSet, changed = json.RawMessage(latest.RuleSet), true
	}
	return s, changed
}

// asVersion returns the schema of a request as it is stored in a new version.
func (v View) asVersion(q *Request, number int32) confluent.Schema {
	s, _ := v.inherit(q.Subject, q.Schema)
	if a, err := readAnnotations(s.Metadata, nil); err == nil && (s.Version > 0 || a.metadata.version() != "") {
		s.Metadata = json.RawMessage(a.metadata.withVersion(scalar(fmt.Sprint(number))))
	}
	return s
}
