package serde

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// valueList is the enum and the const of a subschema as a set. The validator would compare a value with each of them,
// outside of any budget. It is also the error for a value that it lacks.
type valueList struct {
	values  []any
	keys    []string // of values; see appendKey
	set     map[string]bool
	longest int // of keys
}

// takeValues moves enum and const to a valueList, which the caller has to enforce. It is nil if there are none.
func takeValues(s *subschema) *valueList {
	var values []any
	if s.Enum != nil {
		values = s.Enum.Values
	} else if s.Const != nil {
		values = []any{*s.Const}
	} else {
		return nil
	}
	l, only := &valueList{values: []any{}, set: map[string]bool{}}, ""
	if s.Const != nil {
		only = string(appendKey(nil, *s.Const))
	}
	for _, v := range values {
		if key := string(appendKey(nil, v)); !l.set[key] && (only == "" || key == only) {
			l.values, l.keys, l.set[key], l.longest = append(l.values, v), append(l.keys, key), true, max(l.longest, len(key))
		}
	}
	s.Enum, s.Const, s.Extensions = nil, nil, []jsonschema.SchemaExt{l}
	return l
}

// Validate implements jsonschema.SchemaExt, which only attaches the list to its subschema.
func (*valueList) Validate(*jsonschema.ValidatorContext, any) {}

func (l *valueList) Error() string {
	const shown = 10
	text, _ := json.Marshal(l.values[:min(shown, len(l.values))]) // they were read from JSON
	if len(l.values) > shown {
		return fmt.Sprintf("it must be one of %d values, such as %s", len(l.values), text)
	}
	return "it must be one of " + string(text)
}

func (l *valueList) has(v any, spend func(steps int)) bool {
	if text, ok := v.(string); ok && len(text) > l.longest {
		return false
	}
	key := appendKey(nil, v)
	spend(len(key) / 64)
	return l.set[string(key)]
}

func listOf(s *subschema) *valueList {
	if len(s.Extensions) == 0 {
		return nil
	}
	return s.Extensions[0].(*valueList)
}

// valuesOf returns the only documents that s can accept, or nil if it does not list them.
func valuesOf(s *subschema) []any {
	if l := listOf(s); l != nil {
		return l.values
	}
	return nil
}

// appendKey writes a text that is the same for equal values, such as 10 and 1.0e1.
func appendKey(dst []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return appendString(dst, v)
	case json.Number:
		mantissa, exponent, _ := strings.Cut(strings.ToLower(string(v)), "e")
		whole, fraction, _ := strings.Cut(mantissa, ".")
		power, _ := strconv.Atoi(exponent) // 0 if there is none
		all := strings.TrimLeft(whole+fraction, "-0")
		digits := strings.TrimRight(all, "0")
		if digits == "" {
			return append(dst, '0')
		} else if v[0] == '-' {
			dst = append(dst, '-')
		}
		return strconv.AppendInt(append(append(dst, digits...), 'e'), int64(power+len(all)-len(digits)-len(fraction)), 10)
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = append(appendKey(dst, item), ',')
		}
		return append(dst, ']')
	case map[string]any:
		dst = append(dst, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			dst = append(appendKey(appendString(dst, name), v[name]), ',')
		}
		return append(dst, '}')
	}
	return fmt.Append(dst, v)
}
