package savedsearch

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	matches = prometheus.NewDesc("chronik_saved_search_matches",
		"Records that match a saved search in its window. Only the node that evaluates it has this, and only if that succeeded.",
		[]string{"tenant", "search"}, nil)
	failed = prometheus.NewDesc("chronik_saved_search_failed",
		"1 if the last evaluation of a saved search failed or was incomplete. chronik saved-search list says why.",
		[]string{"tenant", "search"}, nil)
	firing = prometheus.NewDesc("chronik_saved_search_firing",
		"Alerts of a saved search that are firing: 0 or 1, or with --by one for each value. A failed evaluation keeps them.",
		[]string{"tenant", "search"}, nil)
)

type collector struct{ s *Service }

// Describe implements prometheus.Collector.
func (collector) Describe(out chan<- *prometheus.Desc) {
	out <- matches
	out <- failed
	out <- firing
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	for key, r := range c.s.current() {
		name, failure := strings.TrimPrefix(key.Name, namePrefix), 1.0
		if r.Count != nil {
			failure = 0
			out <- prometheus.MustNewConstMetric(matches, prometheus.GaugeValue, float64(*r.Count), key.Tenant, name)
		}
		out <- prometheus.MustNewConstMetric(failed, prometheus.GaugeValue, failure, key.Tenant, name)
		out <- prometheus.MustNewConstMetric(firing, prometheus.GaugeValue, float64(len(r.Alerts)), key.Tenant, name)
	}
}

// alertRule returns a rule file for Prometheus. last_over_time keeps the alert firing while another node takes over.
func alertRule(tenant, name string, r *Rule) string {
	metric, condition, what := "matches", "> 0", "records match"
	switch {
	case r.By != "": // the values are not metrics
		metric = "firing"
		what = "values are past the threshold of"
	case r.Below != nil:
		condition = fmt.Sprint("< ", *r.Below)
	case r.Above != nil:
		condition = fmt.Sprint("> ", *r.Above)
	}
	return fmt.Sprintf(`groups:
  - name: "chronik %[2]s"
    rules:
      - alert: SavedSearchMatches
        expr: max by (tenant, search) (last_over_time(chronik_saved_search_%[3]s{tenant=%[1]q,search=%[2]q}[2m])) %[4]s
        annotations:
          summary: "{{ $value }} %[5]s the saved search %[2]s"
      - alert: SavedSearchFails
        expr: absent_over_time(chronik_saved_search_matches{tenant=%[1]q,search=%[2]q}[5m])
        for: 1m
        annotations:
          summary: "The saved search %[2]s is not being evaluated"
`, tenant, name, metric, condition, what)
}
