package raftmeta

import "fmt"

// schemaTables is the writable form of schemaTrees. Its changes do not notify subscribers, because readers use the image
// directly.
type schemaTables struct {
	registries table[*SchemaRegistry]
	subjects   table[*Subject]
	versions   table[*SubjectVersion]
	schemas    table[*Schema]
	digests    table[*Schema]
	uses       table[*SubjectVersion]
	referrers  table[*Schema]
}

func (t *schemaTrees) edit() (e schemaTables) {
	e.registries.tree, e.subjects.tree, e.versions.tree = t.registries, t.subjects, t.versions
	e.schemas.tree, e.digests.tree, e.uses.tree, e.referrers.tree = t.schemas, t.digests, t.uses, t.referrers
	return e
}

func (e *schemaTables) commit() schemaTrees {
	return schemaTrees{
		e.registries.commit(), e.subjects.commit(), e.versions.commit(), e.schemas.commit(),
		e.digests.commit(), e.uses.commit(), e.referrers.commit(),
	}
}

func (e *edit) schemaRegistry(tenant string) SchemaRegistry {
	return registryIn(e.registry.registries.root(), tenant)
}

func (e *edit) putSchemaRegistry(r SchemaRegistry) {
	if old, ok := e.registry.registries.set(appendNameKey(nil, r.Tenant, ""), &r); ok {
		e.base.sum.subtract(e.encoded(recordSchemaRegistry, old.fields))
	}
	e.base.sum.add(e.encoded(recordSchemaRegistry, r.fields))
}

func (e *edit) removeSchemaRegistry(r *SchemaRegistry) {
	e.registry.registries.remove(appendNameKey(nil, r.Tenant, ""))
	e.base.sum.subtract(e.encoded(recordSchemaRegistry, r.fields))
}

func (e *edit) subject(tenant, name string) Subject {
	return subjectIn(e.registry.subjects.root(), tenant, name)
}

func (s *Subject) empty() bool { return s.LastVersion == 0 && s.SubjectSettings == SubjectSettings{} }

// putSubject stores a subject, or removes it if it has neither versions nor settings.
func (e *edit) putSubject(s Subject) {
	key := appendNameKey(nil, s.Tenant, s.Name)
	if old, ok := e.registry.subjects.remove(key); ok {
		e.base.sum.subtract(e.encoded(recordSubject, old.fields))
		e.refund(s.Tenant, subjectUsage(s.Name))
	}
	if !s.empty() {
		e.registry.subjects.set(key, &s)
		e.base.sum.add(e.encoded(recordSubject, s.fields))
		e.charge(s.Tenant, subjectUsage(s.Name))
	}
}

func (e *edit) subjectVersion(tenant, subject string, version int32) *SubjectVersion {
	v, _ := e.registry.versions.get(appendVersionKey(nil, tenant, subject, version))
	return v
}

// putVersion adds a version, or replaces one with the same id.
func (e *edit) putVersion(v SubjectVersion) {
	if old, ok := e.registry.versions.set(appendVersionKey(nil, v.Tenant, v.Subject, v.Version), &v); ok {
		e.base.sum.subtract(e.encoded(recordSubjectVersion, old.fields))
	} else {
		e.charge(v.Tenant, versionUsage(v.Subject))
	}
	e.registry.uses.set(appendUseKey(nil, &v), &v)
	e.base.sum.add(e.encoded(recordSubjectVersion, v.fields))
}

// removeVersion removes a version, and also its schema if no other version uses it.
func (e *edit) removeVersion(v *SubjectVersion) {
	e.registry.versions.remove(appendVersionKey(nil, v.Tenant, v.Subject, v.Version))
	e.registry.uses.remove(appendUseKey(nil, v))
	e.base.sum.subtract(e.encoded(recordSubjectVersion, v.fields))
	e.refund(v.Tenant, versionUsage(v.Subject))
	if firstOf(e.registry.uses.root(), appendIDKey(nil, v.Tenant, v.ID)) == nil {
		e.removeSchema(e.schema(v.Tenant, v.ID))
	}
}

func (e *edit) schema(tenant string, id int32) *Schema {
	s, _ := e.registry.schemas.get(appendIDKey(nil, tenant, id))
	return s
}

func (e *edit) schemaByDigest(tenant string, digest []byte) *Schema {
	return firstOf(e.registry.digests.root(), appendDigestKey(nil, tenant, digest))
}

