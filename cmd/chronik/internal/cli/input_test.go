package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestProduceSendsWhatTheTopicTakes(t *testing.T) {
	_, flags := node(t)
	ok(t, "", append([]string{"topic", "create", "large", "-c", "max.message.bytes=3000000"}, flags...)...)
	ok(t, strings.Repeat("x", 2_000_000), append([]string{"produce", "large", "--input", "whole"}, flags...)...)
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestCommandsDoNoMoreThanWasMeant(t *testing.T) {
	_, flags := node(t)
	try := func(stdout io.Writer, args ...string) (int, string) {
		var said strings.Builder
		return run(t.Context(), append(args, flags...), strings.NewReader(""), stdout, &said), said.String()
	}
	if code, said := try(fullDisk{}, "user", "create", "alice"); code != 1 || !strings.Contains(said, "output is lost") {
		t.Errorf("a password that cannot be shown: exit code %d, %s", code, said)
	}
	for name, why := range map[string]string{"ali*": "no wildcards", "alice ": "white space"} {
		if code, said := try(io.Discard, "acl", "create", name, "read", "--deny", "--topic", "a"); code != 2 || !strings.Contains(said, why) {
			t.Errorf("a DENY that matches no user: exit code %d, %s", code, said)
		}
	}
	ok(t, "", append([]string{"acl", "create", "alice", "read", "--topic", "a", "--topic", "b"}, flags...)...)
	for _, args := range [][]string{
		{"topic", "delete", "a", "--tenant", ""}, {"acl", "delete", "alice", "--all", "--topic", ""}, {"acl", "delete", "", "--all"},
		{"quota", "set", "alice", "--client-id", "", "--producer-byte-rate", "5"}, {"quota", "delete", "", "--client-id", "c"},
	} {
		if code, said := try(io.Discard, args...); code != 2 || !strings.Contains(said, "is empty") {
			t.Errorf("%q: exit code %d, %s", args, code, said)
		}
	}
	if said := ok(t, "", append([]string{"acl", "delete", "alice", "--all", "--topic", "a"}, flags...)...); said != "Deleted 1.\n" {
		t.Errorf("--all with --topic: %q", said)
	}
}

func TestConcurrentProfileChangesAreAllKept(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", home)
	target := filepath.Join(home, "linked.yaml")
	if err := errors.Join(os.WriteFile(target, nil, 0o600), os.Mkdir(filepath.Join(home, "chronik"), 0o700),
		os.Symlink(target, filepath.Join(home, "chronik", "profiles.yaml"))); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range 5 {
		all.Go(func() {
			run(t.Context(), []string{"profile", "create", fmt.Sprint("p", i), "-b", "node:9092"}, nil, io.Discard, io.Discard)
		})
	}
	all.Wait()
	if text, err := os.ReadFile(target); strings.Count(string(text), "node:9092") != 5 {
		t.Errorf("%s, %v", text, err)
	}
}

func TestThePasswordIsReadOnceAndLeavesTheRecords(t *testing.T) {
	_, flags := node(t)
	ok(t, "a long password\n", append([]string{"user", "create", "root", "--super", "--new-password-file", "-"}, flags...)...)
	login := append([]string{"--user", "root", "--password-file", "-"}, flags...)
	ok(t, "a long password\n1\n2\n", append([]string{"produce", "t"}, login...)...)
	if got := ok(t, "", append([]string{"consume", "t"}, flags...)...); got != "1\n2\n" {
		t.Errorf("the topic has %q", got)
	}
	ok(t, "", append([]string{"user", "promote", "gone"}, flags...)...) // it has no password, so it is of no help
	var said strings.Builder
	run(t.Context(), append([]string{"user", "delete", "root"}, flags...), nil, io.Discard, &said)
	if !strings.Contains(said.String(), "no super user is left") {
		t.Errorf("deleting the last super user: %q", said.String())
	}
}
