// Package serde parses Avro, Protobuf and JSON Schema, checks the compatibility of two schemas, and converts records to
// and from JSON. Schemas and records are untrusted input. Invariants:
//
//   - The same record and schema always give the same JSON, because an index and its searches both depend on it.
//   - The time and memory for a record are bounded by its size. Decoding walks the bytes and builds no tree.
//   - A check that runs out of steps, or meets a change that it cannot analyze, reports "incompatible".
//   - A schema reaches only its references and built-in files, never a URL or the disk.
package serde

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// The types of schemas, as the REST API has them.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

const (
	// MaxTextBytes bounds one schema.
	MaxTextBytes = 1 << 20
	// maxDepth bounds the nesting of schemas and of records.
	maxDepth = 100
	// maxSteps bounds one comparison of two schemas.
	maxSteps = 2_000_000
)

// ErrTooLarge is wrapped by the errors for a schema or a record that exceeds a limit.
var ErrTooLarge = errors.New("too large")

// Source is a schema with everything that it references.
type Source struct {
	Type, Text string
	// References include indirect references. Each comes after the references that it needs.
	References []Reference
	// Strict also rejects mistakes that do not prevent decoding, such as an invalid name. Other registries accept
	// those, so only a new registration is strict.
	Strict bool
}

// Reference is a referenced schema, under the name that its referrer uses.
type Reference struct{ Name, Text string }

// Schema is a parsed schema. It is safe for concurrent use.
type Schema struct {
	language
	Type      string
	textBytes int
}

// TextBytes returns the size of the schema and its references. It is 0 for nil.
func (s *Schema) TextBytes() int {
	if s == nil {
		return 0
	}
	return s.textBytes
}

// language is what each type of schema implements.
type language interface {
	// forms returns the text to store, and what identifies the schema.
	forms(normalize bool) (text string, canonical []byte)
	// problems lists why this schema cannot read data of writer, which has the same type.
	problems(writer language, c *comparison)
	decode(w *walker, f *schemaid.Frame) error
	encode(dst []byte, v *value, message string) ([]byte, error)
	recordName(f *schemaid.Frame) string
	// allows reports whether a record can be an object, or an array.
	allows(kind valueKind) bool
	// takes reports whether a member of an object is valid for the top-level field of its name.
	takes(message string, member *value) bool
}

// Parse compiles a schema. An error names the position of the mistake where that is known.
func Parse(src Source) (_ *Schema, err error) {
	if len(src.Text) > MaxTextBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrTooLarge, len(src.Text), MaxTextBytes)
	}
	defer func() { // stored schemas are parsed at every start, so a bug in a library must not end the process
		if p := recover(); p != nil {
			err = fmt.Errorf("the parser failed: %v", p)
		}
	}()
	s := &Schema{Type: src.Type, textBytes: len(src.Text)}
	for _, r := range src.References {
		s.textBytes += len(r.Text)
	}
	switch src.Type {
	case Avro:
		s.language, err = parseAvro(src)
	case Protobuf:
		s.language, err = parseProto(src)
	case JSON:
		s.language, err = parseJSONSchema(src)
	default:
		err = fmt.Errorf("unknown schema type %.50q: use AVRO, PROTOBUF or JSON", src.Type)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Forms returns the text that a registry stores, and the canonical form that stored fingerprints cover, which must
// never change. With normalize, the order of properties, imports and Protobuf fields does not matter. See also Identity.
func (s *Schema) Forms(normalize bool) (text string, canonical []byte) { return s.forms(normalize) }

// Problems lists why s cannot read what was written with writer. It is empty if s can.
func (s *Schema) Problems(writer *Schema) []string {
	if s.Type != writer.Type {
		return []string{fmt.Sprintf("the schema type differs: %s and %s", writer.Type, s.Type)}
	}
	var c comparison
	s.problems(writer.language, &c)
	if c.steps > maxSteps {
		return []string{"the schemas are too complex to compare; set the subject's compatibility to NONE to skip the check"}
	}
	return c.found
}

// comparison collects the problems of one pair of schemas.
type comparison struct {
	found []string
	steps int
}

const maxProblems = 10

// spend counts work, and reports whether the comparison may go on.
func (c *comparison) spend(steps int) bool {
	c.steps += steps
	return c.steps <= maxSteps
}

func (c *comparison) report(path, format string, args ...any) {
	if len(c.found) < maxProblems {
		c.found = append(c.found, fmt.Sprintf("%.300s: %.300s", path, fmt.Sprintf(format, args...)))
	}
}

// RecordName returns the full name of the type of a record, as RecordNameStrategy uses it. It may be empty.
func (s *Schema) RecordName(f *schemaid.Frame) string { return s.recordName(f) }

// Encode converts a JSON text to a key or value with the prefix of a schema id. message chooses among the messages of a
// Protobuf schema; empty is the one that the member "@type" names, the only one with all the fields, or else the first.
func (s *Schema) Encode(id int32, text []byte, message string) ([]byte, error) {
	if err := CheckUnicode(text); err != nil {
		return nil, err
	}
	v, err := parseJSON(string(text))
	if err != nil {
		return nil, err
	}
	return s.encodeValue(slices.Grow(schemaid.Prefix(id), len(text)), v, message)
}

func (s *Schema) encodeValue(dst []byte, v *value, message string) ([]byte, error) {
	if message != "" && s.Type != Protobuf {
		return nil, errors.New("only a Protobuf schema has messages to choose from")
	}
	return s.encode(dst, v, message)
}
