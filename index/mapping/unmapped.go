package mapping

import "encoding/json"

// Unmapped returns the leaves of source, a JSON object, whose paths match a pattern and are not fields of m. They are
// grouped by path, in record order. Numbers stay as written. A path longer than maxSourcePath bytes matches nothing.
func (m *Mapping) Unmapped(source []byte, patterns []string) map[string][]any {
	u := &unmapped{mapping: m, patterns: patterns, found: map[string][]any{}}
	s := scanner{visitor: u, all: true, keepPath: true}
	s.scan(source, nil)
	return u.found
}

type unmapped struct {
	mapping  *Mapping
	patterns []string
	found    map[string][]any
}

func (u *unmapped) leaf(_ *node, path []byte, kind leafKind, text []byte) {
	if !matchesAny(u.patterns, path) {
		return
	}
	name := string(path)
	if _, mapped := u.mapping.Field(name); mapped {
		return
	}
	var value any
	switch kind {
	case stringLeaf:
		value = string(text)
	case numberLeaf:
		value = json.Number(text)
	case booleanLeaf:
		value = string(text) == "true"
	}
	u.found[name] = append(u.found[name], value)
}
