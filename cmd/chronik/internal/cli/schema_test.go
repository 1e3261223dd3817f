package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestSchemasMoveWithTheirRecords goes through the commands on one node, and then to another.
func TestSchemasMoveWithTheirRecords(t *testing.T) {
	_, first := node(t)
	_, second := node(t)
	on := func(flags []string, stdin, line, want string) string {
		t.Helper()
		r := command(t, stdin, append(strings.Fields(line), flags...)...)
		if !strings.Contains(r.stdout+r.stderr, want) {
			t.Fatalf("chronik %s: want %q, got %s%s", line, want, r.stdout, r.stderr)
		}
		return r.stdout
	}
	const key = `{"type":"record","name":"Key","fields":[{"name":"id","type":"int"}]}`
	const order = `syntax = "proto3"; import "item.proto"; message Other {} message Order { Item item = 1; int32 n = 2; }`
	const text = "{\"id\":7} {\"item\":{\"name\":\"tea\"},\"n\":0}\n"
	on(first, `syntax = "proto3"; message Item { string name = 1; }`, "schema register z/item -", "version 1 of z/item, with id 1")
	on(first, order, "schema register t-value -", "not listed under references")
	on(first, order, "schema register t-value - --reference item.proto=z/item", "with id 2")
	on(first, key, "schema register t-key -", "with id 3")
	on(first, `"int"`, "schema check t-key -", "TYPE_MISMATCH")
	on(first, "", "schema config t-key --compatibility none", "NONE")
	on(first, `"int"`, "schema register t-key -", "version 2")
	on(first, "", "schema delete t-key 2", "Deleted version 2")
	on(first, "", "schema get t-key", `"name": "Key"`)
	on(first, "", "topic create t --config search.enable=true", "")
	const produce = "produce t --schema t-value --message Order --key-schema t-key@1 --key-separator |"
	on(first, `{"id":"x"}|{}`, produce, `line 1: the key does not match t-key@1: field id: "x" is not a valid int`)
	on(first, `{"id":7}|{"item":{"name":"tea"}}`, produce, "Produced 1 record")
	on(first, "", "search t _key.id:7", `"name":"tea"`)
	on(first, "", "consume t", "\x00\x00\x00\x00\x02")

	on(second, on(first, "", "consume t --json", ""), "produce t --input json", "Produced 1 record")
	on(second, "", "consume t --decode", "schema 2 is not in the registry")
	export := on(first, "", "schema export", "")
	for range 2 {
		on(second, export, "schema import -", "Imported and verified 4 versions")
	}
	on(second, "", "schema export", export)
	on(second, "", "schema config", "READWRITE")
	on(second, "", `consume t --decode --format %k\x20%v\n`, text)

	// These keys have eight bytes, like a 64-bit number, so only their subject shows that they have a schema.
	for topic, doubted := range map[string]bool{"t": false, "u": true} {
		on(first, `{"id":9000}|v`, "produce "+topic+" --key-schema t-key@1 --key-separator |", "Produced 1 record")
		r := command(t, "", append([]string{"consume", topic, "--decode", "--format", "%k"}, first...)...)
		if !strings.Contains(r.stdout, `{"id":9000}`) || strings.Contains(r.stderr, "may be binary data") != doubted {
			t.Errorf("consume %s: %s%s", topic, r.stdout, r.stderr)
		}
	}

	// An import continues after a rejected version, and does not change the existing version in its place.
	const partial = `{"schemas":[{"subject":":.staging:a","version":1,"id":1,"schema":"\"long\""},
		{"subject":"bad","version":1,"id":20,"schema":"nonsense"},
		{"subject":"t-key","version":1,"id":21,"schema":"\"long\"","deleted":true},
		{"subject":"uses","version":1,"id":22,"schema":"\"Key\"",
			"references":[{"name":"Key","subject":"t-key","version":1}]},
		{"subject":"latest","version":1,"id":24,"schema":"\"Key\"","references":[{"name":"Key","subject":"t-key","version":-1}]},
		{"subject":"qualified","version":1,"id":25,"schema":"\"Key\"","references":[{"name":"Key","subject":":.:t-key","version":1}]},
		{"subject":"good","version":1,"id":23,"schema":"\"float\""}],"configs":{"good":{"compatibility":"FULL"}}}`
	r := command(t, partial, append([]string{"schema", "import", "-"}, second...)...)
	for _, want := range []string{
		"left out 1 subject: :.staging:a", "1 of 6 versions, with 5 failures", "version 1 of bad: Invalid schema",
		"version 1 of t-key: Overwrite", "version 1 of uses: not copied", "of latest: not copied", "of qualified: not copied",
	} {
		if r.code != 1 || !strings.Contains(r.stderr, want) {
			t.Errorf("import: exit code %d and %s, want 1 and %q", r.code, r.stderr, want)
		}
	}
	on(second, "", "schema get --id 23", "float")
	on(second, "", "schema config good", "FULL")
	on(second, "", "schema get t-key", `"name": "Key"`)
	on(second, "", "schema config", "READWRITE")

	const taken = `{"schemas":[{"subject":"x","version":1,"id":23,"schema":"\"long\""}]}`
	for _, step := range [][3]string{
		{taken, "schema import -", "id 23 is a schema of good here"},
		{`{"schemas":[],"configs":{"good":{"compatibility":"NONE"}}}`, "schema import -", "good changes from FULL to NONE"},
		{`{"schemas":[],"configs":{"good":{"alias":"x"}}}`, "schema import -", `alias of good is not supported`},
		{`{"schemas":[],"modes":{"good":"READONLY"}}`, "schema import -", "mode READONLY of good is not imported"},
		{"", "schema config good --mode readonly", "READONLY"},
		{`"int"`, "schema register good -", "`chronik schema config --mode readwrite -- 'good'`"},
		{"", "schema config good --mode readwrite", "READWRITE"},
		{"", "schema delete good", "Deleted"},
		{partial, "schema import -", "version 1 of good: not copied: it is soft-deleted here"},
		{"", "schema import localhost:8081", "begins with http://"},
		{"", "schema config --mode import", "sets it by itself"},
		{`"int"`, "schema check typo -", "typo has no versions"},
		{" ", "schema register x -", "file is empty"},
		{`"Other"`, "schema register x -", "--reference"},
		{`"Other"`, "schema register x - --reference Other=none", "version latest"},
		{"", "schema config --mode readonly", "READONLY"},
		{export, "schema import -", "--mode readwrite` first"},
	} {
		on(second, step[0], step[1], step[2])
	}
}

