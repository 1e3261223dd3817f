package drills

import (
	"context"
	"encoding/json"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-stream/chronik/deploy/observe"
)

// TestQueries runs every query against the Prometheus of a healthy cluster with a producer, a group, searches and a
// mirror topic.
func TestQueries(t *testing.T) {
	t.Parallel()
	s := startSite(t, binary, 0)
	s.run("chronik topic create $TOPIC --partitions 3 --replication-factor 3 -c search.enable=true")
	s.load(20)
	s.mirror()
	s.oweDeadLetters()          // only a group that owes some has a series
	s.rejectRecords("careless") // and so for lost jobs
	s.repeat(time.Second, func(context.Context) {
		_, _ = s.try("chronik search $TOPIC; chronik consume $TOPIC --group billing -n 100") // if they never work, series are missing
	})
	for _, d := range observe.Dashboards {
		s.showsSeries(d)
	}
	for _, a := range observe.Alerts { // a whole rule returns a series only in its drill
		for _, metric := range regexp.MustCompile(`\b(up|chronik_\w+)\b(\{.*?\})?`).FindAllString(a.Expr, -1) {
			s.prometheus.await(t, metric)
		}
	}
	s.prometheus.awaitSilence(t, "Chronik(No|Partition|Below|Under|Directory|Records|Mirror|Certificate|Handler).*") // the others depend on this machine's disk and pace

	const released = `chronik_search_chunks_pruned counter metrics should have "_total" suffix
chronik_search_chunks_visited counter metrics should have "_total" suffix
`
	s.prometheus.await(t, "chronik_search_chunks_pruned_total == chronik_search_chunks_pruned")
	for _, n := range s.Nodes() {
		resp, err := web.Get("http://" + n.HTTP + "/metrics")
		must(t, err)
		defer resp.Body.Close()
		check := exec.CommandContext(s.bounded(), program(t, "promtool"), "check", "metrics")
		check.Stdin = resp.Body
		if out, err := check.CombinedOutput(); string(out) != released {
			t.Errorf("promtool check metrics of node %d may object to two released names only: %v\n%s", n.ID, err, out)
		}
	}
}

// showsSeries runs each panel's query as Grafana would, and checks for the labels that its legend names.
func (s *site) showsSeries(d observe.Dashboard) {
	var file struct {
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	text, err := d.JSON()
	must(s.t, err)
	must(s.t, json.Unmarshal(text, &file))
	if len(file.Panels) == 0 {
		s.t.Errorf("%s has no panels", d.Title)
	}
	for _, p := range file.Panels {
		q := p.Targets[0]
		labels := s.prometheus.await(s.t, strings.NewReplacer("$job", "chronik", "$__rate_interval", "30s").Replace(q.Expr))
		for _, named := range regexp.MustCompile(`\{\{(\w+)\}\}`).FindAllStringSubmatch(q.LegendFormat, -1) {
			if labels[named[1]] == "" && named[1] != "tenant" { // the default tenant has no name
				s.t.Errorf("%s returns no label %s", q.Expr, named[1])
			}
		}
	}
}
