package dsl

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// jsonQuery returns the query string for a text that was copied from a JSON record: an object, or some members of one. It is empty
// for any other text. The names of fields are not words, so a phrase would find only the lines of text that contain it.
func jsonQuery(text string) string {
	object, whole := strings.Trim(text, ", "), strings.HasPrefix(text, "{")
	if !whole {
		object = "{" + strings.TrimRight(object, "}") + strings.Repeat("}", 1+strings.Count(object, `":{`))
	}
	var members map[string]any
	in := json.NewDecoder(strings.NewReader(object))
	in.UseNumber()
	if !json.Valid([]byte(object)) || in.Decode(&members) != nil {
		return ""
	}
	clauses := jsonClauses("", members, whole)
	if len(clauses) == 0 || len(clauses) > maxJSONLeaves {
		return ""
	}
	return fmt.Sprintf("(%s) OR %s", strings.Join(clauses, " AND "), inQuotes(text))
}

// maxJSONLeaves keeps a query below the default limit of clauses.
const maxJSONLeaves = 256

// jsonClauses returns a clause for each leaf of a value. Unless the paths are whole, they may lie in any object.
func jsonClauses(path string, value any, whole bool) (clauses []string) {
	switch value := value.(type) {
	case nil:
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			clauses = append(clauses, jsonClauses(strings.TrimPrefix(path+"."+name, "."), value[name], whole)...)
		}
	case []any:
		for _, element := range value {
			clauses = append(clauses, jsonClauses(path, element, whole)...)
		}
	default:
		clause := specials.ReplaceAllString(path, `\$0`) + ":" + inQuotes(fmt.Sprint(value))
		if !whole {
			clause = fmt.Sprintf("(%s OR *.%[1]s)", clause)
		}
		clauses = []string{clause}
	}
	return clauses
}
