package schemaregistry

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Latest stands for the newest version of a subject.
const Latest = -1

const maxSubjectBytes = 1024

// checkSubject accepts the empty subject, which stands for the global settings.
func checkSubject(subject string) error {
	switch {
	case len(subject) > maxSubjectBytes || !utf8.ValidString(subject) ||
		strings.ContainsFunc(subject, unicode.IsControl) || subject == "." || subject == "..":
		return confluent.Errorf(confluent.InvalidSubject,
			"The specified subject %.100q is not valid: use at most %d bytes of printable text", subject, maxSubjectBytes)
	case strings.HasPrefix(subject, ":."):
		return confluent.Errorf(confluent.InvalidSubject,
			"The specified subject %.100q is not valid: contexts are not supported; use tenants", subject)
	}
	return nil
}

// Versions returns the versions of a subject, oldest first. deleted includes soft-deleted ones.
func (v View) Versions(subject string, deleted bool) (versions []*raftmeta.SubjectVersion, _ error) {
	for one := range v.SubjectVersions(v.Tenant, subject) {
		if deleted || !one.Deleted {
			versions = append(versions, one)
		}
	}
	if versions == nil {
		return nil, confluent.Errorf(confluent.SubjectNotFound, "Subject '%.300s' not found.", subject)
	}
	return versions, nil
}

// IsLive reports whether a subject has a version that is not deleted.
func (v View) IsLive(subject string) bool {
	for one := range v.SubjectVersions(v.Tenant, subject) {
		if !one.Deleted {
			return true
		}
	}
	return false
}

// Version returns one version, which may be Latest.
func (v View) Version(subject string, number int32, deleted bool) (*raftmeta.SubjectVersion, error) {
	exact := number
	if number == Latest {
		exact = v.Subject(v.Tenant, subject).LastVersion
	}
	if one := v.SubjectVersion(v.Tenant, subject, exact); one != nil && (deleted || !one.Deleted) {
		return one, nil
	}
	versions, err := v.Versions(subject, deleted)
	if err != nil {
		return nil, err
	} else if number != Latest {
		return nil, confluent.Errorf(confluent.VersionNotFound, "Version %d not found.", number)
	}
	return versions[len(versions)-1], nil
}

// Find returns the schema with an id or a GUID, or nil.
func (v View) Find(ref schemaid.Ref) *raftmeta.Schema {
	if ref.Subject != "" && !v.hasID(ref.Subject, ref.ID) {
		return nil
	} else if ref.ID != 0 {
		return v.Schema(v.Tenant, ref.ID)
	}
	return v.SchemaByGUID(v.Tenant, uuid.ID(ref.GUID))
}

func (v View) hasID(subject string, id int32) bool {
	if subject == schemaid.Imported {
		s := v.Schema(v.Tenant, id)
		return s != nil && (s.Imported || isOwnID(v.ClusterIDOf(v.Tenant), id))
	}
	for one := range v.SubjectVersions(v.Tenant, subject) {
		if one.ID == id {
			return true
		}
	}
	return false
}

// Message returns a schema in the form of the REST API, with its stored text.
func Message(s *raftmeta.Schema) *confluent.Schema {
	m := &confluent.Schema{
		ID: s.ID, GUID: schemaid.GUID(s.GUID).String(), Text: s.Text,
		Metadata: json.RawMessage(s.Metadata), RuleSet: json.RawMessage(s.RuleSet),
	}
	if s.Type != serde.Avro { // old Java clients reject the field
		m.Type = s.Type
	}
	for _, r := range s.References {
		m.References = append(m.References, confluent.Reference(r))
	}
	return m
}

// referenced is the argument of confluent.Resolve.
func (v View) referenced(_ context.Context, r confluent.Reference) (*confluent.Schema, error) {
	one := v.SubjectVersion(v.Tenant, r.Subject, r.Version)
	if one == nil { // its tenant is being deleted
		return nil, confluent.Errorf(confluent.InvalidSchema, "Invalid schema: reference %.200q is gone", r.Name)
	}
	return Message(v.Schema(v.Tenant, one.ID)), nil
}

// Levels are the compatibility levels.
var Levels = []string{
	"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE",
}

// Own returns the settings that a subject has itself. The empty subject has the global ones.
func (v View) Own(subject string) raftmeta.SubjectSettings {
	if subject == "" {
		return v.SchemaRegistry(v.Tenant).SubjectSettings
	}
	return v.Subject(v.Tenant, subject).SubjectSettings
}

// Effective returns the settings that apply to a subject. Compatibility and Mode are never empty.
func (v View) Effective(subject string) raftmeta.SubjectSettings {
	own, global := v.Own(subject), v.Own("")
	if global.Mode == confluent.ReadOnlyOverride {
		own.Mode = ""
	}
	return raftmeta.SubjectSettings{
		Compatibility: cmp.Or(own.Compatibility, global.Compatibility, Levels[0]),
		Normalize:     cmp.Or(own.Normalize, global.Normalize),
		Mode:          cmp.Or(own.Mode, global.Mode, confluent.ReadWrite),
	}
}

// changeMode names the setting that decides the mode of a subject.
func (v View) changeMode(subject string) string {
	if v.Own(subject).Mode == "" || subject == "" || v.Own("").Mode == confluent.ReadOnlyOverride {
		return "change that with PUT /mode, or `chronik schema config --mode readwrite`"
	}
	return fmt.Sprintf("change that with PUT /mode%s, or `chronik schema config --mode readwrite -- '%s'`",
		confluent.Segment(subject), strings.ReplaceAll(subject, "'", `'\''`))
}

func (v View) checkWritable(subject string) error {
	if !slices.Contains([]string{confluent.ReadOnly, confluent.ReadOnlyOverride}, v.Effective(subject).Mode) {
		return nil
	} else if subject == "" {
		return confluent.Errorf(confluent.NotPermitted, "The registry is in read-only mode; %s", v.changeMode(""))
	}
	return confluent.Errorf(confluent.NotPermitted, "Subject %s is in read-only mode; %s", subject, v.changeMode(subject))
}
