package schemaregistry

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"

	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
	"github.com/chronik-stream/chronik/wire/serde"
	"github.com/chronik-stream/chronik/wire/serde/schemaid"
)

// Request is a schema that a client has sent for a subject.
type Request struct {
	Tenant, Subject string
	Schema          confluent.Schema
	Normalize       bool
	HeldBytes       int64 // what the request has reserved from the memory budget itself
	// Check authorizes the request in the view that it is about to be served from.
	Check func(View) error

	lookup bool // it cannot add a version
}

// Registered is the version that has a schema.
type Registered struct {
	*raftmeta.Schema
	Version int32
	New     bool
	Deleted bool // only for an import
}

// Register adds a version, unless the subject has the schema already.
func (r *Registry) Register(ctx context.Context, q Request) (done Registered, _ error) {
	q.Normalize = q.Normalize && q.Schema.ID <= 0
	result, err := r.write(ctx, q.Tenant, q.Subject, func(v View) (raftmeta.Command, error) {
		if err := q.Check(v); err != nil {
			return nil, err
		}
		q, at := q, registering // a new attempt starts with the request as it was sent
		if v.reuseText(&q) {
			at = looking
		}
		one, err := r.registered(ctx, v, &q)
		if err != nil {
			return nil, err
		} else if one != nil {
			done = Registered{Schema: v.Schema(v.Tenant, one.ID), Version: one.Version, Deleted: one.Deleted}
			return v.markImported(&q, done), nil
		}
		if err := v.checkWritable(q.Subject); err != nil {
			return nil, err
		}
		if v.Effective(q.Subject).Mode == confluent.Import || q.Schema.ID > 0 {
			return r.planImport(ctx, v, &q)
		}
		return r.planNew(ctx, v, &q, at)
	})
	if result.Schema != nil {
		done = Registered{Schema: result.Schema, Version: result.Version, New: true}
	}
	return done, err
}

// markImported returns the command that records an import of a version which exists already, or nil if none is needed.
func (v View) markImported(q *Request, found Registered) raftmeta.Command {
	if q.Schema.ID <= 0 || found.Imported || v.Effective(q.Subject).Mode != confluent.Import {
		return nil
	}
	return &raftmeta.RegisterSchema{Seen: v.SubjectRevision(v.Tenant, q.Subject), Version: found.Version, Schema: *found.Schema}
}

// reuseText gives a request that has only metadata or rules the schema of the latest version.
func (v View) reuseText(q *Request) bool {
	s := &q.Schema
	if s.Text != "" || s.ID > 0 || absent(s.Metadata) && absent(s.RuleSet) {
		return false
	}
	latest, err := v.Version(q.Subject, Latest, false)
	if err == nil {
		m := Message(v.Schema(v.Tenant, latest.ID))
		s.Type, s.Text, s.References = m.Type, m.Text, m.References
	}
	return err == nil
}

// registered returns the version that makes a registration unnecessary, or nil. An import must match exactly, and may
// be repeated after it has soft-deleted the version.
func (r *Registry) registered(ctx context.Context, v View, q *Request) (*raftmeta.SubjectVersion, error) {
	id, number := q.Schema.ID, q.Schema.Version
	versions, _ := v.Versions(q.Subject, id > 0 && number > 0)
	versions = slices.DeleteFunc(versions, func(one *raftmeta.SubjectVersion) bool {
		return id > 0 && one.ID != id || number > 0 && one.Version != number
	})
	if id <= 0 {
		return r.find(ctx, v, q, versions)
	}
	c, err := r.candidate(ctx, v, q, q.Schema, looking)
	if err != nil {
		return nil, err
	}
	return r.among(ctx, v, c, versions)
}

// planImport keeps the id, the version, the GUID and the text as they are.
func (r *Registry) planImport(ctx context.Context, v View, q *Request) (raftmeta.Command, error) {
	switch {
	case v.Effective(q.Subject).Mode != confluent.Import:
		return nil, confluent.Errorf(confluent.NotPermitted, "Subject %s is not in import mode; leave out the id", q.Subject)
	case q.Schema.ID <= 0:
		return nil, confluent.Errorf(confluent.NotPermitted,
			"Subject %s is not in read-write mode: in IMPORT mode a schema needs an id; %s",
			q.Subject, v.changeMode(q.Subject))
	}
	c, err := r.candidate(ctx, v, q, q.Schema, looking)
	if err != nil {
		return nil, err
	}
	c.ID, c.Text = q.Schema.ID, q.Schema.Text
	err = c.setGUID()
	if q.Schema.GUID != "" {
		var guid schemaid.GUID
		guid, err = schemaid.ParseGUID(q.Schema.GUID)
		c.GUID = uuid.ID(guid)
	}
	if err != nil {
		return nil, invalid(err)
	}
	err = r.adopt(ctx, v, c)
	seen := v.SubjectRevision(v.Tenant, q.Subject)
	return &raftmeta.RegisterSchema{Seen: seen, Version: max(q.Schema.Version, 0), Schema: c.Schema}, err
}

func (r *Registry) planNew(ctx context.Context, v View, q *Request, at stage) (raftmeta.Command, error) {
	next := v.Subject(v.Tenant, q.Subject).LastVersion + 1
	if q.Schema.Version > 0 && q.Schema.Version != next {
		return nil, invalid(fmt.Errorf("version is not one more than previous version: the next one is %d", next))
	}
	c, err := r.candidate(ctx, v, q, v.asVersion(q, next), at)
	if err != nil {
		return nil, err
	}
	problems, err := r.problems(ctx, v, q.Subject, c, nil)
	if err != nil {
		return nil, err
	} else if len(problems) > 0 {
		return nil, confluent.Errorf(confluent.Incompatible,
			"Schema being registered is incompatible with an earlier schema for subject %q, details: [%s]",
			q.Subject, strings.Join(problems, "; "))
	}
	err = r.adopt(ctx, v, c)
	if id := idBesideMirrors(v.ClusterIDOf(v.Tenant), v.lastID()); id != 0 && v.SchemaByGUID(v.Tenant, c.GUID) == nil && v.hasMirrors() {
		c.ID = id
	}
	return &raftmeta.RegisterSchema{Seen: v.SubjectRevision(v.Tenant, q.Subject), Schema: c.Schema}, err
}

