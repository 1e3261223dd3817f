package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// onTerminal runs a command with a terminal as all three streams, and returns what the terminal received.
func onTerminal(t *testing.T, typed string, args ...string) (code int, shown string) {
	t.Helper()
	keyboard, screen := terminal(t)
	received := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(keyboard) // it fails when the screen closes
		received <- all
	}()
	fmt.Fprint(keyboard, typed)
	code = run(t.Context(), args, screen, screen, screen)
	screen.Close()
	return code, strings.ReplaceAll(string(<-received), "\r\n", "\n")
}

func TestDestructiveCommandsAskOnATerminal(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	for _, c := range []struct {
		typed   string
		flag    []string
		deleted bool
	}{{"\n", nil, false}, {"no\n", nil, false}, {"\x04", nil, false}, {"Y\n", nil, true}, {"", []string{"--yes"}, true}} {
		command(t, "", with("topic", "create", "t")...)
		code, shown := onTerminal(t, c.typed, append(with("topic", "delete", "t"), c.flag...)...)
		asked := strings.Contains(shown, "on cluster ") && strings.Contains(shown, flags[1]+"? [y/N]")
		gone := command(t, "", with("topic", "describe", "t")...).code != 0
		if gone != c.deleted || (code == 0) != c.deleted || asked != (c.flag == nil) {
			t.Errorf("%+v: exit code %d, deleted %v: %s", c, code, gone, shown)
		}
	}
}

func TestIrreversibleFlagsAskOnATerminal(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	ok(t, "", with("topic", "create", "t")...)
	ok(t, "", with("user", "create", "u")...)
	for _, args := range [][]string{
		{"topic", "alter", "t", "--partitions", "40"}, {"topic", "alter", "t", "--replication-factor", "1"},
		{"topic", "alter", "t", "-c", "retention.ms=7"}, {"topic", "alter", "t", "--delete", "retention.bytes"},
		{"user", "password", "u", "--revoke"}, {"security", "observe"},
	} {
		if code, shown := onTerminal(t, "n\n", with(args...)...); code != 1 || !strings.Contains(shown, "not confirmed") {
			t.Errorf("%q: exit code %d: %s", args, code, shown)
		}
	}
	if code, shown := onTerminal(t, "", with("topic", "alter", "t", "--set", "segment.ms=1000000")...); code != 0 {
		t.Errorf("a config change: exit code %d: %s", code, shown)
	}
}

// TestEveryCommandThatDeletesIsDestructive walks the commands, so that a new one cannot forget to ask.
func TestEveryCommandThatDeletesIsDestructive(t *testing.T) {
	verbs := []string{"delete", "delete-records", "remove", "reset", "abort", "upgrade"}
	checked := 0
	for _, leaf := range newParser(&cli{}, io.Discard, io.Discard).Model.Leaves(false) {
		if leaf.Type != kong.CommandNode || !slices.Contains(verbs, leaf.Name) || leaf.Parent.Name == "profile" {
			continue
		}
		if _, asks := leaf.Target.Addr().Interface().(client.Destructive); !asks {
			t.Errorf("%s %s does not ask for confirmation", leaf.Parent.Name, leaf.Name)
		}
		checked++
	}
	if checked < 10 {
		t.Errorf("only %d commands were checked", checked)
	}
}

func TestUserTextCannotControlATerminal(t *testing.T) {
	_, flags := node(t)
	with := func(args ...string) []string { return append(args, flags...) }
	const hostile = "a\x1b]0;title\x07\u009b2J\u202e\nFORGED"
	ok(t, hostile, with("produce", "t", "--input", "whole", "-H", hostile+"="+hostile)...)
	ok(t, "", with("consume", "t", "--group", hostile)...)
	for _, args := range [][]string{{"consume", "t", "-v", "-H"}, {"consume", "t", "--json"}, {"group", "list"}, {"group", "describe", hostile}} {
		code, shown := onTerminal(t, "", with(args...)...)
		if code != 0 || !strings.Contains(shown, "FORGED") || strings.ContainsAny(shown, "\x1b\x07\u009b\u202e") || strings.Contains(shown, "\nFORGED") {
			t.Errorf("%q: exit code %d: %q", args, code, shown)
		}
	}
	if got := ok(t, "", with("consume", "t")...); got != hostile+"\n" {
		t.Errorf("a pipe got %q", got)
	}
}
