package mapping

import "slices"

// SameDocuments reports whether m would have built the same documents as other did for one chunk, because its records
// have no value in any field that the two map differently. learned and counts describe that chunk.
func (m *Mapping) SameDocuments(other *Mapping, learned []Field, counts map[string]FieldCount) bool {
	rest := func(c Config) string {
		c.Fields, c.Declared = nil, ""
		return c.name()
	}
	if rest(m.config) != rest(other.config) {
		return false
	}
	if slices.ContainsFunc(learned, func(f Field) bool { return !m.config.learnsAlike(f) }) {
		return false
	}
	hasNone := func(path string) bool {
		if isReserved(path) || path == eventTimePath {
			return false
		}
		if _, mapped := other.byPath[path]; mapped {
			_, some := counts[path]
			return !some && counts[IgnoredField].Docs == 0 // a value that does not fit its field is not counted
		}
		_, some := slices.BinarySearchFunc(learned, Field{Path: path}, byPath)
		return !some && other.config.Dynamic && len(learned) < other.config.MaxFields
	}
	differs := func(f Field) bool { return m.byPath[f.Path] != other.byPath[f.Path] && !hasNone(f.Path) }
	return !slices.ContainsFunc(m.config.Fields, differs) && !slices.ContainsFunc(other.config.Fields, differs)
}
