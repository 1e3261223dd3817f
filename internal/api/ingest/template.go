package ingest

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/index/dsl"
	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/internal/service/admin"
	"github.com/chronik-stream/chronik/raftmeta"
)

// template is what Chronik keeps of an index template, of a lifecycle policy, or of the body of PUT /{index}. A
// template applies only when a topic is created. A zero field is not set.
type template struct {
	patterns     []string
	priority     int
	partitions   int
	policy       string // its retention applies
	retention    time.Duration
	rollover     time.Duration // of a policy: the part of its retention that passes before an index rolls over
	preferPolicy string        // "false" if retention applies although there is a policy

	fields     string   // its mapping, as entries
	meta       string   // the _meta of that, as JSON
	components []string // of a composable template; its own settings and fields replace theirs
	optional   []string // components that need not exist
	legacy     bool     // it applies only if no composable template does

	dataStream string // "false" if a composable template is not for data streams; release 0.6 has not stored that
	autoCreate string // "false" if a write must not create a topic

	aliases map[string]string // with their alias.Member.Write
}

const maxPatterns = 100

var validPattern = regexp.MustCompile(`^[a-zA-Z0-9._*-]+$`)

// values is the form in which the metadata holds a template. See docs/internals/format/metadata.md.
func (t *template) values() map[string]string {
	values := map[string]string{
		"patterns": strings.Join(t.patterns, ","), "priority": strconv.Itoa(t.priority),
		"partitions": strconv.Itoa(t.partitions), "policy": t.policy,
		"retention.ms": milliseconds(t.retention),
		"fields":       t.fields, "components": strings.Join(t.components, ","),
	}
	for key, value := range map[string]string{
		"optional": strings.Join(t.optional, ","), "prefer_ilm": t.preferPolicy, "meta": t.meta,
		"data_stream": t.dataStream, "auto_create": t.autoCreate,
	} {
		if value != "" {
			values[key] = value
		}
	}
	for name, write := range t.aliases {
		values[aliasPrefix+name] = "write=" + write
	}
	return values
}

const aliasPrefix = "alias/"

// templateOf is the inverse of values. A value that is missing is not set.
func templateOf(values map[string]string) *template {
	t := &template{patterns: strings.Split(values["patterns"], ","), policy: values["policy"], preferPolicy: values["prefer_ilm"]}
	list := func(key string) []string {
		return strings.FieldsFunc(values[key], func(c rune) bool { return c == ',' })
	}
	duration := func(key string) time.Duration {
		ms, _ := strconv.ParseInt(values[key], 10, 64)
		return time.Duration(ms) * time.Millisecond
	}
	t.fields, t.components, t.optional = values["fields"], list("components"), list("optional")
	t.meta, t.dataStream, t.autoCreate = values["meta"], values["data_stream"], values["auto_create"]
	t.priority, _ = strconv.Atoi(values["priority"])
	t.partitions, _ = strconv.Atoi(values["partitions"])
	t.retention, t.rollover = duration(retentionKey), duration(admin.PolicyRollover)
	t.aliases = map[string]string{}
	for key, value := range values {
		if name, is := strings.CutPrefix(key, aliasPrefix); is {
			t.aliases[name] = strings.TrimPrefix(value, "write=")
		}
	}
	return t
}

// loadTemplates returns the composable and legacy templates of a tenant, by their names in the metadata.
func loadTemplates(img *raftmeta.Image, tenant string) map[string]*template {
	all := map[string]*template{}
	for _, k := range []*kind{indexTemplates, legacyTemplates} {
		for _, name := range k.names(img, tenant) {
			t := templateOf(img.ConfigOf(k.key(tenant, name)))
			t.legacy, all[k.prefix+name] = k == legacyTemplates, t
			if !t.legacy {
				t.dataStream = cmp.Or(t.dataStream, "true")
			}
		}
	}
	return all
}

