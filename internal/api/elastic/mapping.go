package elastic

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/index"
	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/index/mapping"
	"github.com/chronik-stream/chronik/internal/api/ingest"
)

// everyRecord lists the fields that a topic can have regardless of its mapping.
var everyRecord = []string{"@timestamp", mapping.TimestampField, mapping.KeyField}

// fieldsOf returns a topic's searchable fields by name. Grafana looks for its time field there, so @timestamp is always
// included.
func fieldsOf(m *mapping.Mapping) map[string]mapping.Field {
	fields := map[string]mapping.Field{}
	for _, name := range everyRecord {
		if f, ok := m.Field(name); ok {
			fields[name] = f
		}
	}
	for _, f := range m.Fields() {
		if resolved, _ := m.Resolve(f.Path); resolved.Kind == mapping.Dynamic && resolved.Path == f.Path {
			f, _ = m.Summary(resolved)
		} else if resolved.Numbers != (mapping.Numbers{}) { // peers do not send them with a learned field
			f = resolved
		}
		if f.IsLearnedString() && m.IsKeyword(f.Path) {
			f = mapping.Field{Path: f.Path, Kind: mapping.Keyword}
		}
		fields[f.Path] = f
	}
	return fields
}

// typeOf is Elasticsearch's name for a kind.
func typeOf(f mapping.Field) string {
	switch {
	case f.Kind == mapping.Timestamp:
		return mapping.Date.String()
	case f.IsLearnedString():
		return mapping.Text.String()
	case f.Nanos:
		return "date_nanos"
	case f.Unsigned:
		return "unsigned_long"
	case f.Scale != 0:
		return "scaled_float"
	}
	return f.Kind.String()
}

// A string that the config does not map is searched by its words, and as a whole under FIELD.keyword. Elasticsearch's
// default mapping has the same two fields, so tools know which to use for what.
const keywordName = "keyword"

// withSubfields returns the fields of m with FIELD.keyword for each such string, and with the subfields of its mapping.
func withSubfields(m *mapping.Mapping) map[string]mapping.Field {
	fields := fieldsOf(m)
	for _, f := range m.DeclaredTexts() {
		fields[f.Path] = f
	}
	for _, f := range slices.Collect(maps.Values(fields)) {
		path := f.Path + "." + keywordName
		if _, taken := fields[path]; f.IsLearnedString() && !taken {
			fields[path] = mapping.Field{Path: path, Kind: mapping.Keyword}
		}
	}
	for _, name := range m.Expand("*.*") {
		path, _, _ := strings.CutLast(name, ".")
		parent, listed := fields[path]
		switch target := m.Unaliased(name); {
		case !listed:
		case target == path:
			fields[name] = parent
		case target == path+"."+keywordName:
			fields[name] = mapping.Field{Path: name, Kind: mapping.Keyword}
		case target == path+".text" && typeOf(parent) == keywordName:
			fields[name] = mapping.Field{Path: name, Kind: mapping.Text}
		}
	}
	return fields
}

// topics returns the topics that a request names, and its options.
func (h *handler) topics(ctx context.Context, q *request, own ...string) ([]index.TopicStatus, error) {
	options, err := q.options(own...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, q.settings.Request.Timeout)
	defer cancel()
	topics, err := h.Searcher.Topics(ctx, q.who, q.topics, options.Options)
	if err != nil {
		return nil, err
	}
	return topics, q.memory.Add(statusBytes(topics))
}

// describer is a Searcher that tells a principal who may not read a topic whether it exists.
type describer interface {
	Describe(ctx context.Context, who index.Principal, name string) (_ *index.Topic, allowed bool)
}

// described returns the topic with a name, or nil. ok is false for a pattern, and for a name that the caller may not describe.
func (h *handler) described(ctx context.Context, q *request, name string) (_ *index.Topic, ok bool) {
	d, ok := h.Searcher.(describer)
	if !ok || name == "" || name == "_all" || name[0] == '-' || strings.ContainsAny(name, `*,"`) {
		return nil, false
	}
	return d.Describe(ctx, q.who, name)
}

func (h *handler) exists(ctx context.Context, q *request) (reply, error) {
	if _, err := q.options(); err != nil {
		return reply{}, err
	}
	if t, ok := h.described(ctx, q, strings.Join(q.topics, ",")); t != nil {
		return reply{status: http.StatusOK}, nil
	} else if lister, lists := h.Searcher.(aliasLister); lists && len(lister.Aliases(ctx, q.who, strings.Join(q.topics, ","))) > 0 {
		return reply{status: http.StatusOK}, nil
	} else if ok {
		return reply{status: http.StatusNotFound}, nil
	}
	topics, err := h.topics(ctx, q)
	if len(topics) == 0 {
		return reply{status: http.StatusNotFound}, err
	}
	return reply{status: http.StatusOK}, err
}

// describeField returns what the index knows of a field.
func describeField(f mapping.Field) ingest.Mapping {
	field := ingest.Mapping{Type: typeOf(f)}
	if f.Scale != 0 {
		field.Scale = json.Number(strconv.FormatFloat(f.Scale, 'g', -1, 64))
	}
	if f.Kind == mapping.Text {
		field.Analyzer = f.Analyzer
	} else if f.IsLearnedString() {
		field.Fields = map[string]*ingest.Mapping{keywordName: {Type: keywordName}}
	}
	return field
}

