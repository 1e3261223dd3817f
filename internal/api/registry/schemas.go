package registry

import (
	"strconv"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// withSchema serves a route about the id in the path. The parameter subject is ignored: the records of a mirrored topic
// or of a dead letter queue have ids of other subjects.
func (q *request) withSchema(do func(schemaregistry.View, *raftmeta.Schema) (any, error)) (any, error) {
	id, err := strconv.ParseInt(q.id, 10, 32)
	if err != nil || id <= 0 {
		return nil, q.schemaNotFound()
	}
	ref := schemaid.Ref{ID: int32(id)}
	if q.flag("imported") {
		ref.Subject = schemaid.Imported
	}
	return q.withRef(ref, do)
}

func (q *request) schemaNotFound() error {
	return confluent.Errorf(confluent.SchemaNotFound, "Schema %.50s not found", q.id)
}

func (q *request) withRef(ref schemaid.Ref, do func(schemaregistry.View, *raftmeta.Schema) (any, error)) (any, error) {
	hidden := false
	result, err := q.read(func(v schemaregistry.View) (any, error) {
		s := v.Find(ref)
		hidden = s != nil && !q.seesAny(v, s.ID)
		if s == nil || hidden { // a subject may just have got it
			return nil, q.schemaNotFound()
		}
		return do(v, s)
	})
	if hidden && confluent.Is(err, confluent.SchemaNotFound) {
		return nil, q.denied(acl.Describe, "a topic whose subject has schema "+q.id)
	}
	return result, err
}

func (q *request) getSchema() (any, error) {
	return q.withSchema(func(v schemaregistry.View, s *raftmeta.Schema) (any, error) {
		m, err := q.message(v, s, nil)
		m.ID = 0 // as in Confluent's registry, whose old clients reject other fields
		m.Reused = s.Reused && q.param("format") == confluent.Stored
		return m, err
	})
}

func (q *request) withGUID(do func(schemaregistry.View, *raftmeta.Schema) (any, error)) (any, error) {
	guid, err := schemaid.ParseGUID(q.id)
	if err != nil {
		return nil, q.schemaNotFound()
	}
	return q.withRef(schemaid.Ref{GUID: guid}, do)
}

func (q *request) getSchemaByGUID() (any, error) {
	return q.withGUID(func(v schemaregistry.View, s *raftmeta.Schema) (any, error) { return q.message(v, s, nil) })
}

func (q *request) getIDsByGUID() (any, error) {
	return q.withGUID(func(_ schemaregistry.View, s *raftmeta.Schema) (any, error) {
		return []map[string]any{{"context": ".", "id": s.ID}}, nil
	})
}

func (q *request) getSchemaText() (any, error) {
	return q.withSchema(func(v schemaregistry.View, s *raftmeta.Schema) (any, error) {
		m, err := q.message(v, s, nil)
		return text(m.Text), err
	})
}

// listUses calls each for every version that has the schema, and lists the results that are not nil.
func (q *request) listUses(each func(*raftmeta.SubjectVersion) any) (any, error) {
	deleted := q.flag("deleted")
	return q.withSchema(func(v schemaregistry.View, s *raftmeta.Schema) (any, error) {
		return list(func(yield func(any) bool) {
			for use := range v.SchemaUses(v.Tenant, s.ID) {
				if use.Deleted && !deleted || !q.sees(use.Subject) {
					continue
				}
				if element := each(use); element != nil && !yield(element) {
					return
				}
			}
		}), nil
	})
}

func (q *request) getSchemaSubjects() (any, error) {
	last := ""
	return q.listUses(func(use *raftmeta.SubjectVersion) any {
		if use.Subject == last {
			return nil
		}
		last = use.Subject
		return last
	})
}

func (q *request) getSchemaVersions() (any, error) {
	return q.listUses(func(use *raftmeta.SubjectVersion) any {
		return map[string]any{"subject": use.Subject, "version": use.Version}
	})
}

// getOrigin tells Chronik's own client whether the records of a topic come from another cluster.
func (q *request) getOrigin() (any, error) {
	return q.read(func(v schemaregistry.View) (any, error) {
		t, exists := v.Topic(v.Tenant, q.subject)
		switch {
		case !q.sees(q.subject + "-value"):
			return nil, q.denied(acl.Describe, "the topic")
		case !exists:
			return nil, confluent.Errorf(confluent.SubjectNotFound, "Topic '%.300s' not found.", q.subject)
		}
		return confluent.Origin{Copied: config.IsCopied(t.Config)}, nil
	})
}

func (q *request) listSchemas() (any, error) {
	deleted, latestOnly := q.flag("deleted"), q.flag("latestOnly")
	return q.listBySubject(func(v schemaregistry.View, subject string, yield func(any) bool) bool {
		versions, _ := v.Versions(subject, deleted)
		if latestOnly {
			versions = versions[max(len(versions)-1, 0):]
		}
		for _, one := range versions {
			if !yield(func() (any, error) { return q.versionMessage(v, one) }) {
				return false
			}
		}
		return true
	})
}

func (q *request) listSubjects() (any, error) {
	deleted, deletedOnly := q.flag("deleted"), q.flag("deletedOnly")
	return q.listBySubject(func(v schemaregistry.View, subject string, yield func(any) bool) bool {
		if live := v.IsLive(subject); live && deletedOnly || !live && !deleted && !deletedOnly {
			return true
		}
		return yield(subject)
	})
}

// listBySubject lists what each yields for the subjects with versions that the caller sees. A list has no "not found",
// so it first catches up: an export must not lack what was just registered.
func (q *request) listBySubject(each func(v schemaregistry.View, subject string, yield func(any) bool) bool) (any, error) {
	v, err := q.api.o.Schemas.Fresh(q.ctx, q.who.Tenant)
	if err != nil {
		return nil, err
	}
	return list(func(yield func(any) bool) {
		for s := range v.Subjects(v.Tenant, withoutContext(q.param("subjectPrefix"))) {
			if s.LastVersion > 0 && q.sees(s.Name) && !each(v, s.Name, yield) {
				return
			}
		}
	}), nil
}