// eachSchemaKey calls visit with every entry that a schema has in a table.
func (e *edit) eachSchemaKey(s *Schema, visit func(*table[*Schema], []byte)) {
	visit(&e.registry.schemas, appendIDKey(nil, s.Tenant, s.ID))
	visit(&e.registry.digests, appendNumber(appendDigestKey(nil, s.Tenant, s.GUID[:]), s.ID))
	visit(&e.registry.digests, appendNumber(appendDigestKey(nil, s.Tenant, s.Exact[:]), s.ID))
	for _, r := range s.References {
		visit(&e.registry.referrers, appendNumber(appendVersionKey(nil, s.Tenant, r.Subject, r.Version), s.ID))
	}
}

func (e *edit) addSchema(s *Schema) {
	e.eachSchemaKey(s, func(t *table[*Schema], key []byte) { t.set(key, s) })
	e.base.sum.add(e.encoded(recordSchema, s.fields))
	e.charge(s.Tenant, s.usage())
}

func (e *edit) removeSchema(s *Schema) {
	e.eachSchemaKey(s, func(t *table[*Schema], key []byte) { t.remove(key) })
	e.base.sum.subtract(e.encoded(recordSchema, s.fields))
	e.refund(s.Tenant, s.usage())
}

// removeSomeSchemas is removeSome for the registry of a tenant that is being deleted.
func (e *edit) removeSomeSchemas(prefix []byte) bool {
	removeSubject := func(s *Subject) { e.putSubject(Subject{Tenant: s.Tenant, Name: s.Name}) }
	return removeSome(&e.registry.versions, prefix, e.removeVersion) ||
		removeSome(&e.registry.subjects, prefix, removeSubject) ||
		removeSome(&e.registry.registries, prefix, e.removeSchemaRegistry)
}

// rollBackSchemas skips the ids that lost entries may have assigned: records and clients still have them.
func (e *edit) rollBackSchemas(im *Image, j jump) {
	for old := range values(im.registry.registries.Root(), nil) {
		r := *old
		r.LastID, r.Revision, r.Generation = j.epoch(r.LastID), j.counter(r.Revision), j.counter(r.Generation)
		e.putSchemaRegistry(r)
	}
}

// lastSchemaID returns the ID after which new IDs are assigned. A rollback may have lost a tenant's whole registry. So
// the result is at least the current era of producer IDs, which every rollback advances.
func (e *edit) lastSchemaID(r *SchemaRegistry) int64 {
	if era := e.base.nextProducerID >> eraBits; era >= eraMargin {
		return max(int64(r.LastID), era)
	}
	return int64(r.LastID)
}

// schemas writes all registries, each schema before its versions.
func (s *snapshotWriter) schemas(t *schemaTrees) {
	for r := range values(t.registries.Root(), nil) {
		s.record(recordSchemaRegistry, r.fields)
	}
	for subject := range values(t.subjects.Root(), nil) {
		s.record(recordSubject, subject.fields)
	}
	for schema := range values(t.schemas.Root(), nil) {
		s.record(recordSchema, schema.fields)
	}
	for v := range values(t.versions.Root(), nil) {
		s.record(recordSubjectVersion, v.fields)
	}
}

func (e *edit) loadOfRegistry(kind byte, body []byte) error {
	switch kind {
	case recordSchemaRegistry:
		var r SchemaRegistry
		return loadObject(body, r.fields, func() bool {
			_, ok := e.registry.registries.get(appendNameKey(nil, r.Tenant, ""))
			return ok || !validTenant(r.Tenant)
		}, func() { e.putSchemaRegistry(r) })
	case recordSubject:
		var s Subject
		return loadObject(body, s.fields, func() bool {
			_, ok := e.registry.subjects.get(appendNameKey(nil, s.Tenant, s.Name))
			return ok || !validTenant(s.Tenant) || !validSubject(s.Name) || s.empty()
		}, func() { e.putSubject(s) })
	case recordSchema:
		s := &Schema{}
		return loadObject(body, s.fields, func() bool {
			return !validTenant(s.Tenant) || s.ID <= 0 || e.schema(s.Tenant, s.ID) != nil
		}, func() { e.addSchema(s) })
	case recordSubjectVersion:
		var v SubjectVersion
		return loadObject(body, v.fields, func() bool {
			return !validSubject(v.Subject) || v.Version <= 0 || e.schema(v.Tenant, v.ID) == nil ||
				e.subjectVersion(v.Tenant, v.Subject, v.Version) != nil
		}, func() { e.putVersion(v) })
	}
	return fmt.Errorf("%w: snapshot record of type %d", ErrUnsupportedCommand, kind)
}
