package registry

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-stream/chronik/internal/security/acl"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// number returns the version in the path, 0 if there is none.
func (q *request) number() (int32, error) {
	switch n, err := strconv.ParseInt(q.version, 10, 32); {
	case q.version == "":
		return 0, nil
	case q.version == "latest":
		return schemaregistry.Latest, nil
	case err == nil && (n > 0 || n == schemaregistry.Latest):
		return int32(n), nil
	}
	return 0, confluent.Errorf(confluent.InvalidVersion, "The specified version '%.50s' is not a valid version id. "+
		`Allowed values are between [1, 2^31-1] and the string "latest"`, q.version)
}

// schemaRequest reads the schema in the body, after checking a permission on the subject. Errors of the parser can
// quote a reference, so the caller must be able to read those too.
func (q *request) schemaRequest(o acl.Operation) (r schemaregistry.Request, _ error) {
	r = schemaregistry.Request{Tenant: q.who.Tenant, Subject: q.subject, Normalize: q.flag("normalize")}
	if err := q.require(o, q.subject); err != nil {
		return r, err
	}
	if err := q.decode(&r.Schema); err != nil {
		return r, err
	}
	r.HeldBytes = q.memory.Used()
	references := r.Schema.References[:min(len(r.Schema.References), confluent.MaxReferences)]
	for i := range references {
		references[i].Subject = withoutContext(references[i].Subject)
	}
	r.Check = func(v schemaregistry.View) error {
		for _, reference := range references {
			_, err := q.readable(v, reference.Subject, reference.Version, reference.Version != schemaregistry.Latest)
			if confluent.Is(err, confluent.Forbidden, confluent.Unauthenticated) {
				return err
			}
		}
		return nil
	}
	return r, nil
}

func (q *request) register() (any, error) {
	r, err := q.schemaRequest(acl.Write)
	if err == nil && r.Schema.ID > 0 { // an import decides what ids in any topic mean
		err = q.requireOnCluster(acl.AlterConfigs)
	}
	if err != nil {
		return nil, err
	}
	done, err := q.api.o.Schemas.Register(q.ctx, r)
	if err != nil {
		return nil, err
	}
	q.change, q.unchanged = fmt.Sprintf("version=%d, id=%d", done.Version, done.ID), !done.New
	if !q.guids() {
		return map[string]int32{"id": done.ID}, nil
	}
	return q.read(func(v schemaregistry.View) (any, error) {
		m, err := q.message(v, done.Schema, nil)
		m.Version, m.Deleted = done.Version, done.Deleted
		return m, err
	})
}

func (q *request) lookUp() (any, error) {
	r, err := q.schemaRequest(acl.Describe)
	if err != nil {
		return nil, err
	}
	return q.read(func(v schemaregistry.View) (any, error) {
		one, err := q.api.o.Schemas.Lookup(q.ctx, v, r, q.flag("deleted"))
		if err != nil {
			return nil, err
		}
		return q.versionMessage(v, one)
	})
}

func (q *request) test() (any, error) {
	r, err := q.schemaRequest(acl.Describe)
	if err != nil {
		return nil, err
	}
	number, err := q.number()
	if err != nil {
		return nil, err
	}
	problems, err := q.api.o.Schemas.Test(q.ctx, r, number)
	verdict := confluent.Verdict{Compatible: len(problems) == 0}
	if q.flag("verbose") {
		verdict.Messages = append([]string{}, problems...)
	}
	return verdict, err
}

// withVersions serves a route about all versions of the subject.
func (q *request) withVersions(
	deleted bool, do func(schemaregistry.View, []*raftmeta.SubjectVersion) (any, error),
) (any, error) {
	if err := q.require(acl.Describe, q.subject); err != nil {
		return nil, err
	}
	return q.read(func(v schemaregistry.View) (any, error) {
		versions, err := v.Versions(q.subject, deleted)
		if err != nil {
			return nil, err
		}
		return do(v, versions)
	})
}

func (q *request) listVersions() (any, error) {
	only := q.flag("deletedOnly")
	return q.withVersions(only || q.flag("deleted"), func(_ schemaregistry.View, all []*raftmeta.SubjectVersion) (any, error) {
		all = slices.DeleteFunc(all, func(one *raftmeta.SubjectVersion) bool { return only && !one.Deleted })
		return listOf(all, func(one *raftmeta.SubjectVersion) any { return one.Version }), nil
	})
}