func (h *handler) mapping(ctx context.Context, q *request) (reply, error) {
	topics, err := h.topics(ctx, q)
	if err != nil {
		return reply{}, err
	}
	out := map[string]any{}
	for _, t := range topics {
		described, err := q.describeMapping(t)
		if err != nil {
			return reply{}, err
		}
		out[q.nameOf(t.Topic)] = map[string]any{"mappings": described}
	}
	return reply{status: http.StatusOK, body: marshal(out)}, nil
}

// describeMapping returns the fields that records have, and all that the topic's configs declare.
func (q *request) describeMapping(t index.TopicStatus) (json.RawMessage, error) {
	scratch := q.memory.Fork()
	defer scratch.Release()
	if err := scratch.Add(mappingBytes(t.Mapping())); err != nil {
		return nil, err
	}
	top := &ingest.Mapping{Dynamic: true} // a field that is not indexed is searched too
	for path, f := range fieldsOf(t.Mapping()) {
		if path != mapping.ValueField || len(t.Mapping().Learned()) == 0 { // tools would take it for a column of the JSON
			top.Set(path, describeField(f))
		}
	}
	if err := top.Declare(t.Topic.Overrides, scratch.Add); err != nil {
		return nil, err
	}
	text := marshal(top)
	return text, q.memory.Add(answerByteCost * int64(len(text)))
}

// capability describes a field for one of its types.
type capability struct {
	Type         string   `json:"type"`
	Metadata     bool     `json:"metadata_field"`
	Searchable   bool     `json:"searchable"`
	Aggregatable bool     `json:"aggregatable"`
	Indices      []string `json:"indices,omitempty"` // only if the topics do not agree on the type
}

func (h *handler) fieldCaps(ctx context.Context, q *request) (reply, error) {
	patterns, err := q.fieldPatterns()
	if err != nil {
		return reply{}, err
	}
	if err := q.only("include_unmapped", "false"); err != nil {
		return reply{}, err
	}
	topics, err := h.topics(ctx, q, "fields", "include_unmapped")
	if err != nil {
		return reply{}, err
	}
	names, fields := []string{}, map[string]map[string]*capability{}
	for _, t := range topics {
		if err := q.memory.Add(mappingBytes(t.Mapping())); err != nil {
			return reply{}, err
		}
		names = append(names, t.Topic.Name)
		for path, f := range withSubfields(t.Mapping()) {
			if !slices.ContainsFunc(patterns, func(p string) bool { return mapping.Matches(p, path) }) {
				continue
			}
			if fields[path] == nil {
				fields[path] = map[string]*capability{}
			}
			c := fields[path][typeOf(f)]
			if c == nil {
				c = &capability{Type: typeOf(f), Searchable: true, Aggregatable: f.DocValues() && !f.IsLearnedString()}
				fields[path][c.Type] = c
			}
			c.Indices = append(c.Indices, t.Topic.Name)
		}
	}
	for _, types := range fields {
		for c := range maps.Values(types) {
			if len(types) == 1 {
				c.Indices = nil
			}
		}
	}
	return reply{status: http.StatusOK, body: marshal(map[string]any{"indices": names, "fields": fields})}, nil
}

// fieldPatterns are the names that _field_caps asks for, in the URL or in the body.
func (q *request) fieldPatterns() ([]string, error) {
	patterns := strings.Split(q.values.Get("fields"), ",")
	if len(bytes.TrimSpace(q.body)) > 0 {
		var body struct {
			Fields fieldList `json:"fields"`
		}
		in := json.NewDecoder(bytes.NewReader(q.body))
		in.DisallowUnknownFields()
		if err := in.Decode(&body); err != nil {
			return nil, dsl.Errorf(dsl.ParsingException, "malformed body of _field_caps: %s", err)
		}
		if q.values.Has("fields") && body.Fields != nil {
			return nil, dsl.Errorf(dsl.IllegalArgument, "[fields] are in the URL and in the body")
		}
		if body.Fields != nil {
			patterns = body.Fields
		}
	}
	if most := q.settings.Request.MaxFields; len(patterns) > most {
		return nil, dsl.Errorf(dsl.IllegalArgument, "[fields] may name %d at most [search.max.request.fields]", most)
	}
	if slices.Contains(patterns, "") {
		return nil, dsl.Errorf(dsl.IllegalArgument, "[fields] are to be named: * is all of them")
	}
	return patterns, nil
}

// fieldList reads "a,b" as well as ["a","b"].
type fieldList []string

func (l *fieldList) UnmarshalJSON(text []byte) error {
	if bytes.HasPrefix(text, []byte(`"`)) {
		var list string
		err := json.Unmarshal(text, &list)
		*l = strings.Split(list, ",")
		return err
	}
	return json.Unmarshal(text, (*[]string)(l))
}

func marshal(v any) []byte {
	w := &writer{}
	w.marshal(v)
	return w.buf
}
