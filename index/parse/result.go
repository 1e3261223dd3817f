package parse

import (
	"bytes"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
)

// Result is what the rules find in one record. It is valid until the next call of Parse.
type Result struct {
	Fields   []Field  // a step can find a name several times
	Parsed   bool     // some step has fit
	Unparsed []string // the fields that steps have read, and that fit none of them
	Time     Time
}

// Field is one parsed value. Its name and its value may be parts of the record, and need not be valid UTF-8.
type Field struct {
	Name, Value []byte
	IsJSON      bool // otherwise Value is the text of a string

	member int
}

// AppendMembers appends the fields as members of a JSON object, each after a comma. A repeated name gets an array.
func (r Result) AppendMembers(dst []byte) []byte {
	for i, f := range r.Fields {
		if hasName(r.Fields[:i], f.Name) {
			continue
		}
		dst = append(jsonlex.AppendQuoted(append(dst, ','), f.Name), ':')
		if !hasName(r.Fields[i+1:], f.Name) {
			dst = f.appendValue(dst)
			continue
		}
		separator := byte('[')
		for _, other := range r.Fields[i:] {
			if bytes.Equal(other.Name, f.Name) {
				dst = other.appendValue(append(dst, separator))
				separator = ','
			}
		}
		dst = append(dst, ']')
	}
	return dst
}

// JSON returns the fields as a JSON object, or nil if there are none.
func (r Result) JSON() []byte {
	if len(r.Fields) == 0 {
		return nil
	}
	object := r.AppendMembers(nil)
	object[0] = '{'
	return append(object, '}')
}

func (f Field) appendValue(dst []byte) []byte {
	if f.IsJSON {
		return append(dst, bytes.ToValidUTF8(f.Value, []byte("\uFFFD"))...)
	}
	return jsonlex.AppendQuoted(dst, f.Value)
}
