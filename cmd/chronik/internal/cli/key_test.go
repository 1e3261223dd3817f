package cli

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestKeysOnTheCommandLine has a user create, list and revoke a key.
func TestKeysOnTheCommandLine(t *testing.T) {
	flags, _ := nodeOn(t, t.TempDir())
	var drawn struct{ Password string }
	if err := json.Unmarshal([]byte(ok(t, "", append([]string{"user", "create", "alice", "--json"}, flags...)...)), &drawn); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CHRONIK_PASSWORD", drawn.Password)
	key := func(args ...string) []string {
		return append(append([]string{"key"}, args...), "--user", "alice")
	}
	var made struct{ ID, Encoded string }
	if err := json.Unmarshal([]byte(ok(t, "", key("create", "grafana", "--expires", "30d", "--topic", "logs-*", "--json")...)), &made); err != nil || made.Encoded == "" {
		t.Fatalf("%+v, %v", made, err)
	}
	if got := ok(t, "", key("list")...); !strings.Contains(got, made.ID) || !strings.Contains(got, "grafana") ||
		!strings.Contains(got, "read:logs-*") || strings.Contains(got, "never") {
		t.Errorf("list: %q", got)
	}
	if got := ok(t, "", key("delete", made.ID)...); !strings.Contains(got, made.ID) {
		t.Errorf("delete: %q", got)
	}
	if r := command(t, "", key("delete", made.ID)...); r.code != 1 || !strings.Contains(r.stderr, "no key") {
		t.Errorf("delete again: %d, %q", r.code, r.stderr)
	}
	if r := command(t, "", key("create", "x", "--expires", "soon")...); r.code != 1 || !strings.Contains(r.stderr, "30d") {
		t.Errorf("an odd duration: %d, %q", r.code, r.stderr)
	}
	for _, pattern := range []string{"", "logs?"} {
		if r := command(t, "", key("create", "x", "--topic", pattern)...); r.code != 2 {
			t.Errorf("--topic %q: %d, %q", pattern, r.code, r.stderr)
		}
	}
	if r := command(t, "", "key", "list"); r.code != 2 || !strings.Contains(r.stderr, "--user") {
		t.Errorf("without a user: %d, %q", r.code, r.stderr)
	}
}
