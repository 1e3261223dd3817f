package schemaregistry

import (
	"testing"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// TestSchemasOfThePreviousReleaseKeepTheirIDs stores schemas with the fingerprints of feature level 4.
func TestSchemasOfThePreviousReleaseKeepTheirIDs(t *testing.T) {
	const (
		proto3   = `syntax = "proto3"; `
		siblings = "message A {} message B {} }"
		mapFirst = proto3 + "message M { map<string, string> m = 1; " + siblings
		mapLast  = proto3 + "message M { message A {} message B {} map<string, string> m = 1; }"
		explicit = proto3 + "message M { repeated MEntry m = 1; " +
			"message MEntry { option map_entry = true; string key = 1; string value = 2; } " + siblings
	)
	r, meta, _ := registryWithOrder(t)
	propose := func(cmd raftmeta.Command) {
		if _, err := meta.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	request := func(subject, text string, normalize bool) Request {
		q := requestOf(t, subject, text, `"schemaType":"PROTOBUF"`)
		q.Normalize = normalize
		return q
	}
	// Release 0.3 stored other fingerprints for Protobuf.
	cmd, err := r.planNew(t.Context(), r.view(""), new(request("old", mapFirst, false)), registering)
	if err != nil {
		t.Fatal(err)
	}
	old := cmd.(*raftmeta.RegisterSchema)
	old.Schema.Exact, old.Schema.Normal = digest("exact"), digest("normal")
	propose(old)
	for i, step := range []struct {
		subject, text string
		normalize     bool
		id            int32
	}{
		{"old", mapFirst, false, 2},
		{"old", mapLast, false, 2},
		{"old", explicit, true, 2},
		{"other", mapFirst, false, 2},
		{"old", explicit, false, 3}, // it numbers A and B differently
		{"third", explicit, false, 3},
		{"third", explicit, true, 4},
		{"fourth", mapLast, false, 4},
	} {
		got, err := r.Register(t.Context(), request(step.subject, step.text, step.normalize))
		if err != nil || got.ID != step.id {
			t.Fatalf("step %d: %+v, %v; want id %d", i, got.Schema, err, step.id)
		}
	}
}

func TestLookupsIgnoreThePrinting(t *testing.T) {
	r, _, _ := registryWithOrder(t)
	request := func(text string) Request { return requestOf(t, "j", text, `"schemaType":"JSON"`) }
	if _, err := r.Register(t.Context(), request(`{"type":"number","maximum":1e3}`)); err != nil {
		t.Fatal(err)
	}
	for text, found := range map[string]bool{
		`{"type":"number","maximum":1E+3}`: true, `{"maximum":1000,"type":"number"}`: true, `{"maximum":1000}`: false,
	} {
		if _, err := r.Lookup(t.Context(), r.view(""), request(text), false); found && err != nil ||
			!found && !confluent.Is(err, confluent.SchemaNotFound) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
