// Package schemaid reads how a record names its schema, in Confluent's wire format, and keeps track of what those names
// resolved to. It knows no schema language, so an index can use it without linking their parsers.
package schemaid

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// GUID identifies a schema by its content. Registries that format a schema differently give it different GUIDs.
type GUID [16]byte

// String returns the form of a UUID.
func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// ParseGUID reads the form of a UUID.
func ParseGUID(text string) (GUID, error) {
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(raw) != len(GUID{}) {
		return GUID{}, fmt.Errorf("%.50q is not a GUID", text)
	}
	return GUID(raw), nil
}

// Ref names a schema by its ID or, if that is 0, by its GUID.
type Ref struct {
	ID   int32
	GUID GUID
	// Subject restricts an ID: the Ref names the schema only if this subject has it, even as a soft-deleted version.
	Subject string
}

// OneContext names no schema. It is Missing in an external registry that may have several contexts, and has a Sum in any other
// external one. Each context has its own ids, and a request by id gets the schema of the default one.
var OneContext = Ref{Subject: "one context"}

// Imported stands for a Subject of the built-in registry. It has the schemas whose ids cannot mean something else in the
// source of a mirror topic: those that were imported, and those in the cluster's own range of ids.
const Imported = ":.imported"

func (r Ref) String() string {
	if r.ID != 0 {
		return strconv.Itoa(int(r.ID))
	}
	return r.GUID.String()
}

// MarshalText lets a Ref be a key in JSON.
func (r Ref) MarshalText() ([]byte, error) {
	if r.Subject != "" {
		return []byte(r.String() + " " + r.Subject), nil
	}
	return []byte(r.String()), nil
}

// UnmarshalText reads what MarshalText wrote.
func (r *Ref) UnmarshalText(text []byte) (err error) {
	name, subject, _ := strings.Cut(string(text), " ")
	*r = Ref{Subject: subject}
	if id, err := strconv.ParseInt(name, 10, 32); err == nil {
		r.ID = int32(id)
		return nil
	}
	r.GUID, err = ParseGUID(name)
	return err
}

const (
	idMagic   = 0
	guidMagic = 1
	idBytes   = 5 // with the magic byte
)

// Prefix returns the bytes that name an id in front of a payload.
func Prefix(id int32) []byte { return binary.BigEndian.AppendUint32([]byte{idMagic}, uint32(id)) }

// Frame is a key or value that names a schema.
type Frame struct {
	Ref     Ref
	Payload []byte
	// InHeader says that a header names the schema. Indexes is the rest of that header then: Protobuf's message indexes,
	// which otherwise begin the Payload.
	InHeader bool
	Indexes  []byte
}

// Open splits a key or value. header is its entry in Headers, and wins over a prefix. ok is false for null, and for
// data that names no schema.
func Open(data, header []byte) (f Frame, ok bool) {
	switch {
	case data == nil:
	case header != nil:
		f.Payload, f.InHeader = data, true
		f.Ref, f.Indexes, ok = cut(header)
	default:
		f.Ref, f.Payload, ok = cut(data)
	}
	return f, ok
}

func cut(b []byte) (r Ref, rest []byte, ok bool) {
	switch {
	case len(b) >= idBytes && b[0] == idMagic:
		r.ID = int32(binary.BigEndian.Uint32(b[1:]))
		return r, b[idBytes:], r.ID > 0
	case len(b) > len(r.GUID) && b[0] == guidMagic:
		r.GUID = GUID(b[1:])
		return r, b[1+len(r.GUID):], true
	}
	return r, nil, false
}

// MaxBinaryKey is the size of the longest key that may name an id by chance.
const MaxBinaryKey = 24

// MayBeBinary reports whether a key or value may name its schema only by chance. A 64-bit number from 2^24 on begins like
// an id, and its last three bytes often match a schema. Keys can also begin with such a number, as the window and session
// keys of Kafka Streams do. Any long data that begins with the byte 1 looks like a GUID.
func (f *Frame) MayBeBinary(part Parts) bool {
	size := idBytes + len(f.Payload)
	return !f.InHeader && (f.Ref.ID == 0 || size == 8 || part == Keys && (size == 16 || size == MaxBinaryKey))
}

// The headers in which a producer can name the schemas of a record, instead of prefixing its key and value.
const KeyHeader, ValueHeader = "__key_schema_id", "__value_schema_id"

// CopiedHeader marks a dead letter whose record was mirrored, so that its schema ids are those of another cluster.
const CopiedHeader = "chronik-dlq-mirrored"

// Headers has the values of the headers that name the schemas of a record's key and value.
type Headers struct {
	Key, Value []byte
	Copied     bool // the record has CopiedHeader
}

// Add takes the next header of a record. The last one of a name wins.
func (h *Headers) Add(name, value []byte) {
	switch string(name) {
	case KeyHeader:
		h.Key = value
	case ValueHeader:
		h.Value = value
	case CopiedHeader:
		h.Copied = true
	}
}

// Names reports whether the key or the value of a record names a schema.
func (h *Headers) Names(key, value []byte) bool {
	_, ofKey := Open(key, h.Key)
	_, ofValue := Open(value, h.Value)
	return ofKey || ofValue
}