// TestAnotherRegistryGetsOnlyPublicRequests serves exact URLs, so any other parameter fails.
func TestAnotherRegistryGetsOnlyPublicRequests(t *testing.T) {
	const version = `{"subject":"t-value","version":1,"id":7,"schema":"\"string\""}`
	responses := map[string]string{
		"/subjects?deleted=true":                    `["t-value"]`,
		"/subjects/t-value/versions":                `[1]`,
		"/subjects/t-value/versions?deleted=true":   `[1]`,
		"/subjects/t-value/versions/1?deleted=true": version,
		"/subjects/t-value/versions/-1":             version,
		"/contexts":                                 `["."]`,
		"/subjects/t-value/versions/latest":         version,
		"/schemas/ids/8":                            "none",
		"/schemas/ids/7":                            version,
		"/schemas?aliases=true&latestOnly=true":     `[{"subject":"t-value","aliases":["old"]}]`,
		"/config":                                   `{"compatibilityLevel":"FULL","validateFields":false,"defaultRuleSet":{"domainRules":[]}}`,
		"/config/t-value":                           `{"compatibilityGroup":"major","alias":null}`,
		"/mode":                                     `{"mode":"READWRITE"}`,
		"/mode/t-value":                             `{"mode":"READONLY"}`,
	}
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if responses[r.RequestURI] == "" {
			t.Errorf("unexpected request for %s", r.RequestURI)
		}
		_, _ = io.WriteString(w, responses[r.RequestURI])
	}))
	defer other.Close()
	_, flags := node(t)
	for _, step := range []struct {
		line string
		want []string
	}{
		{"produce t --schema t-value --registry URL", []string{"Produced 1 record"}},
		{"consume t --decode --registry URL", []string{"tea\n"}},
		{"schema import URL", []string{
			"defaultRuleSet of the registry", "compatibilityGroup of t-value", "alias of old", "READONLY of t-value",
			"Imported and verified 1 version",
		}},
		{"schema config", []string{"FULL"}},
	} {
		r := command(t, "tea", append(strings.Fields(strings.ReplaceAll(step.line, "URL", other.URL)), flags...)...)
		for _, want := range step.want {
			if r.code != 0 || !strings.Contains(r.stdout+r.stderr, want) || strings.Contains(r.stderr, "validateFields") {
				t.Errorf("chronik %s: want %q, got %s%s", step.line, want, r.stdout, r.stderr)
			}
		}
	}
}

func TestImportNoticesWhatItsSourceOmits(t *testing.T) {
	const outage = `{"error_code":50001}`
	_, flags := node(t)
	for _, c := range []struct {
		path, body, want string
		code             int
	}{
		{"/subjects", `["t"` + strings.Repeat(`,":.other:t"`, 999) + "]", "exactly 1000 subjects", 1},
		{"/config/t", `{"alias":"u"}`, "t are hidden by its alias u", 1},
		{"/subjects/t/versions/latest", `{"version":2}`, "up to 1, but has version 2", 1},
		{"/schemas/ids/8", `{"schema":"\"int\""}`, "has schema 8, but lists no subject", 0},
		{"/subjects/t/versions/latest", outage, "read the latest version", 1},
		{"/schemas/ids/8", outage, "failed to check whether", 0},
		{"/schemas", outage, "failed to list the source's aliases", 0},
	} {
		responses := map[string]string{
			"/subjects": `["t"]`, "/subjects/t/versions": "[1]", "/subjects/t/versions/1": `{"id":7,"schema":"\"string\""}`,
		}
		responses[c.path] = c.body
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch responses[r.URL.Path] {
			case "":
				http.Error(w, `{"error_code":40401}`, http.StatusNotFound)
			case outage:
				w.WriteHeader(http.StatusInternalServerError)
			}
			_, _ = io.WriteString(w, responses[r.URL.Path])
		}))
		t.Cleanup(other.Close)
		if r := command(t, "", append([]string{"schema", "import", other.URL}, flags...)...); r.code != c.code || !strings.Contains(r.stderr, c.want) {
			t.Errorf("%s: %+v, want exit code %d and %q", c.path, r, c.code, c.want)
		}
	}
}
