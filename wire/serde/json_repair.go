package serde

import (
	"errors"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// Other registries do not check a schema against its metaschema, and the compiler always does. So a keyword with an
// invalid value is taken out of the copy that is compiled. The text and the identity of the schema keep it.

var knownDialect = regexp.MustCompile(
	`^(https?://)?json-schema\.org/(draft-0[467]/|draft/2019-09/|draft/2020-12/)?schema#?$`)

// dropUnknownDialect makes a schema with a custom $schema one of draft 7, as in Confluent's registry.
func (l *jsonLoader) dropUnknownDialect(object map[string]any) {
	name, ok := object["$schema"].(string)
	if ok && !knownDialect.MatchString(name) && l.reference(strings.TrimSuffix(name, "#")).Name == "" {
		delete(object, "$schema")
	}
}

// eachObject visits the objects of a schema in a fixed order, except those that are values to compare with.
func eachObject(v any, visit func(map[string]any)) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			eachObject(item, visit)
		}
	case map[string]any:
		visit(v)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if key != "const" && key != "enum" {
				eachObject(v[key], visit)
			}
		}
	}
}

// repair removes what the compiler has rejected, and reports whether to compile again. strict protects only the schema
// itself: its references are registered already.
func (l *jsonLoader) repair(err error, strict bool) (changed bool) {
	l.repairs++
	if l.repairs*max(l.objects, 100) > 4*maxSubschemas { // each one compiles everything again
		return false
	}
	if duplicate, ok := errors.AsType[*jsonschema.DuplicateIDError](err); ok && (!strict || duplicate.URL != jsonBase) {
		seen := map[string]bool{}
		eachObject(l.documents[duplicate.URL], func(object map[string]any) {
			if id, ok := object["$id"].(string); ok && seen[id] {
				delete(object, "$id")
				changed = true
			} else if ok {
				seen[id] = true
			}
		})
		return changed
	}
	if remote, ok := errors.AsType[*jsonschema.LoadURLError](err); ok && l.reference(remote.URL).Name == "" {
		for location, document := range l.documents { // Confluent's registry has downloaded what such a $ref names
			eachObject(document, func(object map[string]any) {
				ref, _ := object["$ref"].(string)
				if strings.HasPrefix(ref, "http") && strings.HasPrefix(ref, remote.URL) && (!strict || location != jsonBase) {
					delete(object, "$ref")
					changed = true
				}
			})
		}
		return changed
	}
	invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err)
	if !ok {
		return false
	}
	location, fragment, _ := strings.Cut(invalid.URL, "#")
	cause, ok := errors.AsType[*jsonschema.ValidationError](invalid.Err)
	if !ok || strict && location == jsonBase {
		return false
	}
	var base []string
	for _, key := range strings.Split(fragment, "/")[1:] {
		key, _ = url.PathUnescape(key) // the compiler has escaped it
		base = append(base, strings.ReplaceAll(strings.ReplaceAll(key, "~1", "/"), "~0", "~"))
	}
	for _, m := range mistakesOf(cause) {
		_, duplicates := m.ErrorKind.(*kind.UniqueItems)
		changed = removeMistake(l.documents[location], slices.Concat(base, m.InstanceLocation), duplicates) || changed
	}
	return changed
}

// mistakesOf returns the innermost causes of an error. Among alternatives, it picks the one that matched furthest.
func mistakesOf(e *jsonschema.ValidationError) (found []*jsonschema.ValidationError) {
	if len(e.Causes) == 0 {
		return []*jsonschema.ValidationError{e}
	}
	_, alternatives := e.ErrorKind.(*kind.AnyOf)
	for _, cause := range e.Causes {
		own := mistakesOf(cause)
		_, duplicates := own[0].ErrorKind.(*kind.UniqueItems)
		if !alternatives {
			found = append(found, own...)
		} else if found == nil || duplicates || len(own[0].InstanceLocation) > len(found[0].InstanceLocation) {
			found = own
		}
	}
	return found
}

// removeMistake deletes the last member of an object on a path, or only the duplicates in it.
func removeMistake(v any, path []string, duplicates bool) bool {
	var owner map[string]any
	var name string
	for _, key := range path {
		switch container := v.(type) {
		case map[string]any:
			owner, name, v = container, key, container[key]
		case []any:
			i, err := strconv.Atoi(key)
			if err != nil || i >= len(container) {
				return false
			}
			v = container[i]
		default: // removed with another mistake
			return false
		}
	}
	old, present := owner[name]
	delete(owner, name)
	if list, ok := old.([]any); ok && duplicates {
		seen := map[any]bool{}
		unique := slices.DeleteFunc(slices.Clone(list), func(item any) (again bool) {
			switch item.(type) {
			case []any, map[string]any:
			default:
				again, seen[item] = seen[item], true
			}
			return again
		})
		if len(unique) < len(list) {
			owner[name] = unique
		}
	}
	return present
}
