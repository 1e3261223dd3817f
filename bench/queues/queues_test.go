package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/chronik-stream/chronik/integration/fleet"
)

// TestTinyRun keeps the benchmark working. `make test-full` runs it beside Kafka.
func TestTinyRun(t *testing.T) {
	binary, err := fleet.Build(t.Context(), "../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = run(t.Context(), []string{"--bin", binary, "--kafka=false", "--consumers", "2", "--records", "50000", "--pairs", "1"}, &out, t.Output())
	if err != nil || !regexp.MustCompile(`(?s)\| 2 \| Chronik \| [1-9]\d* \|.*busy share consumers \| [1-9]`).MatchString(out.String()) {
		t.Errorf("%v\n%s", err, out.String())
	}
}
