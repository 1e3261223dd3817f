package schema

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/jsonlex"
)

// Source is the _source of a record: a JSON object. A value that is one comes as it is. JSON of another type
// (under search.format=json) and text become {"value": …}, null becomes {"value": null}, and bytes that are not
// UTF-8 {"value_base64": …}: as text they would not be what was sent.
func (m *Mapping) Source(value []byte) []byte {
	source, _ := m.WrappedSource(value)
	return source
}

// WrappedSource is Source, and also returns what it has wrapped: tombstone, json, binary or text. That tells the text on
// from the object {"value":"on"}, for which it is empty.
func (m *Mapping) WrappedSource(value []byte) (source []byte, wrapped string) {
	format := m.config.Format
	switch {
	case value == nil:
		return []byte(`{"value":null}`), "tombstone"
	case format != FormatText && beginsObject(value) && isJSON(value):
		return appendValid(nil, value), ""
	case format == FormatJSON && isJSON(value):
		return wrap("value", appendValid(nil, value)), "json"
	case !utf8.Valid(value):
		return wrap("value_base64", quoted(base64.StdEncoding.EncodeToString(value))), "binary"
	}
	return wrap("value", quoted(string(value))), "text"
}

func isJSON(value []byte) bool { return new(scanner).scan(value, nil) }

func wrap(name string, json []byte) []byte {
	return append(append(append([]byte(`{"`), name+`":`...), json...), '}')
}

func quoted(text string) []byte {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(text); err != nil {
		panic(err) // a string cannot fail
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// maxSourcePath bounds the work of matching: many short keys may lie below a long one.
const maxSourcePath = 1024

// FilterSource is source, a JSON object, with only the paths that a pattern of includes matches (all, if
// there is none) and that none of excludes matches. A '*' in a pattern stands for any text, dots too; what
// matches a path decides on all below it. Order and notation stay. Elements of arrays are where the array is.
// A path of more than maxSourcePath bytes matches nothing. What Source cannot have made comes back as it is.
func FilterSource(source []byte, includes, excludes []string) []byte {
	if len(includes) == 0 && len(excludes) == 0 || !isJSON(source) {
		return source
	}
	f := sourceFilter{includes: includes, excludes: excludes}
	f.scanner = scanner{lex: jsonlex.New(source), keepPath: true}
	if !f.value(len(includes) == 0) {
		return []byte("{}")
	}
	return f.out
}

// sourceFilter copies what it keeps of a value from its scanner to out. The value is known to be JSON.
type sourceFilter struct {
	includes, excludes []string
	scanner            scanner
	out                []byte
}

// value copies the parts of the next value that are included, and reports whether there were any.
func (f *sourceFilter) value(included bool) bool {
	switch f.scanner.lex.Peek() {
	case '{':
		return f.members('{', '}', included, f.member)
	case '[':
		return f.members('[', ']', included, f.element)
	}
	text := f.scanner.lex.Value(0)
	if included {
		f.out = append(f.out, text...)
	}
	return included
}

// element is value for an element of an array. As in Elasticsearch, one that is left empty is dropped, unless the array
// is kept as a whole.
func (f *sourceFilter) element(included bool) bool {
	start := len(f.out)
	if !f.value(included) {
		return false
	}
	if copied := string(f.out[start:min(len(f.out), start+3)]); copied != "{}" && copied != "[]" {
		return true
	}
	below := string(f.scanner.path[:min(len(f.scanner.path), maxSourcePath)]) + "."
	return !slices.ContainsFunc(f.excludes, func(pattern string) bool {
		literal, _, star := strings.Cut(pattern, "*")
		return strings.HasPrefix(literal, below) || star && strings.HasPrefix(below, literal)
	})
}

// members copies an object or an array, which has the brackets begin and end.
func (f *sourceFilter) members(begin, end byte, included bool, copyNext func(bool) bool) bool {
	l, start := &f.scanner.lex, len(f.out)
	f.out = append(f.out, begin)
	first := len(f.out)
	for more := l.Open(begin, end); more; more = l.Next(end) {
		before := len(f.out)
		if before > first {
			f.out = append(f.out, ',')
		}
		if !copyNext(included) {
			f.out = f.out[:before]
		}
	}
	if len(f.out) == first && !included {
		f.out = f.out[:start]
		return false
	}
	f.out = append(f.out, end)
	return true
}

// member copies a key and its value.
func (f *sourceFilter) member(included bool) bool {
	s, outer := &f.scanner, len(f.scanner.path)
	defer s.popKey(outer)
	key := s.lex.Key()
	f.out = append(append(append(f.out, '"'), key...), '"', ':')
	s.pushKey(s.decode(key))
	if matchesWithin(f.excludes, s.path, outer) {
		s.lex.Value(0)
		return false
	}
	return f.value(included || matchesWithin(f.includes, s.path, outer))
}

// matchesWithin reports whether a pattern matches path, or an object that its last key, which starts at from, stands
// for: {"user.id":1} is {"user":{"id":1}}.
func matchesWithin(patterns []string, path []byte, from int) bool {
	for end := from + 1; end < min(len(path), maxSourcePath); end++ {
		if path[end] == '.' && matchesAny(patterns, path[:end]) {
			return true
		}
	}
	return matchesAny(patterns, path)
}

func matchesAny(patterns []string, path []byte) bool {
	if len(path) > maxSourcePath {
		return false
	}
	text := textOf(path)
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, text) })
}

// Matches reports whether pattern matches text, where '*' matches any text. It is used for both fields and topics.
func Matches(pattern, text string) bool { return matches(pattern, text) }

// matches reports whether pattern matches text, where '*' matches any text. After a mismatch only the last '*' needs to
// consume more, because it can match anything that an earlier one could.
func matches(pattern, text string) bool {
	p, star, resume := 0, -1, 0
	for t := 0; t < len(text); {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, resume = p, t
			p++
		case p < len(pattern) && pattern[p] == text[t]:
			p++
			t++
		case star >= 0:
			resume++
			p, t = star+1, resume
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}
