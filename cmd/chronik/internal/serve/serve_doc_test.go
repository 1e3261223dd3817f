package serve

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table of flags in the manual")

// TestServeFlagsInDocs compares the manual's table of flags with those that `chronik serve` accepts.
func TestServeFlagsInDocs(t *testing.T) {
	const path, begin, end = "../../../../docs/reference/configuration.md", "<!-- serve-flags:begin -->\n", "<!-- serve-flags:end -->"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, begins := strings.Cut(string(page), begin)
	have, tail, ends := strings.Cut(rest, end)
	if !begins || !ends {
		t.Fatalf("%s has no part between %q and %q", path, begin, end)
	}
	want := "\n" + serveFlagsTable() + "\n"
	if *update {
		if err := os.WriteFile(path, []byte(head+begin+want+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if have != want {
		t.Errorf("the flags in %s are out of date: run `go test ./cmd/chronik/internal/serve -run InDocs -update`\n%s", path, want)
	}
}

func serveFlagsTable() string {
	var table strings.Builder
	table.WriteString("| Flag | Meaning |\n| --- | --- |\n")
	for _, f := range allFlags() {
		usage, help := "--"+f.Name, f.Help
		if f.PlaceHolder != "" {
			usage += " " + f.PlaceHolder
		}
		if f.Default != "" && !strings.Contains(help, "Default") {
			help += " Default: " + f.Default + "."
		}
		fmt.Fprintf(&table, "| `%s` | %s |\n", usage, strings.ReplaceAll(help, "|", `\|`))
	}
	return table.String()
}
