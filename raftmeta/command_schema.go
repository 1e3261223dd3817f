package raftmeta

import (
	"cmp"
	"math"
	"slices"
)

// SubjectRevision names a subject, and the state in which the proposer has checked a command against modes, settings
// and other versions. If that has changed, the command is rejected with ErrSubjectChanged.
type SubjectRevision struct {
	Tenant, Subject       string
	OfRegistry, OfSubject uint64
}

// SubjectRevision returns a subject's current revision.
func (im *Image) SubjectRevision(tenant, subject string) SubjectRevision {
	return SubjectRevision{tenant, subject, im.SchemaRegistry(tenant).Revision, im.Subject(tenant, subject).Revision}
}

func (x *SubjectRevision) fields(c *coder) {
	c.string(&x.Tenant, maxTenant)
	c.name(&x.Subject)
	c.uint64(&x.OfRegistry)
	c.uint64(&x.OfSubject)
}

// current returns the registry and the subject if neither has changed since the proposer read them. Removing a subject
// resets its revision, but also changes the registry's.
func (x *SubjectRevision) current(e *edit) (r SchemaRegistry, s Subject, err error) {
	if !validTenant(x.Tenant) || x.Subject != "" && !validSubject(x.Subject) {
		return r, s, ErrInvalidRequest
	}
	if err := e.checkTenant(x.Tenant); err != nil {
		return r, s, err
	}
	r, s = e.schemaRegistry(x.Tenant), e.subject(x.Tenant, x.Subject)
	if r.Revision != x.OfRegistry || s.Revision != x.OfSubject {
		return r, s, ErrSubjectChanged
	}
	return r, s, nil
}

// RegisterSchema adds a version to a subject. A Schema without an ID gets the ID of an equal schema, or else a new one.
// A Schema with an ID is an import. Version 0 means the next version. From IntegrityLevel on, an import may repeat a
// version: it then only sets Schema.Imported, and has an empty Result.
type RegisterSchema struct {
	Seen    SubjectRevision
	Version int32
	Schema  Schema
}

func (*RegisterSchema) kind() kind { return kindRegisterSchema }

func (x *RegisterSchema) fields(c *coder) {
	x.Seen.fields(c)
	c.int32(&x.Version)
	x.Schema.content(c)
}

func (x *RegisterSchema) apply(e *edit) (Result, error) {
	r, subject, err := x.Seen.current(e)
	if err != nil {
		return Result{}, err
	}
	dangling := func(ref SchemaReference) bool { return e.subjectVersion(r.Tenant, ref.Subject, ref.Version) == nil }
	version := cmp.Or(x.Version, subject.LastVersion+1) // overflows to a negative number after the highest version
	if subject.Name == "" || version < 0 || x.Schema.ID < 0 || x.Schema.Tenant != r.Tenant ||
		slices.ContainsFunc(x.Schema.References, dangling) {
		return Result{}, ErrInvalidRequest
	}
	imported := x.Schema.ID != 0 && e.base.featureLevel >= IntegrityLevel
	repeated := e.subjectVersion(r.Tenant, subject.Name, version)
	if repeated != nil && (!imported || repeated.ID != x.Schema.ID) {
		return Result{}, ErrSchemaConflict
	}
	id, err := x.id(e, &r)
	if err != nil {
		return Result{}, err
	}
	if old := e.schema(r.Tenant, id); old == nil || imported && !old.Imported {
		schema := x.Schema
		schema.Reused = imported && r.firstRemoved <= id && id <= r.lastRemoved
		if old != nil {
			schema = *old
			e.removeSchema(old)
		}
		schema.ID, schema.Imported, r.LastID = id, imported, max(r.LastID, id)
		if x.Schema.ID != 0 {
			r.Generation++
		}
		e.addSchema(&schema)
		e.putSchemaRegistry(r)
	}
	if repeated != nil {
		return Result{}, nil
	}
	subject.LastVersion, subject.Revision = max(subject.LastVersion, version), subject.Revision+1
	e.putSubject(subject)
	e.putVersion(SubjectVersion{r.Tenant, subject.Name, version, id, false})
	return Result{Schema: e.schema(r.Tenant, id), Version: version}, nil
}

// id chooses the schema's ID. It fails if the ID or the GUID belongs to a different schema.
func (x *RegisterSchema) id(e *edit, r *SchemaRegistry) (int32, error) {
	s := &x.Schema
	for _, other := range []*Schema{e.schema(r.Tenant, s.ID), e.schemaByDigest(r.Tenant, s.GUID[:])} {
		if other != nil && other.Exact != s.Exact {
			return 0, ErrSchemaConflict
		}
	}
	if s.ID != 0 {
		return s.ID, nil
	}
	if equal := e.schemaByDigest(r.Tenant, s.Exact[:]); equal != nil {
		return equal.ID, nil
	}
	if last := e.lastSchemaID(r); last < math.MaxInt32 {
		return int32(last + 1), nil
	}
	return 0, ErrSchemaIDsExhausted
}

