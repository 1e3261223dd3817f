package raftmeta

import (
	"encoding/binary"
	"iter"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/raftmeta/internal/radix"
)

// Each tenant has a schema registry. This package stores it and assigns ids and versions. It never parses a schema: a
// library upgrade must not make two nodes disagree. Invariants:
//
//   - A schema exists exactly as long as a version has it, and its content never changes.
//   - Each reference of a schema points to a version, which may be soft-deleted.
//   - Registration never assigns an id twice, even after a hard delete or a rollback.

// SchemaRegistry holds the counters and the global settings of one tenant's registry.
type SchemaRegistry struct {
	Tenant string
	SubjectSettings
	LastID int32
	// Revision counts the changes that can invalidate a check for any subject: deletes and global settings.
	Revision uint64
	// Generation counts imports and removals of schemas, which change what an id up to LastID resolves to.
	Generation uint64

	// The lowest and the highest id that a permanent delete has removed at IntegrityLevel or later, or 0.
	firstRemoved, lastRemoved int32
}

// SubjectSettings holds values as the REST API writes them. An empty field is not set.
type SubjectSettings struct{ Compatibility, Normalize, Mode string }

// Subject exists while it has versions or settings.
type Subject struct {
	Tenant, Name string
	SubjectSettings
	LastVersion int32 // 0 without versions
	Revision    uint64
}

// SubjectVersion is one version of a subject.
type SubjectVersion struct {
	Tenant, Subject string
	Version, ID     int32
	Deleted         bool // soft-deleted
}

// Schema is the schema that an ID refers to.
type Schema struct {
	Tenant            string
	ID                int32
	Type, Text        string
	References        []SchemaReference
	Metadata, RuleSet string // JSON, or empty
	GUID              uuid.ID
	// Exact identifies the content, and Normal the content after normalization.
	Exact, Normal [32]byte
	// Imported is set when an import at IntegrityLevel or later names this ID with this content. Reused is set if that ID may
	// have had other content before. Both are ignored in a command.
	Imported, Reused bool
}

// SchemaReference binds a name in a schema's text to a version.
type SchemaReference struct {
	Name, Subject string
	Version       int32
}

// schemaTrees is the part of an image with all registries. The last three are derived from the others.
type schemaTrees struct {
	registries *radix.Tree[*SchemaRegistry] // nameKey without a name
	subjects   *radix.Tree[*Subject]        // nameKey
	versions   *radix.Tree[*SubjectVersion] // versionKey
	schemas    *radix.Tree[*Schema]         // idKey
	digests    *radix.Tree[*Schema]         // digestKey and id, for GUID and Exact
	uses       *radix.Tree[*SubjectVersion] // idKey, subject and version
	referrers  *radix.Tree[*Schema]         // versionKey and id, for each reference
}

func newSchemaTrees() schemaTrees {
	return schemaTrees{
		radix.New[*SchemaRegistry](), radix.New[*Subject](), radix.New[*SubjectVersion](), radix.New[*Schema](),
		radix.New[*Schema](), radix.New[*SubjectVersion](), radix.New[*Schema](),
	}
}

func appendNumber(dst []byte, n int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(n)) }

func appendIDKey(dst []byte, tenant string, id int32) []byte {
	return appendNumber(appendNameKey(dst, tenant, ""), id)
}

// appendSubjectPrefix appends the key prefix of all versions of a subject. It is unambiguous, because a subject cannot
// contain NUL.
func appendSubjectPrefix(dst []byte, tenant, subject string) []byte {
	return append(appendNameKey(dst, tenant, subject), 0)
}

func appendVersionKey(dst []byte, tenant, subject string, version int32) []byte {
	return appendNumber(appendSubjectPrefix(dst, tenant, subject), version)
}

func appendDigestKey(dst []byte, tenant string, digest []byte) []byte {
	return append(append(appendNameKey(dst, tenant, ""), byte(len(digest))), digest...)
}

func appendUseKey(dst []byte, v *SubjectVersion) []byte {
	return appendVersionKey(appendIDKey(dst, v.Tenant, v.ID), "", v.Subject, v.Version)
}

func validSubject(name string) bool { return name != "" && !strings.Contains(name, "\x00") }

// firstOf returns the value with the lowest key under a prefix, or nil.
func firstOf[T any](root *radix.Node[*T], prefix []byte) *T {
	for v := range values(root, prefix) {
		return v
	}
	return nil
}

// SchemaRegistry returns the registry of a tenant. One that was never written to has only its Tenant set.
func (im *Image) SchemaRegistry(tenant string) SchemaRegistry {
	return registryIn(im.registry.registries.Root(), tenant)
}

func registryIn(root *radix.Node[*SchemaRegistry], tenant string) SchemaRegistry {
	var buf [keyBuffer]byte
	if r, ok := root.Get(appendNameKey(buf[:0], tenant, "")); ok {
		return *r
	}
	return SchemaRegistry{Tenant: tenant}
}

// Subject returns a subject. One that does not exist has only Tenant and Name set.
func (im *Image) Subject(tenant, name string) Subject {
	return subjectIn(im.registry.subjects.Root(), tenant, name)
}

func subjectIn(root *radix.Node[*Subject], tenant, name string) Subject {
	var buf [keyBuffer]byte
	if s, ok := root.Get(appendNameKey(buf[:0], tenant, name)); ok {
		return *s
	}
	return Subject{Tenant: tenant, Name: name}
}

