package cli

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

// TestEmptySelectorsInEveryCommand gives each selector of each command the empty value. No node runs, so the command must
// fail before it connects.
func TestEmptySelectorsInEveryCommand(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	rejects := func(args []string, variable string) {
		t.Helper()
		var c cli
		parsed, err := newParser(&c, io.Discard, io.Discard, onlyCommand(args)...).Parse(args)
		if err != nil { // also an error, as for a number
			return
		}
		a := &client.App{Given: map[string]bool{}}
		if err := rejectEmptySelectors(a, parsed, parsed.Selected().Target.Addr().Interface()); err == nil {
			t.Errorf("%s %q is accepted", variable, args)
		}
	}
	for _, leaf := range allCommands().Leaves(true) {
		var words []string
		for node := leaf; node.Parent != nil; node = node.Parent {
			words = append([]string{node.Name}, words...)
		}
		if leaf.Name == "serve" {
			continue
		}
		for _, argument := range leaf.Positional {
			if !slices.Contains(textArguments, argument.Name) {
				rejects(append(slices.Clone(words), slices.Repeat([]string{""}, len(leaf.Positional))...), "")
			}
		}
		words = append(words, slices.Repeat([]string{"1"}, len(leaf.Positional))...)
		for _, flag := range leaf.Flags {
			if slices.Contains(selectors, flag.Name) {
				rejects(append(slices.Clone(words), "--"+flag.Name+"="), "")
			}
			if flag.Group != nil && slices.Contains(selectors, flag.Name) {
				t.Setenv(flag.Envs[0], "")
				rejects(words, flag.Envs[0])
				must(t, os.Unsetenv(flag.Envs[0]))
			}
		}
	}
	for _, args := range [][]string{{"user", "create", "alice", "--super", "--tenant", ""}, {"topic", "list", "-b", ""}} {
		if r := command(t, "", args...); r.code != 2 || !strings.Contains(r.stderr, "is empty") {
			t.Errorf("%q: %+v", args, r)
		}
	}
}