// applicable returns the templates for a new index, so that later ones replace the settings of earlier ones. As in
// Elasticsearch, that is the composable template with the highest priority after its components, or else all legacy
// templates that match. Unless it outranks the built-in template, it is applied on top of that.
func applicable(img *raftmeta.Image, tenant string, all map[string]*template, indexName string) (list []*template) {
	var best *template
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(all))) { // among equals, the first by name wins
		switch t := all[name]; {
		case !matchesAny(t.patterns, indexName):
		case t.legacy:
			list = append(list, t)
		case best == nil || t.priority >= best.priority:
			best = t
		}
	}
	switch {
	case best == nil:
		slices.SortStableFunc(list, func(a, b *template) int { return cmp.Compare(a.priority, b.priority) })
	case best.priority >= builtInPriority:
		return best.withComponents(img, tenant)
	default:
		list = best.withComponents(img, tenant)
	}
	return withBuiltIn(img, tenant, indexName, list)
}

func (t *template) withComponents(img *raftmeta.Image, tenant string) (list []*template) {
	for _, name := range t.components {
		list = append(list, templateOf(img.ConfigOf(components.key(tenant, name))))
	}
	return append(list, t)
}

// mappingOf returns the search configs of a topic that templates apply to, or nil if they have no mapping.
func (q *request) mappingOf(templates []*template) (map[string]string, error) {
	lists, size := []string{defaultFields}, 0
	for _, t := range slices.Backward(templates) {
		if t.legacy && len(templates) > 1 { // the dynamic templates of a higher order are tried first
			lists, size = append(lists, t.fields), size+len(t.fields)
		}
	}
	for _, t := range templates {
		lists, size = append(lists, t.fields), size+len(t.fields)
	}
	if size == 0 {
		return nil, nil
	}
	const entryByteCost = 16
	defer q.memory.Sub(entryByteCost * int64(size))
	if err := q.memory.Add(entryByteCost * int64(size)); err != nil {
		return nil, err
	}
	return searchConfigs(merged(lists...))
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob(pattern, name) })
}

// reading is the state of parsing a body into a template.
type reading struct {
	template
	ignored []string
	err     error
}

// errNested from a visitor asks for the members of an object.
var errNested = errors.New("nested")

// read calls visit with the dotted path and the text of each member of the body, and of the objects that it asks for.
func (q *request) read(visit func(r *reading, path string, value []byte) error) (*template, error) {
	r := &reading{}
	if len(q.body) == 0 {
		return &r.template, nil
	}
	if err := q.memory.Add(2 * int64(len(q.body))); err != nil { // a value is copied when it is read
		return nil, err
	}
	if err := jsonlex.CheckObject(q.body); err != nil {
		return nil, invalid("the body is malformed: %v", err)
	}
	r.walk("", q.body, visit)
	if r.err != nil {
		return nil, r.err
	}
	q.warnOfIgnored(r)
	return &r.template, nil
}

func (q *request) warnOfIgnored(r *reading) {
	if len(r.ignored) > 0 {
		q.warning = "Chronik has ignored: " + strings.Join(r.ignored, ", ")
	}
}

// maxPathKeys bounds how often walk reads the same bytes.
const maxPathKeys = 8

func (r *reading) walk(prefix string, text []byte, visit func(*reading, string, []byte) error) {
	s := jsonlex.New(text)
	for more := s.Open('{', '}'); more && r.err == nil; more = s.Next('}') {
		key, value := s.Key(), s.Value(0)
		path := prefix + string(jsonlex.Unescaped(key))
		if len(path) > 2*maxName {
			r.err = invalid("[%.100s] is too long for a key", path)
			return
		}
		if string(value) == "null" && !strings.HasSuffix(path, policySetting) { // there it removes a policy
			continue
		}
		switch err := visit(r, path, value); {
		case err != errNested:
			r.err = err
		case value[0] != '{':
			r.err = invalid("[%s] must be an object", path)
		case strings.Count(path, ".") < maxPathKeys:
			r.walk(path+".", value, visit)
		}
	}
}

// ignore notes something for the Warning header.
func (r *reading) ignore(what string) error {
	const most = 10
	if len(r.ignored) < most && !slices.Contains(r.ignored, what) {
		r.ignored = append(r.ignored, what)
	}
	return nil
}

