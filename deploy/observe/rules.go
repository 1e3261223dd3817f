package observe

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

const runbooks = "https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/"

var (
	duration = regexp.MustCompile(`seconds\(\d+[smh]\)|\b\d+[smh]\b`)
	label    = regexp.MustCompile(`\b(JOB|INSTANCE|TOPIC|GROUP|LISTENER)\b`)
)

// Rules returns the Prometheus rules file, with all durations divided by faster. Only drills use a value other than 1.
func Rules(faster int) []byte {
	out := []byte("# Written from deploy/observe. See docs/operate/monitoring.md.\ngroups:\n  - name: chronik\n    rules:\n")
	for _, a := range Alerts {
		summary := label.ReplaceAllStringFunc(a.Summary, func(name string) string { return "{{ $labels." + strings.ToLower(name) + " }}" })
		out = fmt.Appendf(out, `      - alert: %s
        expr: >-
          %s
        for: %v
        labels:
          severity: %s
        annotations:
          summary: %q
          runbook_url: %s
`, a.Name, hasten(a.Expr, faster), model.Duration(a.For/time.Duration(faster)), a.Severity, summary, runbooks+a.Name+".md")
	}
	return out
}

func hasten(expr string, faster int) string {
	return duration.ReplaceAllStringFunc(expr, func(text string) string {
		text, asNumber := strings.CutPrefix(strings.TrimSuffix(text, ")"), "seconds(")
		d, _ := time.ParseDuration(text) // the pattern matches only valid durations
		d /= time.Duration(faster)
		if asNumber {
			return fmt.Sprint(d.Seconds())
		}
		return model.Duration(d).String()
	})
}
