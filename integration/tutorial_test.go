package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTutorial runs the commands of docs/start/tutorial.md in one shell, and checks their output against the page.
func TestTutorial(t *testing.T) {
	if isReference() {
		t.Skip("the tutorial is about chronik")
	}
	page, err := os.ReadFile(filepath.Join(repoRoot, "docs", "start", "tutorial.md"))
	must(t, err)
	prints := []string{"Controller:  broker", "", `{"errors":false}`, "card declined", "1000", "gateway timeout", "1001 lines", "", ""}
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != len(prints) {
		t.Fatalf("the page has %d blocks, and this test knows %d", len(blocks), len(prints))
	}
	var script strings.Builder
	for i, b := range blocks {
		fmt.Fprintf(&script, "{\n%s} >printed\ncat printed\n", b[1])
		if prints[i] != "" {
			fmt.Fprintf(&script, "grep -qF '%s' printed\n", prints[i])
		}
	}
	home := unpacked(t)
	ownNetwork(t)
	home.enter(t, block{language: "sh", text: "trap 'kill $(jobs -rp) 2>/dev/null || true' EXIT\n" + script.String()})
}