// readTemplate reads a composable template, a legacy one, or the body of PUT /{index}.
func (q *request) readTemplate() (*template, error) {
	return q.read(func(r *reading, path string, value []byte) (err error) {
		path = strings.TrimPrefix(path, "template.")
		if name, ok := strings.CutPrefix(path, "settings."); ok {
			return r.setting(strings.TrimPrefix(name, "index."), value)
		}
		if name, ok := strings.CutPrefix(path, "aliases."); ok {
			return r.alias(q, name, value)
		}
		switch path {
		case "template", "settings", "aliases", "lifecycle":
			return errNested
		case "index_patterns":
			return r.readPatterns(value)
		case "priority", "order":
			r.priority, err = integer(path, value, -1<<31, 1<<31-1)
		case "lifecycle.data_retention":
			r.retention, err = age(path, value)
			if err == nil && r.retention == 0 {
				return invalid("[%s] would delete records at once: set it to at least 1ms", path)
			}
		case "mappings":
			return r.readMapping(q, value)
		case "composed_of":
			r.components, err = templateNames(path, value)
		case "ignore_missing_component_templates":
			r.optional, err = templateNames(path, value)
		case "data_stream":
			r.dataStream = "true"
			return errNested
		case "data_stream.hidden":
			return only(path, value, "false")
		case "allow_auto_create":
			r.autoCreate = strconv.FormatBool(string(jsonlex.Scalar(value)) != "false")
		case "version", "_meta", "deprecated", "data_stream.allow_custom_routing", "data_stream.failure_store", "data_stream.timestamp_field":
		case "lifecycle.enabled":
			return only(path, value, "true")
		default:
			return invalid("unknown key [%s]", path)
		}
		return err
	})
}

func templateNames(option string, value []byte) (list names, err error) {
	if len(value) > maxPatterns*maxName || json.Unmarshal(value, &list) != nil || len(list) > maxPatterns ||
		strings.Contains(strings.Join(list, ""), ",") {
		return nil, invalid("[%s] must be a list of up to %d names", option, maxPatterns)
	}
	return list, nil
}

func (r *reading) alias(q *request, name string, value []byte) error {
	var options aliasOptions
	if err := decodeStrictly(value, &options); err != nil {
		return err
	}
	write, err := options.write()
	if err != nil {
		return err
	}
	if r.aliases == nil {
		r.aliases = map[string]string{}
	}
	r.aliases[name] = write
	switch {
	case len(r.aliases) > maxPatterns:
		return invalid("an index may be created with %d aliases", maxPatterns)
	case q.index != "": // they are checked when it is created
		return nil
	}
	return checkAliases(aliasesFor("index", []*template{{aliases: map[string]string{name: write}}}))
}

func (r *reading) readPatterns(value []byte) error {
	add := func(pattern []byte) error {
		if len(r.patterns) == maxPatterns || len(pattern) > 249 || !validPattern.Match(pattern) {
			return invalid("[index_patterns] takes up to %d patterns of letters, digits, '.', '_', '-' and '*', "+
				"found [%.100s]", maxPatterns, pattern)
		}
		r.patterns = append(r.patterns, string(pattern))
		return nil
	}
	if value[0] != '[' {
		return add(jsonlex.Scalar(value))
	}
	s := jsonlex.New(value)
	for more := s.Open('[', ']'); more; more = s.Next(']') {
		if err := add(jsonlex.Scalar(s.Value(0))); err != nil {
			return err
		}
	}
	return nil
}

// only rejects an option unless it has the value that describes what Chronik does.
func only(name string, value []byte, allowed string) error {
	if string(jsonlex.Scalar(value)) != allowed {
		return invalid("[%s] may only be %s, found %.100s", name, allowed, value)
	}
	return nil
}

// integer reads a number, which may be quoted.
func integer(name string, value []byte, least, most int) (int, error) {
	n, err := strconv.Atoi(string(jsonlex.Scalar(value)))
	if err != nil || n < least || n > most {
		return 0, invalid("[%s] must be a whole number from %d to %d, found [%.100s]", name, least, most, value)
	}
	return n, nil
}

func age(name string, value []byte) (time.Duration, error) {
	d, ok := dsl.ParseDuration(string(jsonlex.Scalar(value)))
	if !ok {
		return 0, invalid("[%s] must be a duration like 12h or 30d, found [%.100s]", name, value)
	}
	return d.Truncate(time.Millisecond), nil
}
