package broker

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	dto "github.com/prometheus/client_model/go"
)

// registerMetrics registers the metrics that belong to no single service.
func (b *Broker) registerMetrics() {
	probe := func(name, help string, ask func() error) {
		promauto.With(b.options.Registry).NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if ask() != nil {
				return 0
			}
			return 1
		})
	}
	probe("chronik_ready", "1 while the node serves clients, as /readyz says.", b.health.Ready)
	probe("chronik_settled", "1 while the node is ready and each of its replicas has been in sync after its start.", b.health.Settled)
}

// misnamed lists counters that were released without the _total suffix that Prometheus expects.
var misnamed = []string{"chronik_search_chunks_pruned", "chronik_search_chunks_visited"}

// withTotals exports those counters under both names.
func withTotals(g prometheus.Gatherer) prometheus.GathererFunc {
	return func() (all []*dto.MetricFamily, _ error) {
		families, err := g.Gather()
		for _, f := range families {
			all = append(all, f)
			if slices.Contains(misnamed, f.GetName()) {
				all = append(all, &dto.MetricFamily{Name: new(f.GetName() + "_total"), Help: f.Help, Type: f.Type, Metric: f.Metric})
			}
		}
		return all, err
	}
}
