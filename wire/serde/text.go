package serde

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/jsonlex"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// This file encodes input that does not spell out its types: a line of text, and a row of a CSV file.

// EncodeText is Encode, except that a string needs no quotes. A text that begins like an object or an array is never
// taken for a string if the schema allows such values, because then it is a record with a mistake.
func (s *Schema) EncodeText(id int32, text []byte, message string) ([]byte, error) {
	encoded, err := s.Encode(id, text, message)
	if err == nil || errors.Is(err, errNotUnicode) {
		return encoded, err
	}
	trimmed := bytes.TrimSpace(text)
	if bytes.HasPrefix(trimmed, []byte("{")) && s.allows(objectValue) ||
		bytes.HasPrefix(trimmed, []byte("[")) && s.allows(arrayValue) {
		return nil, err
	}
	if encoded, failed := s.Encode(id, appendString(nil, text), message); failed == nil {
		return encoded, nil
	}
	return nil, err
}

var errNotUnicode = errors.New("the text is not valid Unicode")

// CheckUnicode rejects a JSON text whose strings a consumer could not read, or would read with replacement characters.
func CheckUnicode(text []byte) error {
	if !utf8.Valid(text) {
		return fmt.Errorf("%w: save or convert it as UTF-8", errNotUnicode)
	}
	if half := jsonlex.LoneSurrogate(text); half != nil {
		return fmt.Errorf("%w: %s is half of a surrogate pair", errNotUnicode, half)
	}
	return nil
}

// needsQuotes reports whether a line with the bare text of a string would be encoded as something else.
func (s *Schema) needsQuotes(text string, quoted []byte) bool {
	if strings.TrimSpace(text) == "" || strings.ContainsAny(text, "\r\n") || strings.HasPrefix(text, "\ufeff") {
		return true
	}
	bare, _ := s.EncodeText(0, []byte(text), "")
	want, _ := s.Encode(0, quoted, "")
	return !bytes.Equal(bare, want)
}

// EncodeCell encodes one cell as the first type that the schema accepts for it.
func (s *Schema) EncodeCell(id int32, text []byte, message string) ([]byte, error) {
	if !bytes.HasPrefix(text, []byte("{")) && !bytes.HasPrefix(text, []byte("[")) {
		for v := range readingsOf(&value{kind: stringValue, text: string(text)}) {
			if encoded, err := s.encodeValue(schemaid.Prefix(id), v, message); err == nil {
				return encoded, nil
			}
		}
	}
	return s.EncodeText(id, text, message)
}

// EncodeRow encodes a JSON object whose members are the cells of a row as strings, or null for empty cells. Each cell
// gets a type that its field accepts.
func (s *Schema) EncodeRow(id int32, text []byte, message string) ([]byte, error) {
	row, err := parseJSON(string(text))
	if err != nil {
		return nil, err
	}
	typed := &value{kind: objectValue, members: make([]*value, 0, len(row.members))}
	for _, cell := range row.members {
		var chosen *value
		for v := range readingsOf(cell) {
			if s.takes(message, v) {
				chosen = v
				break
			}
			if chosen == nil && !cell.is(nullValue) { // an empty cell is left out, and any other causes the error
				chosen = v
			}
		}
		if chosen != nil {
			typed.members = append(typed.members, chosen)
		}
	}
	return s.encodeValue(slices.Grow(schemaid.Prefix(id), len(text)), typed, message)
}

// TakesNumbers reports whether the field for a column of EncodeRow has a numeric type, perhaps among others.
func (s *Schema) TakesNumbers(column, message string) bool {
	if j, is := s.language.(*jsonSchema); is { // its bounds may exclude any one number
		return j.hasProperty(column, func(_ *jsonComparison, own *subschema) bool {
			return holds(own, new(10_000), func(sub *subschema) bool { return typesOf(sub)&numberTypes != 0 })
		})
	}
	return s.takes(message, &value{kind: numberValue, text: "1", key: column})
}

