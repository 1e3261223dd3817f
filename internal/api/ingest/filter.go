package ingest

import (
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"strings"
)

// filter is the parameter filter_path: paths of keys, in which * is any text within a key and ** any number of keys.
// The zero value keeps everything.
type filter struct{ includes, excludes [][]string }

const maxFilterBytes = 2048

func parseFilter(values []string) (f filter, err error) {
	list := strings.Join(values, ",")
	if len(list) > maxFilterBytes {
		return f, invalid("[filter_path] may have %d bytes", maxFilterBytes)
	}
	for text := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' || c == ' ' }) {
		if strings.Count(text, "**") > 2 { // each multiplies the work
			return f, invalid("[filter_path] [%s] has more than two **", text)
		}
		if excluded, is := strings.CutPrefix(text, "-"); is {
			f.excludes = append(f.excludes, strings.Split(excluded, "."))
		} else {
			f.includes = append(f.includes, strings.Split(text, "."))
		}
	}
	return f, nil
}

// keeps reports whether the filter keeps the value at a path.
func (f filter) keeps(keys ...string) bool {
	matches := func(pattern []string) bool { return covers(pattern, keys) }
	included := len(f.includes) == 0 || slices.ContainsFunc(f.includes, matches)
	return included && !slices.ContainsFunc(f.excludes, matches)
}

// covers reports whether a pattern matches a path, or an object that contains it.
func covers(pattern, keys []string) bool {
	switch {
	case len(pattern) == 0:
		return true
	case pattern[0] == "**":
		return covers(pattern[1:], keys) || len(keys) > 0 && covers(pattern, keys[1:])
	}
	return len(keys) > 0 && glob(pattern[0], keys[0]) && covers(pattern[1:], keys[1:])
}

// glob reports whether a pattern in which * is any text matches a name. A malformed pattern matches nothing.
func glob(pattern, name string) bool {
	matched, _ := path.Match(pattern, name)
	return matched
}

// object is a JSON object of a response that is not on the hot path.
type object = map[string]any

// apply returns the part of a value that the filter keeps, and whether there is any.
func (f filter) apply(value any, keys []string) (any, bool) {
	switch value := value.(type) {
	case object:
		kept := object{}
		for key, member := range value {
			if member, ok := f.apply(member, append(slices.Clip(keys), key)); ok {
				kept[key] = member
			}
		}
		return kept, len(kept) > 0 || len(value) == 0 && f.keeps(keys...)
	case []object:
		kept := []any{}
		for _, element := range value {
			if element, ok := f.apply(element, keys); ok {
				kept = append(kept, element)
			}
		}
		return kept, len(kept) > 0 || len(value) == 0 && f.keeps(keys...)
	}
	return value, f.keeps(keys...)
}

// respond returns a response with status 200.
func (q *request) respond(response object) (reply, error) {
	kept, _ := q.filter.apply(response, nil)
	body, err := json.Marshal(kept)
	return reply{status: http.StatusOK, body: body}, err
}
