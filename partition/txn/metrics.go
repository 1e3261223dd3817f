package txn

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/raftmeta"
)

type metrics struct{ committed, aborted, timedOut prometheus.Counter }

func newMetrics(r prometheus.Registerer, c *Coordinator) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(r).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	if r != nil {
		r.MustRegister(gauges{c})
	}
	return &metrics{
		committed: counter("chronik_transactions_committed_total", "Transactions that this node has committed as their coordinator."),
		aborted:   counter("chronik_transactions_aborted_total", "Transactions that this node has aborted, for whatever reason."),
		timedOut:  counter("chronik_transactions_timed_out_total", "Of those, the ones that were open for too long."),
	}
}

// count updates the metrics for a transaction's change of state.
func (m *metrics) count(before, after *raftmeta.Transaction) {
	if before == nil || before.State != raftmeta.TxnOngoing {
		return
	}
	switch after.State {
	case raftmeta.TxnPrepareCommit, raftmeta.TxnCompleteCommit:
		m.committed.Inc()
	case raftmeta.TxnPrepareAbort, raftmeta.TxnCompleteAbort:
		m.aborted.Inc()
	}
}

// gauges computes its values when the metrics are collected.
type gauges struct{ c *Coordinator }

var (
	idsGauge     = prometheus.NewDesc("chronik_transactional_ids", "Transactional ids in the whole cluster.", nil, nil)
	openGauge    = prometheus.NewDesc("chronik_transactions_open", "Transactions that this node coordinates and that are open, or lack markers.", nil, nil)
	hangingGauge = prometheus.NewDesc("chronik_transactions_hanging", "Open transactions in partitions led here that no coordinator will end.", nil, nil)
	ageGauge     = prometheus.NewDesc("chronik_last_stable_offset_age_seconds", "Age of the oldest transaction that holds back a partition led here.", nil, nil)
	lagGauge     = prometheus.NewDesc("chronik_last_stable_offset_lag_records", "Most records that a transaction holds back in a partition led here.", nil, nil)
)

func (gauges) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{idsGauge, openGauge, hangingGauge, ageGauge, lagGauge} {
		out <- d
	}
}

func (g gauges) Collect(out chan<- prometheus.Metric) {
	img := g.c.o.Meta.Image()
	values := map[*prometheus.Desc]float64{idsGauge: float64(img.TransactionCount()), openGauge: 0, hangingGauge: 0, ageGauge: 0, lagGauge: 0}
	for t := range img.UnfinishedTransactions() {
		if KeyOf(t).Shard(img).Owner == g.c.o.NodeID && g.c.Current(t).Unfinished() {
			values[openGauge]++
		}
	}
	for _, hold := range g.c.Holds() {
		if hold.Hanging {
			values[hangingGauge]++
		}
		values[ageGauge] = max(values[ageGauge], hold.Age.Seconds())
		values[lagGauge] = max(values[lagGauge], float64(hold.Records))
	}
	for d, value := range values {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value)
	}
}
