package drills

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/deploy/observe"
	"github.com/chronik-stream/chronik/integration/fleet"
)

// faster divides all durations of the rules. A scrape every second represents one every 30 s.
const faster = 30

var web = &http.Client{Timeout: 30 * time.Second}

// prometheus is the address of a server.
type prometheus string

func startPrometheus(t *testing.T, f *fleet.Fleet) prometheus {
	dir := t.TempDir()
	config := fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yml]
scrape_configs:
  - job_name: chronik
    static_configs: [{targets: [%q, %q, %q]}]
`, f.Node(1).HTTP, f.Node(2).HTTP, f.Node(3).HTTP)
	must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), config, 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "rules.yml"), observe.Rules(faster), 0o644))
	address, err := fleet.FreeAddress("127.0.0.1")
	must(t, err)
	p, err := fleet.Launch(exec.Command(program(t, "prometheus"), "--config.file", filepath.Join(dir, "prometheus.yml"),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address), filepath.Join(dir, "log"))
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.LogTail(3))
		}
		must(t, p.Kill())
	})
	return prometheus(address)
}

func (p prometheus) get(path string, data any) error {
	resp, err := web.Get("http://" + string(p) + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s %v", resp.Status, answer.Error, err)
	}
	return nil
}

// series is one series of a query result.
type series struct {
	Metric map[string]string
	Value  [2]any
}

// await waits until a query returns a series whose value is a number, and returns the labels of that.
func (p prometheus) await(t *testing.T, query string) (labels map[string]string) {
	t.Helper()
	await(t, query, func() error {
		var data struct{ Result []series }
		if err := p.get("query?query="+url.QueryEscape(query), &data); err != nil {
			return err
		}
		for _, s := range data.Result {
			if s.Value[1] != "NaN" {
				labels = s.Metric
				return nil
			}
		}
		return fmt.Errorf("no number in %v", data.Result)
	})
	return labels
}

// awaitSilence waits until no alert that matches has been pending or firing for three scrapes, in which all nodes were
// ready. A node that does not respond has no alerts, whatever is wrong with it.
func (p prometheus) awaitSilence(t *testing.T, pattern string) {
	t.Helper()
	p.await(t, fmt.Sprintf(`count(sum_over_time(chronik_ready[3s]) >= 3) == 3 unless on () count_over_time(ALERTS{alertname=~%q}[3s])`, pattern))
}

// alert is a pending or firing alert.
type alert struct {
	State               string
	Labels, Annotations map[string]string
}

func (p prometheus) awaitFiring(t *testing.T, name string) (found alert) {
	t.Helper()
	await(t, name+" to fire", func() error {
		var data struct{ Alerts []alert }
		if err := p.get("alerts", &data); err != nil {
			return err
		}
		for _, found = range data.Alerts {
			if found.Labels["alertname"] == name && found.State == "firing" {
				return nil
			}
		}
		return fmt.Errorf("there are %v", data.Alerts)
	})
	return found
}