var (
	// plainNumber matches the cells that are numbers if their field also takes a string.
	plainNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]\d\d?)?$`)
	anyNumber   = regexp.MustCompile(`^(?:\+|(-))?0*(\d*)(?:(\.\d+)|\.)?([eE][+-]?\d+)?$`)
)

// readingsOf yields the values that a cell can stand for, the most likely one first.
func readingsOf(cell *value) iter.Seq[*value] {
	return func(yield func(*value) bool) {
		offer := func(text string) bool {
			v, err := parseJSON(text)
			if err != nil {
				return true
			}
			v.key = cell.key
			return yield(v)
		}
		if cell.is(nullValue) {
			_ = offer("null") && offer(`""`)
			return
		}
		trimmed := strings.TrimSpace(cell.text)
		numeric := !strings.ContainsFunc(trimmed, func(r rune) bool { return r > '9' && r|0x20 != 'e' }) // it spares most cells the pattern
		if numeric && plainNumber.MatchString(trimmed) && !offer(trimmed) || !yield(cell) {
			return
		}
		if parts := anyNumber.FindStringSubmatch(trimmed); parts != nil &&
			strings.ContainsAny(strings.TrimSuffix(trimmed, parts[4]), "0123456789") && !offer(parts[1]+cmp.Or(parts[2], "0")+parts[3]+parts[4]) {
			return
		}
		switch strings.ToLower(trimmed) {
		case "true", "1":
			offer("true")
		case "false", "0":
			offer("false")
		case "":
			offer("null")
		default:
			_ = offer(trimmed) && offer(string(appendString(nil, trimmed))) // the first may be an object, an array or null
		}
	}
}

func (*protoFile) allows(valueKind) bool { return true }

func (f *protoFile) takes(message string, member *value) bool {
	m, _ := f.messageNamed(message)
	if m == nil {
		return false
	}
	_, err := (&protoEncoder{protoFile: f}).encodeMessage(m, &value{kind: objectValue, members: []*value{member}})
	return err == nil
}

func (t *avroType) allows(kind valueKind) bool {
	return kind == arrayValue && t.kind == avroArray || kind == objectValue && (t.kind == avroRecord || t.kind == avroMap) ||
		slices.ContainsFunc(t.branches, func(branch *avroType) bool { return branch.allows(kind) })
}

func (t *avroType) takes(_ string, member *value) bool {
	fits := func(t *avroType) bool { return new(avroEncoder).value(t, member, "") == nil }
	return t.kind == avroMap && fits(t.element) ||
		slices.ContainsFunc(t.fields, func(f *avroField) bool { return f.name == member.key && fits(f.typ) }) ||
		slices.ContainsFunc(t.branches, func(branch *avroType) bool { return branch.takes("", member) })
}

func (s *jsonSchema) allows(kind valueKind) bool {
	want := map[valueKind]typeSet{objectValue: objectType, arrayValue: arrayType}[kind]
	return holds(s.root, new(10_000), func(sub *subschema) bool { return typesOf(sub)&want != 0 })
}

func (s *jsonSchema) takes(_ string, member *value) bool {
	native := member.native()
	return s.hasProperty(member.key, func(j *jsonComparison, own *subschema) bool { return j.mayAccept(s, own, native) })
}

// hasProperty reports whether s allows an object in which all subschemas of a property pass a test.
func (s *jsonSchema) hasProperty(name string, test func(*jsonComparison, *subschema) bool) bool {
	j := &jsonComparison{comparison: &comparison{}}
	return holds(s.root, new(10_000), func(sub *subschema) bool {
		return typesOf(sub)&objectType != 0 && !slices.ContainsFunc(j.propertyOf(sub, name), func(own *subschema) bool { return !test(j, own) })
	})
}

// holds reports whether a test holds for s, for all that s includes, and for one of each list of alternatives. It is
// true when the steps run out.
func holds(s *subschema, steps *int, test func(*subschema) bool) bool {
	*steps--
	if s == nil || *steps < 0 {
		return true
	}
	passes := func(part *subschema) bool { return holds(part, steps, test) }
	some := func(parts []*subschema) bool { return len(parts) == 0 || slices.ContainsFunc(parts, passes) }
	return test(s) && passes(s.Ref) && some(s.AnyOf) && some(s.OneOf) &&
		!slices.ContainsFunc(s.AllOf, func(part *subschema) bool { return !passes(part) })
}
