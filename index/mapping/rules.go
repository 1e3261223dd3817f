package mapping

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// rule is an entry of search.fields that changes how a name is searched, but not what is indexed. So it takes no memory
// in an index, and a change needs no rebuild. The forms are:
//
//	labels.*:keyword          the strings of the unmapped fields that match are compared as a whole. With :text they are
//	                          not. The first pattern that matches decides. See RuleMatches
//	*:keyword(dates=false)    also those that are dates or numbers, as in PATH.keyword
//	ip:alias(source.ip)       another name for a field
//	items:unsupported(nested) a type of Elasticsearch that is not implemented; see Unsupported
//	env:constant(prod)        a keyword with that value in the records that lack it
type rule struct {
	name     string // a pattern, unless target is set
	keyword  bool
	noDates  bool
	target   string
	constant string
	foreign  string // the type that is not implemented
	prefix   string // instead of a name: the fields with this prefix can also be named without it
}

const maxRules = 5000

// textSuffix is how the Elastic Common Schema names the words of a keyword.
const textSuffix = ".text"

// parseRule returns false if the entry maps a field.
func parseRule(entry string) (r rule, isRule bool, err error) {
	name, kind, _ := strings.Cut(entry, ":")
	r.name, kind = strings.TrimSpace(name), strings.TrimSpace(kind)
	if target, isAlias := strings.CutPrefix(kind, "alias("); isAlias && strings.HasSuffix(target, ")") {
		r.target = strings.TrimSpace(strings.TrimSuffix(target, ")"))
		return r, true, errors.Join(checkPath(r.name), checkPath(r.target))
	}
	if foreign, is := strings.CutPrefix(kind, "unsupported("); is && strings.HasSuffix(foreign, ")") {
		r.foreign = strings.TrimSpace(strings.TrimSuffix(foreign, ")"))
		return r, true, checkPath(r.name)
	}
	if value, is := strings.CutPrefix(kind, "constant("); is && strings.HasSuffix(value, ")") {
		r.constant = strings.TrimSuffix(value, ")")
		r.keyword, r.noDates = true, true
		return r, true, checkPath(r.name)
	}
	if !strings.Contains(r.name, "*") {
		return r, false, nil
	}
	r.noDates = kind == "keyword(dates=false)"
	r.keyword = kind == Keyword.String() || r.noDates
	if !r.keyword && kind != Text.String() || checkPath(strings.ReplaceAll(r.name, "*", "x")) != nil {
		err = fmt.Errorf("field %q: a pattern is a path with *, and its type is keyword or text", r.name)
	}
	return r, true, err
}

// Unaliased returns the name of the field that a name stands for.
func (m *Mapping) Unaliased(name string) string {
	for _, r := range m.config.rules {
		if r.target != "" && r.name == name {
			return r.target
		}
	}
	for _, r := range m.config.rules {
		if r.prefix != "" && m.hasPath(r.prefix+name) && !m.hasPath(name) {
			return r.prefix + name
		}
	}
	return name
}

func (m *Mapping) hasPath(name string) bool {
	_, has := m.byPath[strings.TrimSuffix(name, keywordSuffix)]
	return has
}

// otelRules stand for Elasticsearch's built-in template for logs-*.otel-*, on which the OpenTelemetry Collector's exporter relies.
var otelRules = []rule{
	{name: "message", target: "body.text"}, {name: "log.level", target: "severity_text"},
	{name: "trace.id", target: "trace_id"}, {name: "span.id", target: "span_id"},
	{prefix: "attributes."}, {prefix: "scope.attributes."}, {prefix: "resource.attributes."},
}

// ForTopic returns c with the rules that follow from the name of a topic.
func (c Config) ForTopic(name string) Config {
	if !matches("logs-*.otel-*", name) {
		return c
	}
	c.rules = slices.Clone(c.rules)
	for _, r := range otelRules {
		if !slices.ContainsFunc(c.Fields, func(f Field) bool { return f.Path == r.name }) {
			c.rules = append(c.rules, r)
		}
	}
	return c
}

// Unsupported returns the path and the type of the field that a name stands for or lies in, if Chronik does not implement
// that type. kind is empty otherwise.
func (m *Mapping) Unsupported(name string) (path, kind string) {
	name = m.Unaliased(name)
	for _, r := range m.config.rules {
		if r.foreign != "" && (name == r.name || r.foreign == "nested" && isBelow(name, r.name)) {
			return r.name, r.foreign
		}
	}
	return "", ""
}

// Constant returns the value that a field has in the records that lack it, or "".
func (m *Mapping) Constant(name string) string { return m.ruleFor(m.Unaliased(name)).constant }

func isBelow(path, object string) bool {
	return len(path) > len(object) && path[len(object)] == '.' && path[:len(object)] == object
}

// isDisabled reports whether a path is in an object that is not searched.
func (c *Config) isDisabled(path string) bool {
	return slices.ContainsFunc(c.Disabled, func(object string) bool { return path == object || isBelow(path, object) })
}

// IsKeyword reports whether a pattern in search.fields makes searches compare the strings of an unmapped field as a
// whole.
func (m *Mapping) IsKeyword(name string) bool {
	name = m.Unaliased(name)
	_, words := m.wordsOf(name)
	return !words && m.matchesKeyword(name)
}

func (m *Mapping) matchesKeyword(path string) bool { return m.ruleFor(path).keyword }

// ruleFor returns the rule that decides how the strings of a path are compared.
func (m *Mapping) ruleFor(path string) rule {
	if kind := m.config.declarations.kind(path); kind != 0 {
		return rule{keyword: kind == Keyword}
	}
	for _, r := range m.config.rules {
		if r.foreign == "version" && r.name == path {
			return rule{keyword: true, noDates: true}
		}
		if r.target == "" && r.foreign == "" && RuleMatches(r.name, path) {
			return r
		}
	}
	return rule{}
}

// RuleMatches reports whether a pattern of search.fields matches a path. One that starts with **. is compared with the
// last name of the path, at any depth.
func RuleMatches(pattern, path string) bool {
	if leaf, is := strings.CutPrefix(pattern, "**."); is {
		return matches(leaf, path[strings.LastIndexByte(path, '.')+1:])
	}
	return matches(pattern, path)
}

// IsFlattened reports whether a pattern makes keywords of all fields below a path that has no values itself.
func (m *Mapping) IsFlattened(path string) bool {
	_, isLeaf := m.byPath[path]
	return !isLeaf && slices.Contains(m.config.rules, rule{name: path + ".*", keyword: true, noDates: true})
}

// wordsOf returns the keyword field PATH if name is PATH.text, and no field has that name.
func (m *Mapping) wordsOf(name string) (keyword Field, ok bool) {
	path, cut := strings.CutSuffix(name, textSuffix)
	keyword, known := m.byPath[path]
	if declared, is := m.config.declared(path); is && !known { // a chunk with too many fields has not learned it
		keyword, known = declared, true
	}
	if _, taken := m.byPath[name]; !cut || !known || taken || keyword.isKey() {
		return keyword, false
	}
	if keyword.learned() {
		return keyword, m.matchesKeyword(path)
	}
	return keyword, keyword.Kind == Keyword
}
