package mapping

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// Source returns the _source of a record, which is a JSON object. A value that is an object is returned unchanged. Text,
// and other JSON types under search.format=json, become {"value": …}. Null becomes {"value": null}. Bytes that are not
// UTF-8 become {"value_base64": …}, because text would not preserve them.
// The fields that search.parse finds come last.
func (m *Mapping) Source(r *Record) []byte {
	source, _ := m.WrappedSource(r)
	return source
}

// WrappedSource is like Source, and also returns what it has wrapped: tombstone, json, binary or text. It is empty for
// an object, which distinguishes {"value":"on"} from the text on.
func (m *Mapping) WrappedSource(r *Record) (source []byte, wrapped string) {
	source, wrapped = m.ownSource(r.Value)
	return m.withParsed(source, r), wrapped
}

func (m *Mapping) ownSource(value []byte) (source []byte, wrapped string) {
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

// FilterSource filters the JSON object source to the paths that match includes (or all, if it is empty) and do not match
// excludes. A '*' in a pattern matches any text, including dots, and a match applies to everything below the path. Order
// and notation are preserved. Array elements have the array's path. A path longer than maxSourcePath bytes matches
// nothing. Input that Source cannot have produced is returned unchanged.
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

// sourceFilter copies the kept parts of a valid JSON value from its scanner to out.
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

// element is like value, for an array element. As in Elasticsearch, an element that becomes empty is dropped, unless the
// whole array is kept.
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

// matchesWithin reports whether a pattern matches path, or an object that the dots in its last key imply. That key
// starts at from. {"user.id":1} is the same as {"user":{"id":1}}.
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
