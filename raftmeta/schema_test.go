package raftmeta

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/base/uuid"
)

func exampleSchema(tenant, text string, references ...SchemaReference) Schema {
	sum := sha256.Sum256(fmt.Append(nil, text, references))
	return Schema{Tenant: tenant, Type: "AVRO", Text: text, References: references, GUID: uuid.ID(sum[:16]), Exact: sum}
}

func exampleSchemaCommands() []Command {
	seen := SubjectRevision{"tenant", "orders-value", 3, 4}
	return []Command{
		&RegisterSchema{seen, 2, exampleSchema("tenant", `"int"`, SchemaReference{"a.B", "b", 1})},
		&DeleteSchemas{seen, 2, true},
		&SetSubjectSettings{seen, SubjectSettings{"FULL", "true", "IMPORT"}},
	}
}

func registration(im *Image, tenant, subject, text string, references ...SchemaReference) *RegisterSchema {
	return &RegisterSchema{Seen: im.SubjectRevision(tenant, subject), Schema: exampleSchema(tenant, text, references...)}
}

// TestRegistryKeepsItsInvariants applies random commands, some of them checked against an older image.
func TestRegistryKeepsItsInvariants(t *testing.T) {
	subjects := []string{"a", "ab", "b"}
	rapid.Check(t, func(rt *rapid.T) {
		im := applyAll(t, NewImage(), &PutTenant{Tenant{Name: "acme"}})
		older, assigned := im, map[int32]string{}
		for range 40 {
			seen := drawFrom(rt, []*Image{im, im, im, older}).SubjectRevision("acme", drawFrom(rt, subjects))
			version := rapid.Int32Range(0, 3).Draw(rt, "version")
			schema := exampleSchema("acme", drawFrom(rt, []string{"x", "y", "z"}),
				[]SchemaReference{{"r", drawFrom(rt, subjects), 1}}[:rapid.IntRange(0, 1).Draw(rt, "references")]...)
			cmd := drawFrom(rt, []Command{
				&RegisterSchema{seen, 0, schema}, &RegisterSchema{seen, 0, schema}, &DeleteSchemas{seen, version, false},
				&DeleteSchemas{seen, version, true}, &SetSubjectSettings{seen, SubjectSettings{Mode: "IMPORT"[:version]}},
			})
			most, _ := im.SchemaBytes("acme", cmd)
			next, result, err := Apply(im, im.Index()+1, 1, cmd)
			if err != nil && next.sum != im.sum || next.usage[schemaBytes] > most {
				rt.Fatalf("%+v: %v, and %d bytes where %d were admitted", cmd, err, next.usage[schemaBytes], most)
			}
			if s := result.Schema; s != nil {
				if text, ok := assigned[s.ID]; ok && text != schema.Text || s.Text != schema.Text {
					rt.Fatalf("id %d was %s and is %s", s.ID, text, s.Text)
				}
				assigned[s.ID] = s.Text
			}
			older, im = im, next
			for s := range values(im.registry.schemas.Root(), nil) {
				for _, r := range s.References {
					if im.SubjectVersion("acme", r.Subject, r.Version) == nil {
						rt.Fatalf("after %+v, schema %d has a dangling reference", cmd, s.ID)
					}
				}
			}
		}
		streamAndBack(t, im)
		acme, _ := im.Tenant("acme")
		im = applyAll(t, im, &PutTenant{Tenant{Name: "acme", State: TenantDeleting, Revision: acme.Revision}})
		for range 4 {
			im = applyAll(t, im, &RemoveTenant{"acme"})
		}
		if r := im.registry; im.sum != (stateSum{}) || im.usage != (usage{}) || r.digests.Len()+r.uses.Len()+r.referrers.Len() > 0 {
			rt.Fatalf("the deleted tenant left something behind: %v", im.usage)
		}
	})
}

func TestSchemaRejections(t *testing.T) {
	empty := NewImage()
	im := applyAll(t, empty, registration(empty, "", "a", "x"))
	im = applyAll(t, im, registration(im, "", "b", "y", SchemaReference{"r", "a", 1}))
	imported := func(id, version int32, text string) Command {
		cmd := registration(im, "", "a", text)
		cmd.Schema.ID, cmd.Version = id, version
		return cmd
	}
	collision := registration(im, "", "c", "z")
	collision.Schema.GUID = im.Schema("", 1).GUID
	for name, c := range map[string]struct {
		cmd  Command
		want error
	}{
		"checked too early":     {registration(empty, "", "a", "z"), ErrSubjectChanged},
		"another subject":       {registration(empty, "", "c", "z"), nil},
		"unknown tenant":        {registration(im, "other", "a", "z"), ErrUnknownTenant},
		"referenced":            {&DeleteSchemas{Seen: im.SubjectRevision("", "a")}, ErrSchemaReferenced},
		"id with other content": {imported(2, 5, "z"), ErrSchemaConflict},
		"version that is taken": {imported(9, 1, "z"), ErrSchemaConflict},
		"GUID of other content": {collision, ErrSchemaConflict},
		"import":                {imported(9, 5, "z"), nil},
	} {
		if err := rejection(t, im, c.cmd); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAnImportMarksItsSchemaFromLevel5(t *testing.T) {
	for _, level := range []uint16{ComparisonLevel, IntegrityLevel} {
		im := NewImage()
		im.featureLevel = level
		im = applyAll(t, im, registration(im, "", "a", "x"))
		im = applyAll(t, im, registration(im, "", "b", "y"))
		im = applyAll(t, im, registration(im, "", "c", "z"))
		imported := func(subject, text string, id int32) Command {
			cmd := registration(im, "", subject, text)
			cmd.Schema.ID, cmd.Version = id, 1
			return cmd
		}
		marks := level == IntegrityLevel
		for _, conflict := range []Command{imported("c", "other", 3), imported("c", "x", 1)} {
			if err := rejection(t, im, conflict); !errors.Is(err, ErrSchemaConflict) {
				t.Errorf("level %d: %+v: %v", level, conflict, err)
			}
		}
		if _, added := im.SchemaBytes("", imported("a", "x", 1)); added != 0 || marks != (rejection(t, im, imported("a", "x", 1)) == nil) {
			t.Errorf("level %d: a repeated version adds %d bytes, or has the wrong outcome", level, added)
		}
		if marks {
			im = applyAll(t, im, imported("a", "x", 1))
		}
		im = applyAll(t, im, imported("d", "y", 2), imported("e", "new", 4))
		im = applyAll(t, im, registration(im, "", "f", "doomed"))
		im = applyAll(t, im, &DeleteSchemas{Seen: im.SubjectRevision("", "f"), Permanent: true})
		im = applyAll(t, im, imported("g", "successor", 5), imported("h", "later", 6))
		streamAndBack(t, im)
		for id := int32(1); id <= 6; id++ {
			if s := im.Schema("", id); s.Imported != (marks && id != 3) || s.Reused != (marks && id == 5) {
				t.Errorf("level %d: %+v", level, s)
			}
		}
	}
}

// The lost entries may have assigned ids in a registry that the image knows, or in one that it does not.
func TestRollbackSkipsSchemaIDs(t *testing.T) {
	empty := NewImage()
	for _, im := range []*Image{empty, applyAll(t, empty, registration(empty, "", "a", "x"))} {
		im = AfterRollback(im, clockOrigin.Add(365*24*time.Hour))
		_, result, err := Apply(im, im.Index()+1, 1, registration(im, "", "b", "y"))
		if err != nil || result.Schema.ID < epochMargin {
			t.Errorf("after a rollback: %+v, %v", result.Schema, err)
		}
	}
}
