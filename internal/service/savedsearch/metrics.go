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

// alertRule returns a rule file for Prometheus, which may scrape several clusters that have a search of this name. last_over_time
// keeps the alert firing while another node takes over.
func alertRule(tenant, name string, r *Rule) string {
	const clusterLabels = "job, namespace, cluster, tenant, search"
	series := func(metric string) string {
		return fmt.Sprintf("chronik_saved_search_%s{tenant=%q,search=%q}", metric, tenant, name)
	}
	byCluster := func(metric, span string) string {
		return fmt.Sprintf("max by (%s) (last_over_time(%s[%s]))", clusterLabels, series(metric), span)
	}
	// A search that fails has no count. Its last one then stands for a day, unless the search is deleted.
	count := byCluster("matches", "2m")
	last := fmt.Sprintf("last_over_time((max by (%s) (%s))[1d:30s])", clusterLabels, series("matches"))
	fires := fmt.Sprintf("(%s or %s and %s)", count, last, byCluster("failed", "2m"))
	summary := "{{ $value }} records match the saved search " + name
	if r.isSet() { // unlike the count, this metric outlasts a failed evaluation
		fires, summary = byCluster("firing", "2m"), "The saved search "+name+" is past its threshold"
	}
	return fmt.Sprintf(`groups:
  - name: "chronik %[1]s"
    rules:
      - alert: SavedSearchMatches
        expr: %[2]s > 0
        annotations:
          summary: "%[3]s"
      - alert: SavedSearchFails
        expr: (%[4]s unless %[5]s) or on (tenant, search) absent_over_time(%[6]s[5m])
        for: 1m
        annotations:
          summary: "The saved search %[1]s is not being evaluated"
`, name, fires, summary, byCluster("failed", "2m"), byCluster("matches", "5m"), series("matches"))
}
