package mapping

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// rule is an entry of search.fields that changes how a name is searched, but not what is indexed. So it takes no memory
// in an index, and a change needs no rebuild. There are three forms:
//
//	labels.*:keyword          the strings of the unmapped fields that match are compared as a whole. With :text they are
//	                          not. The first pattern that matches decides. See RuleMatches
//	*:keyword(dates=false)    also those that are dates or numbers, as in PATH.keyword
//	ip:alias(source.ip)       another name for a field
type rule struct {
	name    string // a pattern, unless target is set
	keyword bool
	noDates bool
	target  string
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

// unaliased returns the name of the field that a name stands for.
func (m *Mapping) unaliased(name string) string {
	for _, r := range m.config.rules {
		if r.target != "" && r.name == name {
			return r.target
		}
	}
	return name
}

// IsKeyword reports whether a pattern in search.fields makes searches compare the strings of an unmapped field as a
// whole.
func (m *Mapping) IsKeyword(name string) bool {
	name = m.unaliased(name)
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
		if r.target == "" && RuleMatches(r.name, path) {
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