func (v View) lastID() int32 { return v.SchemaRegistry(v.Tenant).LastID }

// Mirrored records have the ids of the source's registry, which goes on assigning low ones, or high ones if it has mirrors
// too. So each cluster has its own ranges of high ids. It has several, because an import can pass one.
const ownIDsFrom, ownIDsPeriod, ownIDsLength = 1_000_000_000, 1 << 26, 1 << 14

func firstOwnID(cluster uuid.ID) int64 {
	return ownIDsFrom + int64(crc32.ChecksumIEEE(cluster[:])%ownIDsPeriod)
}

func isOwnID(cluster uuid.ID, id int32) bool {
	distance := int64(id) - firstOwnID(cluster)
	return distance >= 0 && distance%ownIDsPeriod < ownIDsLength
}

// idBesideMirrors returns the next id in a tenant with mirror topics, or 0 for the one after last.
func idBesideMirrors(cluster uuid.ID, last int32) int32 {
	for start := firstOwnID(cluster); start <= math.MaxInt32; start += ownIDsPeriod {
		switch {
		case int64(last) < start:
			return int32(start)
		case int64(last) < start+ownIDsLength:
			return 0
		}
	}
	return 0
}

// hasMirrors also counts promoted topics, whose records keep the source's ids.
func (v View) hasMirrors() bool {
	for t := range v.Topics(v.Tenant) {
		if config.IsMirror(t.Config) || config.IsCopied(t.Config) {
			return true
		}
	}
	return false
}

// problems compares a candidate with one version. If the version is nil, it compares with the versions that the
// subject's compatibility level selects.
func (r *Registry) problems(
	ctx context.Context, v View, subject string, c *candidate, only *raftmeta.SubjectVersion,
) (problems []string, _ error) {
	level := v.Effective(subject).Compatibility
	direction, transitive := strings.CutSuffix(level, "_TRANSITIVE")
	versions, _ := v.Versions(subject, false)
	switch {
	case level == "NONE" || versions == nil:
		return nil, nil
	case only != nil:
		versions = []*raftmeta.SubjectVersion{only}
	case !transitive:
		versions = versions[len(versions)-1:]
	}
	for _, one := range slices.Backward(versions) {
		stored := v.Schema(v.Tenant, one.ID)
		if stored.Normal == c.Normal {
			continue
		}
		old, err := r.entry(ctx, v, stored)
		err = errors.Join(err, old.Err)
		if err != nil {
			return nil, err
		}
		err = r.inTurn(ctx, v.Tenant, func() error {
			problems = compare(c.parsed, old.Schema, direction, one.Version)
			return nil
		})
		if err != nil || len(problems) > 0 {
			return append(problems, "the compatibility level is "+level), err
		}
	}
	return nil, nil
}

func compare(next, old *serde.Schema, direction string, version int32) (problems []string) {
	if direction != "FORWARD" {
		for _, p := range next.Problems(old) {
			problems = append(problems, fmt.Sprintf("the new schema cannot read data of version %d: %s", version, p))
		}
	}
	if direction != "BACKWARD" {
		for _, p := range old.Problems(next) {
			problems = append(problems, fmt.Sprintf("version %d cannot read data of the new schema: %s", version, p))
		}
	}
	return problems
}

// Test lists why a schema is incompatible with a version, or with version 0 why it could not be registered.
func (r *Registry) Test(ctx context.Context, q Request, version int32) ([]string, error) {
	v, err := r.Fresh(ctx, q.Tenant)
	if err == nil {
		err = q.Check(v)
	}
	if err != nil {
		return nil, err
	}
	var only *raftmeta.SubjectVersion
	if version != 0 {
		only, err = v.Version(q.Subject, version, false)
		if err != nil && version != Latest {
			return nil, confluent.Errorf(confluent.VersionNotFound, "Version %d not found.", version)
		}
	}
	versions, _ := v.Versions(q.Subject, false)
	known, err := r.find(ctx, v, &q, versions)
	if err != nil || known != nil && version == 0 {
		return nil, err
	}
	at := registering
	if known != nil {
		at = looking
	}
	c, err := r.candidate(ctx, v, &q, q.Schema, at)
	if err != nil {
		return nil, err
	}
	return r.problems(ctx, v, q.Subject, c, only)
}

// Lookup returns the version of a subject that has a schema.
func (r *Registry) Lookup(ctx context.Context, v View, q Request, deleted bool) (*raftmeta.SubjectVersion, error) {
	if err := q.Check(v); err != nil {
		return nil, err
	}
	versions, err := v.Versions(q.Subject, deleted)
	if err != nil {
		return nil, err
	}
	q.lookup = true
	notFound := confluent.Errorf(confluent.SchemaNotFound, "Schema not found")
	for _, reference := range q.Schema.References { // this node may not have it yet
		if _, err := v.Version(reference.Subject, reference.Version, true); err != nil {
			return nil, notFound
		}
	}
	if one, err := r.find(ctx, v, &q, versions); one != nil || err != nil {
		return one, err
	}
	return nil, notFound
}
