package mirror

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	node           *Node
	bytes, skipped prometheus.Counter
}

var (
	topicLabels = []string{"tenant", "topic", "source"}

	lagGauge = prometheus.NewDesc("chronik_mirror_lag_offsets",
		"Offsets that the source has and a mirror topic lacks, in the partitions that this node leads. Absent while one is stopped.", topicLabels, nil)
	behindGauge = prometheus.NewDesc("chronik_mirror_behind_seconds",
		"Time since those partitions last had all records of the source, or since this node began to lead them.", topicLabels, nil)
	stoppedGauge = prometheus.NewDesc("chronik_mirror_stopped_partitions",
		"Partitions of a mirror topic that this node leads and does not copy. `chronik mirror status` says why.", topicLabels, nil)
	inconsistentGauge = prometheus.NewDesc("chronik_mirror_inconsistent",
		"1 if a mirror topic is damaged, may lack tombstones, or does not follow the configs or the partition count of its source.", topicLabels, nil)
)

func newMetrics(n *Node) *metrics {
	with := promauto.With(n.o.Registerer)
	m := &metrics{
		node:  n,
		bytes: with.NewCounter(prometheus.CounterOpts{Name: "chronik_mirror_copied_bytes_total", Help: "Bytes appended to mirror topics."}),
		skipped: with.NewCounter(prometheus.CounterOpts{
			Name: "chronik_mirror_skipped_offsets_total", Help: "Offsets that a source deleted before they were copied. Rising: a mirror is losing records.",
		}),
	}
	if n.o.Registerer != nil {
		n.o.Registerer.MustRegister(m)
	}
	return m
}

// Describe implements prometheus.Collector.
func (*metrics) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagGauge, behindGauge, stoppedGauge, inconsistentGauge} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	for t := range m.node.o.Meta.Image().AllTopics() {
		if m.node.ledPartitions(t) == nil {
			continue
		}
		part, current := m.node.describeLed(t)
		part.summarize()
		s := storedIn(t)
		values := map[*prometheus.Desc]float64{behindGauge: m.node.o.Now().Sub(current).Seconds(), stoppedGauge: 0, inconsistentGauge: 0}
		if part.Lag >= 0 {
			values[lagGauge] = float64(part.Lag)
		}
		if part.SyncError != "" || s.stale != "" || part.has(isDamaged) {
			values[inconsistentGauge] = 1
		}
		for _, p := range part.Partitions {
			if p.State.Stopped() {
				values[stoppedGauge]++
			}
		}
		for d, value := range values {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, t.Tenant, t.Name, s.source)
		}
	}
}
