package observe

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
)

var update = flag.Bool("update", false, "write the files that are made from the list")

func TestFilesFollowTheList(t *testing.T) {
	const manual = "../../docs/operate/monitoring.md"
	text, err := os.ReadFile(manual)
	table := regexp.MustCompile(`(?m)^\| alert and runbook .*\n(\|.*\n)+`)
	if err != nil || !table.Match(text) {
		t.Fatalf("%s has no table of alerts: %v", manual, err)
	}
	rows := []byte("| alert and runbook | severity | when | for |\n| --- | --- | --- | --- |\n")
	for _, a := range Alerts {
		rows = fmt.Appendf(rows, "| [%s](../runbooks/%[1]s.md) | %s | %s | %v |\n", a.Name, a.Severity, a.Summary, model.Duration(a.For))
	}
	files := map[string][]byte{manual: table.ReplaceAllLiteral(text, rows), "../prometheus/rules.yml": Rules(1)}
	for _, d := range Dashboards {
		files["../grafana/"+strings.ToLower(d.Title)+".json"], err = d.JSON()
		if err != nil {
			t.Fatal(err)
		}
	}
	for path, want := range files {
		if *update {
			if err := os.WriteFile(path, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is not what the list says (%v): run go test ./deploy/observe -update", path, err)
		}
	}
}