// Subjects iterates by name over the subjects of a tenant whose names have a prefix.
func (im *Image) Subjects(tenant, prefix string) iter.Seq[*Subject] {
	return values(im.registry.subjects.Root(), appendNameKey(nil, tenant, prefix))
}

// SubjectVersions iterates over the versions of a subject, oldest first, including soft-deleted ones.
func (im *Image) SubjectVersions(tenant, subject string) iter.Seq[*SubjectVersion] {
	return values(im.registry.versions.Root(), appendSubjectPrefix(nil, tenant, subject))
}

// SubjectVersion returns a version, or nil.
func (im *Image) SubjectVersion(tenant, subject string, version int32) *SubjectVersion {
	var buf [keyBuffer]byte
	v, _ := im.registry.versions.Root().Get(appendVersionKey(buf[:0], tenant, subject, version))
	return v
}

// Schema returns the schema with an id, or nil.
func (im *Image) Schema(tenant string, id int32) *Schema {
	var buf [keyBuffer]byte
	s, _ := im.registry.schemas.Root().Get(appendIDKey(buf[:0], tenant, id))
	return s
}

// SchemaByGUID returns the schema with a GUID, or nil. If an import gave it several ids, it has the lowest.
func (im *Image) SchemaByGUID(tenant string, guid uuid.ID) *Schema {
	return firstOf(im.registry.digests.Root(), appendDigestKey(nil, tenant, guid[:]))
}

// SchemaUses iterates over the versions that have a schema, by subject.
func (im *Image) SchemaUses(tenant string, id int32) iter.Seq[*SubjectVersion] {
	return values(im.registry.uses.Root(), appendIDKey(nil, tenant, id))
}

// SchemaReferrers iterates by id over the schemas that reference a version.
func (im *Image) SchemaReferrers(v *SubjectVersion) iter.Seq[*Schema] {
	return values(im.registry.referrers.Root(), appendVersionKey(nil, v.Tenant, v.Subject, v.Version))
}

// SchemaBytes returns the size of a tenant's registry after a command, and how much of that the command adds.
func (im *Image) SchemaBytes(tenant string, cmd Command) (total, added int64) {
	g, _ := im.growthOf(cmd) // only commands of other kinds can fail
	return im.usageOf(tenant)[schemaBytes] + g.usage[schemaBytes], g.usage[schemaBytes]
}

// SchemaCounts returns the number of schemas and of versions in all registries.
func (im *Image) SchemaCounts() (schemas, versions int) {
	return im.registry.schemas.Len(), im.registry.versions.Len()
}

func (s *SubjectSettings) fields(c *coder) {
	c.string(&s.Compatibility, maxSetting)
	c.string(&s.Normalize, maxSetting)
	c.string(&s.Mode, maxSetting)
}

const maxSetting = 32

func (r *SchemaRegistry) fields(c *coder) {
	c.string(&r.Tenant, maxTenant)
	r.SubjectSettings.fields(c)
	c.int32(&r.LastID)
	c.uint64(&r.Revision)
	c.uint64(&r.Generation)
	if r.lastRemoved > 0 || c.decoding && len(c.buf) > 0 {
		c.int32(&r.firstRemoved)
		c.int32(&r.lastRemoved)
		if r.lastRemoved <= 0 {
			c.corrupt("the removed schema ids end at %d", r.lastRemoved)
		}
	}
}

func (s *Subject) fields(c *coder) {
	c.string(&s.Tenant, maxTenant)
	c.name(&s.Name)
	s.SubjectSettings.fields(c)
	c.int32(&s.LastVersion)
	c.uint64(&s.Revision)
}

func (v *SubjectVersion) fields(c *coder) {
	c.string(&v.Tenant, maxTenant)
	c.name(&v.Subject)
	c.int32(&v.Version)
	c.int32(&v.ID)
	c.bool(&v.Deleted)
}

func (s *Schema) content(c *coder) {
	c.string(&s.Tenant, maxTenant)
	c.int32(&s.ID)
	c.string(&s.Type, maxSetting)
	c.string(&s.Text, maxBlob)
	list(c, &s.References, 3, func(c *coder, r *SchemaReference) {
		c.name(&r.Name)
		c.name(&r.Subject)
		c.int32(&r.Version)
	})
	c.string(&s.Metadata, maxBlob)
	c.string(&s.RuleSet, maxBlob)
	c.id(&s.GUID)
	c.fixed(s.Exact[:])
	c.fixed(s.Normal[:])
}

// fields is the form in a snapshot, which release 0.3 can read unless Imported is set.
func (s *Schema) fields(c *coder) {
	s.content(c)
	if c.decoding {
		s.Imported = len(c.buf) > 0
	}
	if s.Imported {
		c.bool(&s.Reused)
	}
}

func subjectUsage(name string) usage { return usage{schemaBytes: treeEntry + 256 + 2*lengthOf(name)} }

func versionUsage(subject string) usage {
	return usage{schemaBytes: 2*treeEntry + 128 + 3*lengthOf(subject)}
}

func (s *Schema) usage() usage {
	n := 3*treeEntry + 384 + lengthOf(s.Text, s.Metadata, s.RuleSet)
	for _, r := range s.References {
		n += treeEntry + 64 + lengthOf(r.Name, r.Subject, r.Subject)
	}
	return usage{schemaBytes: n}
}
