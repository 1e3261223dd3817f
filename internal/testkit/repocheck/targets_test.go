package repocheck

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestPagesNameTargetsThatExist checks the make targets in the docs. CI runs few of them, so no other test would notice
// a missing one.
func TestPagesNameTargetsThatExist(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	named, err := exec.CommandContext(t.Context(), "grep", "-roE", "--include=*.md", "`make [a-z][a-z-]*", "../../../README.md", "../../../CONTRIBUTING.md", "../../../docs").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(named)) {
		if page, target, _ := strings.Cut(strings.TrimSpace(line), ":`make "); !strings.Contains(string(makefile), "\n"+target+":") {
			t.Errorf("%s names `make %s`, which the Makefile lacks", page, target)
		}
	}
}
