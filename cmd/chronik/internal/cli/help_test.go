package cli

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
)

func TestOverviewFitsOnOneScreen(t *testing.T) {
	help := ok(t, "", "--help")
	lines := strings.Split(help, "\n")
	if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 }) {
		t.Errorf("it is larger than 80x24:\n%s", help)
	}
	for _, name := range commandNames(allCommands().Node) {
		if !regexp.MustCompile(` ` + name + `[,\n]`).MatchString(help) {
			t.Errorf("%s is missing: give it a section tag", name)
		}
	}
}

// TestEveryCommandHasAnExample parses the examples, also with global flags before each word of the command.
func TestEveryCommandHasAnExample(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("00000000000000000000.log", nil, 0o600); err != nil { // log dump needs its file
		t.Fatal(err)
	}
	parser := newParser(new(cli), io.Discard, io.Discard)
	for _, command := range parser.Model.Leaves(true) {
		if len(examplesOf(command)) == 0 && !strings.Contains(command.Detail, "  chronik "+command.Name) {
			t.Errorf("%s has no line in examples", command.FullPath())
		}
		for _, line := range examplesOf(command) {
			words := strings.Fields(regexp.MustCompile(`^.*?chronik | [|>].*|'.*'`).ReplaceAllStringFunc(line, func(found string) string {
				return map[bool]string{true: "quoted"}[found[0] == '\'']
			}))
			global := []string{"--json"}
			if cmdline.FlagOf(command, "--profile") != nil {
				global = append(global, "-b", "host:1", "--timeout=1s")
			}
			for at := range command.Depth() + 2 {
				args := slices.Concat(words[:at], global, words[at:])
				if parsed, err := parser.Parse(translateSyntax(parser.Model, args)); err != nil || parsed.Selected() != command {
					t.Errorf("%q: %v", args, err)
				}
			}
		}
	}
}

func TestHelpOfACommandStartsWithItsOwn(t *testing.T) {
	help := ok(t, "", "topic", "create", "--help")
	if !regexp.MustCompile(`(?s)^Usage: chronik topic create .*chronik topic create orders.*--if-not-exists.*Global flags.*--json.*--tls-key`).MatchString(help) {
		t.Error(help)
	}
}