func (x *RegisterSchema) growth(im *Image) growth {
	tenant, subject := x.Seen.Tenant, x.Seen.Subject
	if im.SubjectVersion(tenant, subject, x.Version) != nil {
		return growth{}
	}
	g := growth{usage: versionUsage(subject)}
	if firstOf(im.registry.digests.Root(), appendDigestKey(nil, tenant, x.Schema.Exact[:])) == nil ||
		x.Schema.ID != 0 && im.Schema(tenant, x.Schema.ID) == nil {
		g.usage = g.plus(x.Schema.usage())
	}
	if s := im.Subject(tenant, subject); s.empty() {
		g.usage = g.plus(subjectUsage(subject))
	}
	return g
}

// DeleteSchemas deletes one version of a subject, or with Version 0 all of them and its settings other than the mode. It
// fails with ErrSchemaReferenced if a remaining version references a deleted one. A soft-deleted referrer blocks only a
// Permanent delete.
type DeleteSchemas struct {
	Seen      SubjectRevision
	Version   int32
	Permanent bool
}

func (*DeleteSchemas) kind() kind { return kindDeleteSchemas }

func (x *DeleteSchemas) fields(c *coder) {
	x.Seen.fields(c)
	c.int32(&x.Version)
	c.bool(&x.Permanent)
}

func (x *DeleteSchemas) covers(v *SubjectVersion) bool {
	return v.Subject == x.Seen.Subject && (x.Version == 0 || v.Version == x.Version)
}

func (x *DeleteSchemas) apply(e *edit) (Result, error) {
	r, subject, err := x.Seen.current(e)
	if err != nil {
		return Result{}, err
	}
	var doomed []*SubjectVersion
	subject.LastVersion = 0
	for v := range values(e.registry.versions.root(), appendSubjectPrefix(nil, r.Tenant, subject.Name)) {
		if x.covers(v) {
			doomed = append(doomed, v)
		}
		if !x.covers(v) || !x.Permanent {
			subject.LastVersion = v.Version
		}
	}
	if len(doomed) == 0 {
		return Result{}, ErrInvalidRequest
	}
	if slices.ContainsFunc(doomed, func(v *SubjectVersion) bool { return x.referenced(e, v) }) {
		return Result{}, ErrSchemaReferenced
	}
	for _, v := range doomed {
		if x.Permanent {
			e.removeVersion(v)
		} else {
			e.putVersion(SubjectVersion{v.Tenant, v.Subject, v.Version, v.ID, true})
		}
	}
	for _, v := range doomed {
		if e.base.featureLevel >= IntegrityLevel && e.schema(v.Tenant, v.ID) == nil {
			r.firstRemoved, r.lastRemoved = min(cmp.Or(r.firstRemoved, v.ID), v.ID), max(r.lastRemoved, v.ID)
		}
	}
	if x.Version == 0 {
		subject.SubjectSettings = SubjectSettings{Mode: subject.Mode}
	}
	r.Revision++
	if x.Permanent {
		r.Generation++
	}
	e.putSubject(subject)
	e.putSchemaRegistry(r)
	return Result{}, nil
}

func (x *DeleteSchemas) referenced(e *edit, v *SubjectVersion) bool {
	for referrer := range values(e.registry.referrers.root(), appendVersionKey(nil, v.Tenant, v.Subject, v.Version)) {
		for use := range values(e.registry.uses.root(), appendIDKey(nil, v.Tenant, referrer.ID)) {
			if !x.covers(use) && (x.Permanent || !use.Deleted) {
				return true
			}
		}
	}
	return false
}

// SetSubjectSettings replaces the settings of a subject, or the global ones if Seen.Subject is empty.
type SetSubjectSettings struct {
	Seen     SubjectRevision
	Settings SubjectSettings
}

func (*SetSubjectSettings) kind() kind { return kindSetSubjectSettings }

func (x *SetSubjectSettings) fields(c *coder) {
	x.Seen.fields(c)
	x.Settings.fields(c)
}

func (x *SetSubjectSettings) apply(e *edit) (Result, error) {
	r, subject, err := x.Seen.current(e)
	if err != nil {
		return Result{}, err
	}
	if subject.Name == "" {
		r.SubjectSettings = x.Settings
	} else {
		subject.SubjectSettings, subject.Revision = x.Settings, subject.Revision+1
		e.putSubject(subject)
	}
	if subject.empty() {
		r.Revision++
		e.putSchemaRegistry(r)
	}
	return Result{}, nil
}

func (x *SetSubjectSettings) growth(im *Image) growth {
	if s := im.Subject(x.Seen.Tenant, x.Seen.Subject); s.empty() && s.Name != "" && x.Settings != (SubjectSettings{}) {
		return growth{usage: subjectUsage(s.Name)}
	}
	return growth{}
}
