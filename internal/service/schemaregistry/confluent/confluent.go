// Package confluent has the messages of the REST API of Confluent's schema registry, and a client for it. The built-in
// registry serves these messages. The client reads an external registry, and is what the CLI uses.
package confluent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/wire/serde"
)

// ContentType is that of requests and responses.
const ContentType = "application/vnd.schemaregistry.v1+json"

// Schema is a schema, or a version of a subject. Each route sets some of the fields.
type Schema struct {
	Subject    string          `json:"subject,omitempty"`
	Version    int32           `json:"version,omitempty"`
	ID         int32           `json:"id,omitempty"`
	GUID       string          `json:"guid,omitempty"`
	Type       string          `json:"schemaType,omitempty"` // empty is Avro
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
	Deleted    bool            `json:"deleted,omitempty"`
	Reused     bool            `json:"reused,omitempty"` // as in serde.Entry; only for an id in the format Stored
}

// Language returns the type of the schema.
func (s *Schema) Language() string { return cmp.Or(s.Type, serde.Avro) }

// Reference binds a name in a schema's text to a version.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Config is that of a subject or of the registry. Requests have Compatibility, and responses to GET have Level.
type Config struct {
	Compatibility string `json:"compatibility,omitempty"`
	Level         string `json:"compatibilityLevel,omitempty"`
	Normalize     *bool  `json:"normalize,omitempty"`
}

// Mode is the body of the routes under /mode.
type Mode struct {
	Mode string `json:"mode"`
}

// The modes.
const (
	ReadWrite        = "READWRITE"
	ReadOnly         = "READONLY"
	ReadOnlyOverride = "READONLY_OVERRIDE"
	Import           = "IMPORT"
)

// Verdict is the result of a compatibility test.
type Verdict struct {
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages,omitzero"`
}

// Code is an error code. Its first three digits are the HTTP status.
type Code int

// The codes.
const (
	BadRequest            Code = 400
	Unauthenticated       Code = 401
	Forbidden             Code = 40301
	NoRoute               Code = 404
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	NoSubjectConfig       Code = 40408
	NoSubjectMode         Code = 40409
	WrongMethod           Code = 405
	Incompatible          Code = 409
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	Referenced            Code = 42206
	InvalidSubject        Code = 42208
	TooLarge              Code = 42209
	Busy                  Code = 429
	Unavailable           Code = 503
)

// Status returns the HTTP status.
func (c Code) Status() int {
	if c >= 1000 {
		return int(c / 100)
	}
	return int(c)
}

// Error is the body of a response that is not 200. Clients match the first words of some messages.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Is reports whether err is an *Error with one of some codes.
func Is(err error, codes ...Code) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}

// The limits of a schema together with all that it references.
const (
	MaxReferences    = 256
	MaxResolvedBytes = 4 << 20
)

// Resolve collects what a schema references, directly or not. version returns the schema of a reference. As in
// Confluent's registry, the first reference of each name counts, so two paths may lead to two versions of a type.
func Resolve(
	ctx context.Context, s *Schema, version func(context.Context, Reference) (*Schema, error),
) (src serde.Source, bytes int, err error) {
	src, bytes = serde.Source{Type: s.Language(), Text: s.Text}, len(s.Text)
	seen := map[string]bool{}
	var visit func(references []Reference) error
	visit = func(references []Reference) error {
		for _, r := range references {
			if seen[r.Name] {
				continue
			}
			seen[r.Name] = true
			if len(seen) > MaxReferences {
				return Errorf(TooLarge, "Schema is too large: it has more than %d references", MaxReferences)
			}
			target, err := version(ctx, r)
			if err != nil {
				return err
			}
			bytes += len(target.Text)
			if bytes > MaxResolvedBytes {
				return Errorf(TooLarge, "Schema is too large: with its references it exceeds %d bytes", MaxResolvedBytes)
			}
			if target.Language() != src.Type {
				return Errorf(InvalidSchema, "Invalid schema: reference %.200q has the type %s", r.Name, target.Language())
			}
			if err := visit(target.References); err != nil {
				return err
			}
			src.References = append(src.References, serde.Reference{Name: r.Name, Text: target.Text})
		}
		return nil
	}
	err = visit(s.References)
	return src, bytes, err
}
