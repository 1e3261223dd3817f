package mirror

import (
	"iter"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/internal/base/finding"
	"github.com/chronik-stream/chronik/raftmeta"
)

type metrics struct {
	node    *Node
	bytes   prometheus.Counter
	skipped atomic.Int64 // offsets, since the start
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
	}
	with.NewCounterFunc(prometheus.CounterOpts{
		Name: "chronik_mirror_skipped_offsets_total", Help: "Offsets that a source deleted before they were copied. Rising: a mirror is losing records.",
	}, func() float64 { return float64(m.skipped.Load()) })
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
	for t, c := range m.node.conditions() {
		values := map[*prometheus.Desc]float64{behindGauge: c.behind.Seconds(), stoppedGauge: float64(c.stopped), inconsistentGauge: 0}
		if c.lag >= 0 {
			values[lagGauge] = float64(c.lag)
		}
		if c.inconsistent {
			values[inconsistentGauge] = 1
		}
		for d, value := range values {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, t.Tenant, t.Name, c.source)
		}
	}
}

// Inspect adds what is wrong with the mirror partitions that this node leads.
func (n *Node) Inspect(report finding.Report) {
	for t, c := range n.conditions() {
		if c.stopped > 0 || c.inconsistent || c.behind > time.Hour {
			report.Add(finding.MirrorUnhealthy, t.Tenant, t.Name, "")
		}
	}
	if n.metrics.skipped.Load() > 0 {
		report[finding.MirrorSkipped] = finding.Finding{}
	}
}

// condition is the state of those partitions of a mirror topic that this node leads.
type condition struct {
	source       string
	lag          int64 // negative if it is unknown
	behind       time.Duration
	stopped      int // partitions
	inconsistent bool
}

func (n *Node) conditions() iter.Seq2[*raftmeta.Topic, condition] {
	return func(yield func(*raftmeta.Topic, condition) bool) {
		for t := range n.o.Meta.Image().AllTopics() {
			if n.ledPartitions(t) == nil {
				continue
			}
			part, current := n.describeLed(t)
			part.summarize()
			s := storedIn(t)
			c := condition{
				source: s.source, lag: part.Lag, behind: n.o.Now().Sub(current),
				inconsistent: part.SyncError != "" || s.stale != "" || part.has(isDamaged),
			}
			for _, p := range part.Partitions {
				if p.State.Stopped() {
					c.stopped++
				}
			}
			if !yield(t, c) {
				return
			}
		}
	}
}