// getByMetadata returns the newest version whose metadata has each key with its value.
func (q *request) getByMetadata() (any, error) {
	keys, values := q.URL.Query()["key"], q.URL.Query()["value"]
	return q.withVersions(q.flag("deleted"), func(v schemaregistry.View, all []*raftmeta.SubjectVersion) (any, error) {
		for _, one := range slices.Backward(all) {
			var metadata struct{ Properties map[string]string }
			err := json.Unmarshal([]byte(v.Schema(v.Tenant, one.ID).Metadata), &metadata)
			if err == nil && slices.EqualFunc(keys, values, func(key, value string) bool {
				own, ok := metadata.Properties[key]
				return ok && own == value
			}) {
				return q.versionMessage(v, one)
			}
		}
		return nil, confluent.Errorf(confluent.SchemaNotFound, "Schema not found")
	})
}

// withVersion serves a route about the version in the path.
func (q *request) withVersion(deleted bool, do func(schemaregistry.View, *raftmeta.SubjectVersion) (any, error)) (any, error) {
	number, err := q.number()
	if err != nil {
		return nil, err
	}
	return q.read(func(v schemaregistry.View) (any, error) {
		one, err := q.readable(v, q.subject, number, deleted)
		if err != nil {
			return nil, err
		}
		return do(v, one)
	})
}

func (q *request) getVersion() (any, error) {
	return q.withVersion(q.flag("deleted"), func(v schemaregistry.View, one *raftmeta.SubjectVersion) (any, error) {
		return q.versionMessage(v, one)
	})
}

func (q *request) getVersionText() (any, error) {
	return q.withVersion(q.flag("deleted"), func(v schemaregistry.View, one *raftmeta.SubjectVersion) (any, error) {
		m, err := q.versionMessage(v, one)
		return text(m.Text), err
	})
}

func (q *request) getReferrers() (any, error) {
	deleted := q.flag("deleted")
	return q.withVersion(q.version != "latest", func(v schemaregistry.View, one *raftmeta.SubjectVersion) (any, error) {
		var ids []int32
		for referrer := range v.SchemaReferrers(one) {
			for use := range v.SchemaUses(v.Tenant, referrer.ID) {
				if (deleted || !use.Deleted) && q.sees(use.Subject) {
					ids = append(ids, referrer.ID)
					break
				}
			}
		}
		return listOf(ids, func(id int32) any { return id }), nil
	})
}

func (q *request) delete() ([]int32, error) {
	number, err := q.number()
	if err == nil {
		err = q.require(acl.Delete, q.subject)
	}
	if err != nil {
		return nil, err
	}
	numbers, err := q.api.o.Schemas.Delete(q.ctx, q.who.Tenant, q.subject, number, q.flag("permanent"))
	q.change = fmt.Sprintf("versions=%d, permanent=%t", numbers, q.flag("permanent"))
	if confluent.Is(err, confluent.Referenced) {
		_, err = q.read(func(v schemaregistry.View) (any, error) { return nil, q.referenced(v, numbers) })
	}
	return numbers, err
}

// referenced returns the error for versions that cannot be deleted. It names some referrers that the caller sees.
func (q *request) referenced(v schemaregistry.View, numbers []int32) error {
	const maxNamed = 5
	var named []string
	permanent := q.flag("permanent")
	for _, number := range numbers {
		one := v.SubjectVersion(v.Tenant, q.subject, number)
		if one == nil {
			continue
		}
		for referrer := range v.SchemaReferrers(one) {
			for use := range v.SchemaUses(v.Tenant, referrer.ID) {
				goesToo := use.Subject == q.subject && slices.Contains(numbers, use.Version)
				if len(named) < maxNamed && !goesToo && (permanent || !use.Deleted) && q.sees(use.Subject) {
					named = append(named, fmt.Sprintf("; version %d is referenced by version %d of '%.300s'",
						number, use.Version, use.Subject))
				}
			}
		}
	}
	advice := "Delete the versions that /referencedby lists first"
	if permanent {
		advice = "Permanently delete the versions that /referencedby?deleted=true lists first"
	}
	return confluent.Errorf(confluent.Referenced, "One or more references exist to the schema of subject '%.300s'%s. %s",
		q.subject, strings.Join(named, ""), advice)
}

func (q *request) deleteSubject() (any, error) { return q.delete() }

func (q *request) deleteVersion() (any, error) {
	numbers, err := q.delete()
	if err != nil {
		return nil, err
	}
	return numbers[0], nil
}
