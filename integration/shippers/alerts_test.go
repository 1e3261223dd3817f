package shippers

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/integration/fleet"
)

func (r rig) ship(topic string, documents ...string) {
	r.Helper()
	var body strings.Builder
	for _, d := range documents {
		body.WriteString(ndjson(`{"create":{}}`, d))
	}
	var response struct{ Errors bool }
	if err := decode(r.Context(), r.node, "POST /"+topic+"/_bulk?refresh", body.String(), &response); err != nil || response.Errors {
		r.Fatalf("%+v, %v", response, err)
	}
}

func TestElastAlert(t *testing.T) {
	r := newRig(t)
	line := func(age time.Duration, level, host string) string {
		return fmt.Sprintf(`{"@timestamp":%q,"level":%q,"host":%q}`, time.Now().Add(-age).UTC().Format(time.RFC3339), level, host)
	}
	r.ship("logs", line(time.Hour, "info", "old-1"), line(2*time.Hour, "info", "old-2"))
	if err := os.Mkdir(filepath.Join(r.dir, "rules"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, rule := range map[string]string{
		"any":       "filter: [{query: {query_string: {query: 'level:fatal'}}}]",
		"frequency": "num_events: 3\ntimeframe: {minutes: 5}\nfilter: [{term: {level: error}}]",
		"new_term":  "fields: [host]\nterms_window_size: {days: 1}",
	} {
		r.write("rules/"+name+".yaml", fmt.Sprintf("name: %s\ntype: %[1]s\nindex: logs\nalert: [command]\ncommand: ['true']\n%s\n", name, rule))
	}
	host, port, _ := strings.Cut(r.node.HTTP, ":")
	config := r.write("config.yaml", fmt.Sprintf("rules_folder: %s/rules\nes_host: %s\nes_port: %s\nwriteback_index: elastalert\n"+
		"run_every: {seconds: 2}\nbuffer_time: {minutes: 5}\n", r.dir, host, port))
	r.run(installed("elastalert/bin/elastalert-create-index"), "--config", config)
	r.launch(installed("elastalert/bin/elastalert"), "--config", config, "--verbose")
	ctx := within(t, 2*time.Minute)
	err := fleet.Eventually(ctx, func() error { // until it has read the terms that exist, and has run a rule
		var runs struct{ Count int }
		err := decode(ctx, r.node, "GET /elastalert_status/_count", "", &runs)
		if err == nil && runs.Count == 0 {
			err = errors.New("no rule has run")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	r.ship("logs", line(0, "fatal", "old-1"), line(0, "error", "old-2"), line(0, "error", "old-2"), line(0, "error", "new-1"))
	for _, rule := range []string{"any", "frequency", "new_term"} {
		finds(t, r.node, "elastalert", "alert_sent:true AND rule_name:"+rule, 1)
	}
	var alerts json.RawMessage // its mapping disables match_body, so that cannot be searched
	err = decode(ctx, r.node, "GET /elastalert/_search?q=rule_name:new_term", "", &alerts)
	if err != nil || !strings.Contains(string(alerts), `"new-1"`) {
		t.Errorf("the alert does not name the new host: %s, %v", alerts, err)
	}
	finds(t, r.node, "elastalert_error", "*", 0)
}

// This follows docs/search/alerts.md. It takes over a minute, because searches are evaluated once a minute.
func TestPrometheusFiresThroughAFailover(t *testing.T) {
	needTools(t)
	f := start(t, 3)
	r := rig{t, f.Node(1), "http://" + f.Node(1).HTTP, t.TempDir()}
	r.ship("logs", `{"level":"info"}`)
	r.run(binary, "saved-search", "save", "errors", "logs", "level:error", "--window", "5m", "--http", r.url)
	rules := r.write("errors.rules.yml", r.run(binary, "saved-search", "rule", "errors", "--http", r.url))
	address, err := fleet.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	config := r.write("prometheus.yml", fmt.Sprintf("global: {scrape_interval: 2s, evaluation_interval: 1s}\nrule_files: [%q]\n"+
		"scrape_configs: [{job_name: chronik, static_configs: [{targets: [%q, %q, %q]}]}]\n",
		rules, f.Node(1).HTTP, f.Node(2).HTTP, f.Node(3).HTTP))
	r.launch(installed("../integration/prometheus/usr/bin/prometheus"), "--config.file", config,
		"--storage.tsdb.path", filepath.Join(r.dir, "tsdb"), "--web.listen-address", address)
	// await returns the instance label of the one series that a query has with a value.
	await := func(query, value string) (instance string) {
		t.Helper()
		ctx := within(t, 2*time.Minute)
		err := fleet.Eventually(ctx, func() error {
			var got struct {
				Data struct {
					Result []struct {
						Metric map[string]string
						Value  [2]any
					}
				}
			}
			err := decode(ctx, &fleet.Node{HTTP: address}, "GET /api/v1/query?query="+url.QueryEscape(query), "", &got)
			if series := got.Data.Result; err != nil || len(series) != 1 || series[0].Value[1] != value {
				return fmt.Errorf("%+v, %v", series, err)
			}
			instance = got.Data.Result[0].Metric["instance"]
			return nil
		})
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		return instance
	}
	const matches, firing = `chronik_saved_search_matches{search="errors"}`, `ALERTS{alertname="SavedSearchMatches",alertstate="firing"}`
	evaluator := await(matches, "0")
	await("absent("+firing+")", "1")
	r.ship("logs", `{"level":"error"}`, `{"level":"error"}`, `{"level":"error","@timestamp":"2020-01-01T00:00:00Z"}`)
	await(matches, "2")
	await(firing, "1")
	since := time.Now()
	victim := f.Nodes()[slices.IndexFunc(f.Nodes(), func(n *fleet.Node) bool { return n.HTTP == evaluator })]
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	await(fmt.Sprintf(`chronik_saved_search_matches{instance!=%q}`, evaluator), "2")
	await(fmt.Sprintf("max(ALERTS_FOR_STATE{alertname=%q}) <= bool %d", "SavedSearchMatches", since.Unix()), "1") // it never resolved

	r.run(binary, "topic", "delete", "logs", "--http", "http://"+f.Others(victim.ID)[0].HTTP)
	await(`chronik_saved_search_failed{search="errors"}`, "1")
	await("absent("+matches+")", "1")
}
