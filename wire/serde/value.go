package serde

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// value is JSON that keeps the order of its keys, the spelling of its numbers, and its position for errors.
type value struct {
	kind    valueKind
	text    string // of a string, unquoted; of another scalar, as written
	key     string // under which an object has it
	members []*value
	offset  int
}

type valueKind uint8

const (
	nullValue valueKind = iota
	boolValue
	numberValue
	stringValue
	arrayValue
	objectValue
)

// get returns a member of an object, or nil. Of repeated keys the last one counts.
func (v *value) get(key string) *value {
	if v != nil && v.kind == objectValue {
		for _, m := range slices.Backward(v.members) {
			if m.key == key {
				return m
			}
		}
	}
	return nil
}

func (v *value) is(kind valueKind) bool { return v != nil && v.kind == kind }

// string returns the text of a string, and "" for anything else.
func (v *value) string() string {
	if !v.is(stringValue) {
		return ""
	}
	return v.text
}

// append writes v without white space.
func (v *value) append(dst []byte, sorted bool) []byte {
	switch v.kind {
	case stringValue:
		return appendString(dst, v.text)
	case arrayValue:
		dst = append(dst, '[')
		for _, m := range v.members {
			dst = append(m.append(dst, sorted), ',')
		}
		return closeWith(dst, ']')
	case objectValue:
		return closeWith(appendMembers(append(dst, '{'), v.members, sorted), '}')
	}
	return append(dst, v.text...)
}

// appendMembers writes each with a comma after it.
func appendMembers(dst []byte, members []*value, sorted bool) []byte {
	if sorted {
		members = slices.Clone(members)
		slices.SortStableFunc(members, func(a, b *value) int { return strings.Compare(a.key, b.key) })
	}
	for _, m := range members {
		dst = append(m.append(append(appendString(dst, m.key), ':'), sorted), ',')
	}
	return dst
}

// native returns the form that encoding/json gives with UseNumber.
func (v *value) native() any {
	switch v.kind {
	case boolValue:
		return v.text == "true"
	case numberValue:
		return json.Number(v.text)
	case stringValue:
		return v.text
	case arrayValue:
		list := make([]any, len(v.members))
		for i, m := range v.members {
			list[i] = m.native()
		}
		return list
	case objectValue:
		object := make(map[string]any, len(v.members))
		for _, m := range v.members {
			object[m.key] = m.native()
		}
		return object
	}
	return nil
}

// errorAt returns an error with the line and column of an offset in text.
func errorAt(text string, offset int, format string, args ...any) error {
	before := text[:min(offset, len(text))]
	line, column := strings.Count(before, "\n")+1, len(before)-strings.LastIndexByte(before, '\n')
	return fmt.Errorf("line %d, column %d: %w", line, column, fmt.Errorf(format, args...))
}

type jsonParser struct {
	text     string
	at       int
	comments bool
}

// parseJSON reads one value. Avro's Java parser allows comments.
func parseJSON(text string, comments bool) (*value, error) {
	p := jsonParser{text: text, comments: comments}
	v, err := p.value(0)
	p.peek()
	if err == nil && p.at < len(text) {
		err = p.expected("the end")
	}
	return v, err
}

func (p *jsonParser) expected(what string) error {
	return errorAt(p.text, p.at, "invalid JSON: expected %s", what)
}

// peek skips white space and returns the next byte, 0 at the end.
func (p *jsonParser) peek() byte {
	for p.at < len(p.text) {
		rest := p.text[p.at:]
		switch c := rest[0]; {
		case c == ' ' || c == '\n' || c == '\t' || c == '\r':
			p.at++
		case p.comments && commentBytes(rest) > 0:
			p.at += commentBytes(rest)
		default:
			return c
		}
	}
	return 0
}

// commentBytes returns the length of the comment that text begins with, 0 if there is none.
func commentBytes(text string) int {
	end := "\n"
	if strings.HasPrefix(text, "/*") {
		end = "*/"
	} else if !strings.HasPrefix(text, "//") {
		return 0
	}
	_, after, _ := strings.Cut(text[2:], end)
	return len(text) - len(after)
}

func (p *jsonParser) take(c byte) bool {
	if p.peek() != c {
		return false
	}
	p.at++
	return true
}

func (p *jsonParser) value(depth int) (_ *value, err error) {
	c := p.peek()
	v := &value{offset: p.at}
	switch {
	case (c == '{' || c == '[') && depth == maxDepth:
		err = errorAt(p.text, p.at, "%w: nested deeper than %d levels", ErrTooLarge, maxDepth)
	case c == '{':
		v.kind, err = objectValue, p.members(v, '}', depth)
	case c == '[':
		v.kind, err = arrayValue, p.members(v, ']', depth)
	case c == '"':
		v.kind = stringValue
		v.text, err = p.string()
	default:
		err = p.literal(v)
	}
	return v, err
}

func (p *jsonParser) members(v *value, end byte, depth int) (err error) {
	p.at++
	if p.take(end) {
		return nil
	}
	for {
		key := ""
		if end == '}' {
			key, err = p.string()
			if err != nil {
				return err
			}
			if !p.take(':') {
				return p.expected("':'")
			}
		}
		m, err := p.value(depth + 1)
		if err != nil {
			return err
		}
		m.key, v.members = key, append(v.members, m)
		if p.take(end) {
			return nil
		}
		if !p.take(',') {
			return p.expected(fmt.Sprintf("',' or '%c'", end))
		}
	}
}

func (p *jsonParser) string() (text string, err error) {
	if p.peek() != '"' {
		return "", p.expected("a string")
	}
	plain := true
	for end := p.at + 1; end < len(p.text); end++ {
		switch c := p.text[end]; {
		case c == '"':
			text = p.text[p.at+1 : end]
			if !plain && json.Unmarshal([]byte(p.text[p.at:end+1]), &text) != nil {
				return "", p.expected("a string with valid escapes and no control characters")
			}
			p.at = end + 1
			return text, nil
		case c == '\\':
			plain, end = false, end+1
		case c < ' ':
			plain = false
		}
	}
	return "", p.expected("a string with a closing quote")
}

// maxNumberBytes and maxExponentBytes keep exact arithmetic on a number cheap.
const maxNumberBytes, maxExponentBytes = 400, 3

func (p *jsonParser) literal(v *value) error {
	rest := p.text[p.at:]
	if end := strings.IndexAny(rest, ",]} \n\t\r/"); end >= 0 {
		rest = rest[:end]
	}
	_, exponent, _ := strings.Cut(strings.ToLower(rest), "e")
	v.text = rest
	switch {
	case rest == "null":
	case rest == "true" || rest == "false":
		v.kind = boolValue
	case rest == "" || rest[0] != '-' && (rest[0] < '0' || rest[0] > '9') || !json.Valid([]byte(rest)):
		return p.expected("a value")
	case len(rest) > maxNumberBytes || len(strings.TrimLeft(exponent, "+-0")) > maxExponentBytes:
		return errorAt(p.text, p.at, "%w: a number has too many digits", ErrTooLarge)
	default:
		v.kind = numberValue
	}
	p.at += len(rest)
	return nil
}
