package share

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/chronik-stream/chronik/raftmeta"
)

type metrics struct {
	delivered, accepted, deadLetters, discarded, expired prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, n *Node) *metrics {
	factory := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{Name: "chronik_share_" + name + "_total", Help: help})
	}
	factory.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_share_sessions", Help: "Open share sessions. A share consumer has one on each node that it fetches from.",
	}, func() (sessions float64) {
		n.mu.Lock()
		defer n.mu.Unlock()
		for _, ofTenant := range n.sessions {
			sessions += float64(len(ofTenant))
		}
		return sessions
	})
	if reg != nil {
		reg.MustRegister(owedCollector{n})
	}
	return &metrics{
		delivered:   counter("delivered_records", "Deliveries to share consumers. Rising faster than the accepted records: consumers fail."),
		accepted:    counter("accepted_records", "Records that share consumers have accepted."),
		deadLetters: counter("dead_letters", "Records written to dead letter topics."),
		discarded:   counter("discarded_records", "Records that were rejected or used up their deliveries in a group without a dead letter topic."),
		expired:     counter("expired_records", "Offsets that retention or a deletion removed before a share group had finished them, and retries that compaction removed."),
	}
}

func (m *metrics) add(c counts) {
	if c == (counts{}) {
		return
	}
	m.delivered.Add(float64(c.delivered))
	m.accepted.Add(float64(c.accepted))
	m.discarded.Add(float64(c.discarded))
	m.expired.Add(float64(c.expired))
}

var owedDesc = prometheus.NewDesc("chronik_share_dead_letters_owed",
	"Dead letters that wait in the partitions that this node leads, because the last attempt to write them has failed.",
	[]string{"tenant", "group"}, nil)

// maxGroupLabel is the length to which the lag metrics cut a group id too.
const maxGroupLabel = 255

// owedCollector has a series only for the groups whose dead letters fail. A busy group nearly always has some on
// their way, which must not raise an alert.
type owedCollector struct{ node *Node }

func (owedCollector) Describe(to chan<- *prometheus.Desc) { to <- owedDesc }

func (c owedCollector) Collect(to chan<- prometheus.Metric) {
	img, owed := c.node.o.Meta.Image(), map[raftmeta.GroupKey]int64{}
	for _, g := range c.node.groups() {
		label := raftmeta.GroupKey{Tenant: g.Tenant, ID: strings.ToValidUTF8(g.ID[:min(len(g.ID), maxGroupLabel)], "\uFFFD")}
		for _, q := range c.node.queuesOf(g) {
			if stored := img.Share(g.Tenant, g.ID, q.id); stored != nil && q.lettersFail.Load() {
				owed[label] += stored.Owed()
			}
		}
	}
	for g, n := range owed {
		to <- prometheus.MustNewConstMetric(owedDesc, prometheus.GaugeValue, float64(n), g.Tenant, g.ID)
	}
}
