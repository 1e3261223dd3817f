package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/broker"
)

// TestUsersOnTheCommandLine creates users on an open node, which then requires authentication.
func TestUsersOnTheCommandLine(t *testing.T) {
	dir := t.TempDir()
	flags, stop := nodeOn(t, dir)
	with := func(args ...string) []string { return append(args, flags...) }
	refused := func(want string, args ...string) {
		t.Helper()
		if r := command(t, "", with(args...)...); r.code == 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("chronik %s: exit %d, %q, want %q", strings.Join(args, " "), r.code, r.stderr, want)
		}
	}
	var drawn struct{ User, Password string }
	if err := json.Unmarshal([]byte(ok(t, "", with("user", "create", "alice", "--json")...)), &drawn); err != nil || drawn.User != "alice" || len(drawn.Password) < 24 {
		t.Fatalf("%v %v", drawn.User, err)
	}
	if got := ok(t, "a word of mine\n", with("user", "create", "bob", "--new-password-file", "-")...); strings.Contains(got, "word") {
		t.Errorf("a chosen password is shown: %q", got)
	}
	refused("chronik user password alice", "user", "create", "alice")
	refused("chronik user create carol", "user", "password", "carol")
	refused("must not begin with @ or contain /", "user", "create", "a/b")
	refused("there is no such user", "user", "delete", "carol")
	if got := ok(t, "", with("user", "list")...); !strings.Contains(got, "alice") || !strings.Contains(got, "SCRAM-SHA-256, SCRAM-SHA-512") || !strings.Contains(got, "bob") {
		t.Errorf("list: %q", got)
	}
	stop()
	flags, _ = nodeOn(t, dir, func(o *broker.Options) { o.Security.KafkaAuth = "required" })

	socket := []string{"--bootstrap-server", filepath.Join(dir, broker.LocalSocket)}
	if got := ok(t, "", append([]string{"user", "list"}, socket...)...); !strings.Contains(got, "bob") {
		t.Errorf("list by the socket: %q", got)
	}
	ok(t, "", append([]string{"user", "create", "carol"}, socket...)...)
	refused("--user", "topic", "list", "--timeout", "1s")
	refused("CHRONIK_PASSWORD", "topic", "list", "--user", "alice")
	t.Setenv("CHRONIK_PASSWORD", drawn.Password)
	ok(t, "", with("topic", "create", "t", "--user", "alice")...)
	refused("authentication of bob failed", "topic", "list", "--user", "bob")
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("a word of mine\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := ok(t, "", with("topic", "list", "--user", "bob", "--password-file", file)...); !strings.Contains(got, "t") {
		t.Errorf("topics: %q", got)
	}
	given := func(args ...string) string {
		t.Helper()
		if err := json.Unmarshal([]byte(ok(t, "", with(append([]string{"user", "password", "alice", "--user", "alice", "--json"}, args...)...)...)), &drawn); err != nil {
			t.Fatal(err)
		}
		return drawn.Password
	}
	newer := given("--keep-old", "1h")
	for _, password := range []string{newer, os.Getenv("CHRONIK_PASSWORD")} { // the old one goes on
		t.Setenv("CHRONIK_PASSWORD", password)
		ok(t, "", with("topic", "list", "--user", "alice")...)
	}
	refused("--revoke", "user", "password", "alice", "--user", "alice", "--keep-old", "1h", "--revoke")
	newest := given("--revoke")
	for _, password := range []string{newer, os.Getenv("CHRONIK_PASSWORD")} {
		t.Setenv("CHRONIK_PASSWORD", password)
		refused("authentication of alice failed", "topic", "list", "--user", "alice")
	}
	t.Setenv("CHRONIK_PASSWORD", newest)
	ok(t, "", with("user", "password", "alice", "--user", "alice")...)
	refused("authentication of alice failed", "topic", "list", "--user", "alice")
	ok(t, "", with("user", "delete", "alice", "--user", "bob", "--password-file", file)...)
}
