package elastic

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestRoleDescriptors(t *testing.T) {
	for role, want := range map[string]string{ // a scope, or ! and part of the error
		`{"cluster":["monitor"],"run_as":[],"metadata":{"a":1}}`:                         "monitor",
		`{"indices":[{"names":["b*","a"],"privileges":["read","view_index_metadata"]}]}`: "read:a read:b*",
		`{"index":[{"names":"a","privileges":["read"]}],"cluster":["monitor"]}`:          "monitor read:a",
		`{}`: "!nothing", `null`: "!nothing", `7`: "!object", `{"cluster":["all"]}`: "![all]",
		`{"indices":[{"names":["a"],"privileges":["read","write"]}]}`:             "![write]",
		`{"indices":[{"names":["a"],"privileges":["view_index_metadata"]}]}`:      "![read]",
		`{"indices":[{"privileges":["read"]}]}`:                                   "![names]",
		`{"indices":[{"names":["a"],"privileges":["read"],"query":"{}"}]}`:        "![query]",
		`{"indices":[{"names":["a"],"privileges":["read"],"field_security":{}}]}`: "![field_security]",
		`{"indices":[{"names":["/a.*/"],"privileges":["read"]}]}`:                 "!no topic",
	} {
		scope, err := scopeOf(map[string]json.RawMessage{"r": json.RawMessage(role)})
		if part, fails := strings.CutPrefix(want, "!"); fails {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %q, %v", role, scope, err)
			}
			continue
		}
		back, _ := scopeOf(map[string]json.RawMessage{"r": marshal(descriptorsOf(scope)["scope"])})
		if string(scope) != want || back != scope {
			t.Errorf("%s: %q, %v; listed as %q", role, scope, err, back)
		}
	}
}

// A read-only key may use other methods than GET and HEAD only on these endpoints.
func TestEndpointsOfReadOnlyKeys(t *testing.T) {
	harmless := []string{"search", "count", "msearch", "field_caps", "scroll", "pit", "mget", "refresh", "validate", "cat", "parse"}
	for _, e := range endpoints {
		for method := range strings.FieldsSeq(e.methods) {
			if want := strings.Contains(reads, method) || slices.Contains(harmless, e.name); e.onlyReads(method) != want {
				t.Errorf("%s %s: allowed %v", method, e.path, !want)
			}
		}
	}
}
