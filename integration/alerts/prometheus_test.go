package alerts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

// A search without a threshold has only its count, which disappears while its evaluations fail.
func TestPrometheusDoesNotResolveASearchThatFails(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.start(1)
	s.log("payments", 0)
	s.chronik("saved-search save errors logs level:error --window 5m")
	rule, err := s.try("saved-search rule errors")
	testutil.Must(t, err)
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "rule.yml"), []byte(rule), 0o600))

	// The values are those of each minute, in promtool's notation. Node b takes over from node a.
	tests := []byte("rule_files: [rule.yml]\ntests:\n")
	for _, c := range []struct {
		name, matchesOfA, matchesOfB, failed string
		fires                                bool
	}{
		{"it has matches", "0x9", "_x10 7x20", "0x30", true},
		{"it has no more matches", "7x9", "_x10 0x20", "0x30", false},
		{"it fails after matches", "0x9", "_x10 7 stale", "0x10 1x19", true},
		{"it fails after no matches", "7x9", "_x10 0 stale", "0x10 1x19", false},
		{"it works again without matches", "7x9", "_x25 0x5", "0x9 1x14 0x5", false},
		{"it is deleted", "0x9", "_x10 7 stale", "0x10 stale", false},
	} {
		want := ""
		if c.fires {
			want = "{labels: '{}', value: 1}"
		}
		tests = fmt.Appendf(tests, `- name: %q
  interval: 1m
  input_series:
  - {series: 'chronik_saved_search_matches{instance="a", tenant="", search="errors"}', values: '%s stale'}
  - {series: 'chronik_saved_search_matches{instance="b", tenant="", search="errors"}', values: '%s'}
  - {series: 'chronik_saved_search_failed{instance="b", tenant="", search="errors"}', values: '%s'}
  promql_expr_test:
  - {expr: 'count(ALERTS{alertname="SavedSearchMatches", alertstate="firing"})', eval_time: 30m, exp_samples: [%s]}
`, c.name, c.matchesOfA, c.matchesOfB, c.failed, want)
	}
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "tests.yml"), tests, 0o600))

	promtool, err := exec.LookPath("promtool")
	if err != nil {
		promtool = "../../.cache/integration/prometheus/usr/bin/promtool" // from integration/setup.sh monitoring
	}
	if out, err := exec.CommandContext(s.bounded(), promtool, "test", "rules", filepath.Join(dir, "tests.yml")).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
