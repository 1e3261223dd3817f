package serde

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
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

// jsonParser builds values. After an error the lexer is at its end, so every loop ends.
type jsonParser struct {
	lex  jsonlex.Lexer
	text string
	err  error // the first that is not one of syntax

	// Allocating is most of the cost of a record, so values share memory.
	unused []value
	open   []*value // the members of the arrays and objects that have not ended yet
}

// valuesAtOnce is the most values that a jsonParser allocates together.
const valuesAtOnce = 32

// parseJSON reads one value.
func parseJSON(text string) (*value, error) {
	p := jsonParser{lex: jsonlex.New([]byte(text)), text: text}
	v := p.value(0)
	if problem, at := p.lex.Finish(); problem != "" && p.err == nil {
		return v, errorAt(text, at, "invalid JSON: %s", problem)
	}
	return v, p.err
}

// withoutComments replaces the comments that Avro's Java parser allows by spaces, so that positions stay.
func withoutComments(text string) string {
	out := []byte(text)
	quoted := false
	commentEnd := 0
	for at := 0; at < len(text); at++ {
		if !quoted && at >= commentEnd {
			commentEnd = at + commentBytes(text[at:])
		}
		switch c := text[at]; {
		case at < commentEnd && c != '\n':
			out[at] = ' '
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			at++
		}
	}
	return string(out)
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

// maxNumberBytes and maxExponentBytes keep exact arithmetic on a number cheap.
const maxNumberBytes, maxExponentBytes = 400, 3

func (p *jsonParser) tooLarge(at int, why string) {
	p.err = errorAt(p.text, at, "%w: %s", ErrTooLarge, why)
	p.lex.Fail(why)
}

func (p *jsonParser) value(depth int) *value {
	first := p.lex.Peek()
	v, outer := p.newValue(), len(p.open)
	switch {
	case first != '{' && first != '[':
		p.scalar(v, first)
	case depth == maxDepth:
		p.tooLarge(v.offset, fmt.Sprintf("nested deeper than %d levels", maxDepth))
	case first == '{':
		v.kind = objectValue
		for more := p.lex.Open('{', '}'); more; more = p.lex.Next('}') {
			p.lex.Peek()
			start := p.lex.Pos()
			key := p.unescaped(start+1, p.lex.Key())
			m := p.value(depth + 1)
			m.key = key
			p.open = append(p.open, m)
		}
	default:
		v.kind = arrayValue
		for more := p.lex.Open('[', ']'); more; more = p.lex.Next(']') {
			m := p.value(depth + 1)
			p.open = append(p.open, m)
		}
	}
	v.members = append(v.members, p.open[outer:]...)
	p.open = p.open[:outer]
	return v
}

// newValue returns a value at the current position.
func (p *jsonParser) newValue() *value {
	if len(p.unused) == 0 {
		const bytesPerValue = 24 // a guess
		p.unused = make([]value, min(1+(len(p.text)-p.lex.Pos())/bytesPerValue, valuesAtOnce))
	}
	v := &p.unused[0]
	v.offset = p.lex.Pos()
	p.unused = p.unused[1:]
	return v
}

// unescaped returns the content of a string that the lexer has read from start on.
func (p *jsonParser) unescaped(start int, text []byte) string {
	if len(text) == 0 || bytes.IndexByte(text, '\\') >= 0 {
		return string(jsonlex.Unescaped(text))
	}
	return p.text[start : start+len(text)]
}

func (p *jsonParser) scalar(v *value, first byte) {
	if first == '"' {
		v.kind = stringValue
		v.text = p.unescaped(v.offset+1, p.lex.Text())
		return
	}
	v.text = p.unescaped(v.offset, p.lex.Value(0))
	switch first {
	case 'n':
	case 't', 'f':
		v.kind = boolValue
	default:
		v.kind = numberValue
		_, exponent, _ := strings.Cut(strings.ToLower(v.text), "e")
		if len(v.text) > maxNumberBytes || len(strings.TrimLeft(exponent, "+-0")) > maxExponentBytes {
			p.tooLarge(v.offset, "a number has too many digits")
		}
	}
}
